//! Connection attempts and their timeouts.
//!
//! A short timeout notices quickly when a node is back after an outage, but a slow connection needs
//! a long one. So one attempt that has exceeded the short timeout keeps running alongside the newer
//! ones.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::timeout;

use super::spares::SpareConnections;
use super::transport::ReadyConnection;
use super::{ConnectProgress, HandshakeOptions, Session, Transport};
use crate::error::NodeError;

/// How long an attempt to connect may take before it counts as failed, unless the node timeout is
/// longer.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// How long an attempt may keep running after it has timed out.
const TIMED_OUT_ATTEMPT_GRACE_PERIOD: Duration = Duration::from_mins(1);

/// The attempts to connect to one node.
pub(super) struct ConnectAttempts<S> {
    transport: Arc<Transport<S>>,
    /// The attempt that has timed out but keeps running, if there is one. It yields `None` if it
    /// fails.
    slow: JoinSet<Option<ReadyConnection<S>>>,
}

impl<S: Session + 'static> ConnectAttempts<S> {
    pub(super) fn new(transport: Arc<Transport<S>>) -> Self {
        Self {
            transport,
            slow: JoinSet::new(),
        }
    }

    /// Makes one attempt to connect. Returns the first connection that comes up, whether from this
    /// attempt, the slow attempt or `spares`. If none is up after `limit`, the error names the
    /// slowest step.
    pub(super) async fn connect(
        &mut self,
        spares: &mut SpareConnections<S>,
        limit: Duration,
        options: HandshakeOptions,
    ) -> Result<ReadyConnection<S>, NodeError> {
        let progress = ConnectProgress::new();
        let transport = Arc::clone(&self.transport);
        let mut attempt = Box::pin(transport.open_and_handshake(progress.clone(), options));
        let in_time = tokio::select! {
            biased;
            connected = spares.wait_and_take() => Ok(Ok(connected)),
            Some(Ok(Some(connected))) = self.slow.join_next() => return Ok(connected),
            in_time = timeout(limit, &mut attempt) => in_time,
        };
        let Ok(result) = in_time else {
            if self.slow.is_empty() {
                let continued = async move {
                    timeout(TIMED_OUT_ATTEMPT_GRACE_PERIOD, attempt)
                        .await
                        .ok()?
                        .ok()
                };
                self.slow.spawn(continued);
            }
            return Err(progress.timeout_error(limit));
        };
        if result.is_ok() {
            // This attempt has connected, so an earlier attempt that still runs in `slow` is no
            // longer needed. Dropping its `JoinSet` aborts it.
            self.slow = JoinSet::new();
        }
        result
    }
}
