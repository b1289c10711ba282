//! How an exchange works on a cluster, where calls are sent in [lanes](super::super::lanes) and one
//! shard can be silent while the others respond.

use std::time::Duration;

use tokio::time::Instant;

use super::Exchange;
use crate::error::NodeError;
use crate::failpoint::planted;
use crate::node::Request;
use crate::node::connection::calls::InFlightCall;
use crate::node::connection::lanes::Lane;
use crate::node::connection::{CallError, CallOptions, PendingRequest, Session};

/// How long a call to a cluster may take, unless the node timeout is longer. Without this timeout,
/// the calls to a hung shard would fill the backlog that all shards share.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(3);

impl<S: Session + 'static> Exchange<'_, S> {
    /// Adds `first` and up to `max_others` other ready requests to their lanes, and sends a call in
    /// each idle lane.
    pub(super) fn send_in_lanes(&mut self, first: Option<PendingRequest>, max_others: usize) {
        let others = std::iter::from_fn(|| self.inbox.try_next()).take(max_others);
        let ready: Vec<_> = first.into_iter().chain(others).collect();
        let mut idle = Vec::new();
        for pending in ready {
            match pending.request {
                Request::Info { .. } | Request::CheckMarker { .. } => self.send_call(vec![pending]),
                _ => idle.extend(self.lanes.enqueue(pending)),
            }
        }
        for lane in idle {
            self.send_next_call_in_lane(lane);
        }
    }

    /// Handles the response to the call in flight on `lane`, and sends the lane's next call.
    pub(super) fn handle_lane_response(
        &mut self,
        lane: Lane,
        mut call: InFlightCall,
        response: Result<S::RawResponse, CallError>,
    ) -> Result<(), NodeError> {
        if matches!(response, Err(CallError::Silent(_))) {
            // No shard serves the key of the call. Keep the stall tied to that key, so that the
            // worker keeps opening spare connections until one can read it.
            self.watched_lane = Some(lane.clone());
            self.state.stall.set_silent_key(first_key(&call));
            self.inbox.unanswered.add(&call.requests);
            // NOTE: also fail the requests that wait behind this call, instead of sending them. The
            // call that has timed out may still run on the server. If it is the release that
            // precedes a retried acquire, it could run after that acquire and delete its key.
            if planted("lane-goes-on-after-timeout") {
                self.dispatch_response(call, response)?;
                self.send_next_call_in_lane(lane);
                return Ok(());
            }
            let waiting = self.lanes.close(&lane).into_iter();
            call.requests
                .extend(waiting.filter_map(|pending| self.filter_sendable(pending)));
            self.inbox.unanswered.take_back_releases(&mut call.requests);
            return self.dispatch_response(call, response);
        }
        self.note_response_time(call.sent_at.elapsed());
        if self.watched_lane.as_ref() == Some(&lane) {
            self.watched_lane = None;
            self.inbox.retry_unanswered_releases(&self.state.backlog);
        }
        if matches!(response, Err(CallError::Rejected(_))) && call.requests.len() > 1 {
            // Retry each request in a call of its own. One key that is forbidden, in another slot
            // or being moved makes the server reject the whole call before it runs.
            self.lanes.retry_singly(&lane, call.requests);
        } else {
            self.dispatch_response(call, response)?;
        }
        self.send_next_call_in_lane(lane);
        Ok(())
    }

    /// Sends the next call of `lane`, if a request in it is still needed.
    fn send_next_call_in_lane(&mut self, lane: Lane) {
        while let Some(next) = self
            .lanes
            .take_next_batch(&lane, self.session.limits().keys)
        {
            let requests: Vec<_> = next
                .into_iter()
                .filter_map(|pending| self.filter_sendable(pending))
                .collect();
            if !requests.is_empty() {
                let call = self.session.call(&requests, CallOptions::default());
                self.in_flight.add(requests, Some(lane), call);
                break;
            }
        }
        if self.watched_lane.is_none() {
            self.watch_oldest_call_for_stall();
        }
    }

    /// Watches the oldest call in flight to decide whether the cluster has stalled. Responses in
    /// other lanes prove nothing, because they may come from other shards.
    fn watch_oldest_call_for_stall(&mut self) {
        let Some(oldest) = self
            .in_flight
            .oldest_first()
            .find(|call| call.lane.is_some())
        else {
            return self.state.stall.end();
        };
        self.watched_lane.clone_from(&oldest.lane);
        // NOTE: count the silence from now, not from when the call was sent. In a long burst every
        // call is old, so a working connection would look silent and be replaced. A release on the
        // new connection could then overtake its acquire on the old one.
        self.state
            .stall
            .start(Instant::now() + self.fastest_round_trip());
        self.state.stall.set_silent_key(first_key(oldest));
    }
}

fn first_key(call: &InFlightCall) -> Option<String> {
    call.requests.first()?.request.lock_keys().first().cloned()
}
