//! The part of an exchange that gives up a silent connection.
//!
//! A frozen server runs everything that it has received once it wakes, even if the connection has
//! been closed since. An acquire without its release would then block the name for a whole ttl, and
//! the client may no longer exist to release it. So the releases are sent before the connection is
//! closed.

use std::time::Duration;

use tokio::time::timeout;

use super::Exchange;
use crate::error::{Cause, NodeError};
use crate::node::Request;
use crate::node::connection::Session;

/// How long a connection with calls in flight may stay silent before it is closed, unless the node
/// timeout is longer. A connection to a cluster stays open, because its other shards may work.
pub(super) const SILENCE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a silent connection then stays open for the releases of its acquires.
const LAST_RELEASES_TIMEOUT: Duration = Duration::from_millis(100);

impl<S: Session + 'static> Exchange<'_, S> {
    /// Fails if the connection has been silent for too long.
    pub(super) async fn check_silence(&mut self) -> Result<(), NodeError> {
        let limit = self.state.at_least_node_timeout(SILENCE_TIMEOUT);
        if self.silent_since().is_none_or(|at| at.elapsed() < limit) {
            return Ok(());
        }
        self.session.discard_undelivered();
        let error = NodeError::new(Cause::Timeout, format!("no response for {limit:?}"));
        if self.fail_acquires_in_flight(&error) {
            let _ = timeout(LAST_RELEASES_TIMEOUT, self.send_only_releases(&error)).await;
        }
        Err(error)
    }

    /// Fails the acquires in flight, and returns whether there are any. Their callers then release
    /// them, unless they have won on other nodes.
    fn fail_acquires_in_flight(&mut self, error: &NodeError) -> bool {
        let mut has_acquires = false;
        for pending in self.in_flight.requests_mut() {
            if matches!(pending.request, Request::Acquire { .. }) {
                pending.respond(Err(error.clone()));
                has_acquires = true;
            }
        }
        has_acquires
    }

    /// Sends each release that ends its claim, and fails all other requests. NOTE: do not send an
    /// undo here. It could run after the claim has been restored over the next connection.
    async fn send_only_releases(&mut self, error: &NodeError) {
        while let Some(mut pending) = self.inbox.next().await {
            // The release with which a writer refreshes its mark has no ttl.
            let is_final =
                matches!(pending.request, Request::Release { ttl, .. } if !ttl.is_zero());
            if !is_final || pending.is_undo() {
                pending.respond(Err(error.clone().into_unsent()));
            } else if let Some(release) = self.filter_sendable(pending) {
                self.send_call(vec![release]);
            }
        }
        // Every handle is gone, but the task that owns the socket still needs time to write.
        std::future::pending::<()>().await;
    }
}
