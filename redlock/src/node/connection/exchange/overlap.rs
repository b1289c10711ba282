//! The part of an exchange that lets a single nearby server and the client work at the same time.
//!
//! A server runs every call that it has received before it responds to the first. So the requests
//! of many tasks end up travelling together, and the server and the client take turns. To prevent
//! that, the requests are split into three calls: the server runs one, the next one waits for it,
//! and the tasks prepare the third.
//!
//! With several nodes, the servers work in parallel anyway, and more calls would only cost time.

use std::time::Duration;

use super::Exchange;
use crate::error::NodeError;
use crate::node::connection::Session;
use crate::node::connection::calls::InFlightCall;

/// How many calls the waiting requests are split into.
const OVERLAPPING_CALLS: usize = 3;
/// The minimum size of these calls, because smaller ones are not worth their overhead.
const MIN_REQUESTS_PER_OVERLAPPING_CALL: usize = 8;
/// The longest round trip at which requests are held back. With a longer one, the server would be
/// idle between calls.
const MAX_ROUND_TRIP_FOR_OVERLAP: Duration = Duration::from_micros(200);
/// If the latest response took longer than this, requests are sent immediately, because the network
/// may have changed.
const MAX_RESPONSE_TIME_FOR_OVERLAP: Duration = Duration::from_millis(5);
/// The maximum number of consecutive calls sent ahead of a response. Responses have priority in the
/// exchange's loop, so without a limit, notices and `INFO` could wait for as long as the load
/// lasts.
const MAX_CONSECUTIVE_EARLY_CALLS: usize = 32;

impl<S: Session + 'static> Exchange<'_, S> {
    /// Returns how many requests each call should carry. Returns `None` unless many requests are
    /// waiting, and the server is nearby and is the manager's only node.
    pub(super) fn requests_per_overlapping_call(&self) -> Option<usize> {
        let share = self.state.backlog.len() / OVERLAPPING_CALLS;
        if share < MIN_REQUESTS_PER_OVERLAPPING_CALL
            || self.state.is_cluster
            || self.round_trip? > MAX_ROUND_TRIP_FOR_OVERLAP
            || !self.may_share_calls()
        {
            return None;
        }
        let known = self.state.known.lock();
        let is_fast = known.response_time <= MAX_RESPONSE_TIME_FOR_OVERLAP;
        (is_fast && known.eligibility.is_only_node()).then_some(share)
    }

    /// Whether the server has a call to run and another to continue with, so that further requests
    /// should stay in the client.
    ///
    /// NOTE: at least half of the requests must be in flight. The node timeout adapts to how long
    /// calls take, so it would be too short for requests that wait behind many of them.
    pub(super) fn server_has_enough_work(&self) -> bool {
        if self.in_flight.len() < 2 || self.requests_per_overlapping_call().is_none() {
            return false;
        }
        let calls = self.in_flight.oldest_first();
        let in_flight: usize = calls.map(|call| call.requests.len()).sum();
        2 * in_flight >= self.state.backlog.len()
    }

    /// Sends the next call before waking the callers of `completed`, because they may take over
    /// this thread's CPU. Returns `completed` unchanged.
    pub(super) async fn send_next_call_early(
        &mut self,
        completed: InFlightCall,
    ) -> Result<InFlightCall, NodeError> {
        if self.requests_per_overlapping_call().is_none()
            || !self.may_send_another_call()
            || self.early_calls == MAX_CONSECUTIVE_EARLY_CALLS
        {
            return Ok(completed);
        }
        let Some(first) = self.inbox.try_next() else {
            return Ok(completed);
        };
        self.early_calls += 1;
        // Keep the call in flight meanwhile, so that its requests are not lost if the connection
        // ends.
        self.in_flight.put_back(completed);
        self.send_batch(Some(first));
        // Let the task that owns the socket write the call.
        tokio::task::yield_now().await;
        self.in_flight.take_put_back_call()
    }
}
