//! Attempts to connect, and their time limits.
//!
//! A short limit finds a node soon after an outage, but a slow connection needs a long one. So one
//! attempt that has exceeded the short limit continues beside the newer ones.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::timeout;

use super::spares::Spares;
use super::transport::ReadyConnection;
use super::{Progress, Session, Transport};
use crate::error::{Cause, NodeError};

/// After this time, or the node timeout if that is longer, an attempt to connect counts as failed.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the attempt continues that has exceeded its limit.
const SLOW_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(60);

/// The attempts to connect to one node.
pub(super) struct ConnectAttempts<S> {
    transport: Arc<Transport<S>>,
    /// At most one attempt that has exceeded its limit. It yields nothing if it fails.
    slow: JoinSet<Option<ReadyConnection<S>>>,
}

impl<S: Session + 'static> ConnectAttempts<S> {
    pub(super) fn new(transport: Arc<Transport<S>>) -> Self {
        Self {
            transport,
            slow: JoinSet::new(),
        }
    }

    /// Makes one attempt, which tells the server `max_ttl`. Returns its connection, or that of the
    /// slow attempt or of `spares` if that comes up first. After `limit`, the error names the
    /// slowest step.
    pub(super) async fn connect(
        &mut self,
        spares: &mut Spares<S>,
        limit: Duration,
        max_ttl: Option<Duration>,
    ) -> Result<ReadyConnection<S>, NodeError> {
        let progress = Progress::new();
        let transport = Arc::clone(&self.transport);
        let mut attempt = Box::pin(transport.open(progress.clone(), max_ttl));
        let in_time = tokio::select! {
            biased;
            connected = spares.take() => Ok(Ok(connected)),
            Some(Ok(Some(connected))) = self.slow.join_next() => return Ok(connected),
            in_time = timeout(limit, &mut attempt) => in_time,
        };
        let Ok(result) = in_time else {
            if self.slow.is_empty() {
                let continued =
                    async move { timeout(SLOW_ATTEMPT_TIMEOUT, attempt).await.ok()?.ok() };
                self.slow.spawn(continued);
            }
            let detail = format!(
                "no connection within {limit:?}: {}",
                progress.describe_slowest()
            );
            return Err(NodeError::unsent(Cause::Timeout, detail));
        };
        if result.is_ok() {
            // This attempt has connected, so an earlier attempt that still runs in `slow` is no
            // longer needed. Dropping its `JoinSet` aborts it.
            self.slow = JoinSet::new();
        }
        result
    }
}
