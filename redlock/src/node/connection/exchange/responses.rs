//! The part of an exchange that gives responses to their callers, or keeps the requests to send
//! them again.

use std::time::Duration;

use tokio::time::Instant;

use super::Exchange;
use crate::error::{Cause, FailureKind, NodeError};
use crate::failpoint::planted;
use crate::node::connection::calls::InFlightCall;
use crate::node::connection::{CallError, PendingRequest, Session};
use crate::node::{Reply, Request, Response, Role};

/// The minimum time between two checks of the floor's keys that are triggered by the rejection of a
/// single request. A check holds up the connection, and the forbidden key is usually the request's
/// own.
const MIN_FLOOR_CHECK_INTERVAL: Duration = Duration::from_secs(1);

impl<S: Session + 'static> Exchange<'_, S> {
    pub(super) fn handle_response(
        &mut self,
        mut call: InFlightCall,
        response: Result<S::RawResponse, CallError>,
    ) -> Result<(), NodeError> {
        if let Some(lane) = call.lane.take() {
            return self.handle_lane_response(lane, call, response);
        }
        // Record the response time, except on a cluster. There, only `INFO`, subscriptions and the
        // check of the shards get this far, and their times say nothing about a lock's.
        if !self.state.is_cluster {
            self.note_response(&call);
        }
        self.dispatch_response(call, response)
    }

    /// Gives each request of `call` its part of `response`, or keeps the request to send it again.
    pub(super) fn dispatch_response(
        &mut self,
        call: InFlightCall,
        response: Result<S::RawResponse, CallError>,
    ) -> Result<(), NodeError> {
        let count = call.requests.len();
        let replies = match response {
            Err(CallError::Rejected(error))
                if (*error.cause() == Cause::Auth || error.kind() == FailureKind::WrongSlots)
                    && self.may_be_rejected_for_other_keys(&call.requests) =>
            {
                self.retry_singly(call.requests, &error);
                return Ok(());
            }
            Err(CallError::UnknownScript) => {
                // The server has lost the lock script, so queue the requests for a retry after the
                // script is loaded again. That load waits for the calls in flight, because they may
                // still succeed if another client loads the script first.
                self.state.known.lock().handshake_at = Some(Instant::now());
                self.replay.queue_after_reload(call.requests);
                return Ok(());
            }
            Err(CallError::StaleMarker) => {
                self.retry_with_new_marker(call.requests);
                return Ok(());
            }
            Err(CallError::Broken(error)) => {
                self.in_flight.put_back(call);
                return Err(error);
            }
            _ if self.replay.has_requests() && !planted("overtaking-call-counts") => {
                // This call has overtaken an earlier one, which did not run and will be sent again.
                // So drop the response, and send these requests again behind it, as after a closed
                // connection. Otherwise an acquire could run after its own release, or an old
                // release could delete a new key.
                let again = |pending: PendingRequest| pending.into_retry(&self.state.backlog);
                self.replay
                    .queue_after_reload(call.requests.into_iter().flat_map(again));
                return Ok(());
            }
            Ok(response) => S::decode_replies(&call.requests, response),
            Err(CallError::Rejected(error) | CallError::Silent(error)) => vec![Err(error); count],
        };
        let mut result = Ok(());
        for (pending, reply) in call.requests.into_iter().zip(replies) {
            self.replay.reset_reload_count();
            let handled = match reply {
                Ok(reply) => self.handle_reply(pending, reply),
                Err(error) => self.handle_error(pending, error),
            };
            result = handled.and(result);
        }
        result
    }

    /// Sends `requests` again after a handshake, which checks the marker. Heals fail instead, and
    /// wait for the next renewal. They are allowed during the restart guard, so on a node that
    /// keeps evicting they would hold up the renewals again and again.
    fn retry_with_new_marker(&mut self, mut requests: Vec<PendingRequest>) {
        let is_heal = |pending: &mut PendingRequest| {
            matches!(pending.request, Request::Heal { .. }) && pending.request.needs_marker()
        };
        for mut heal in requests.extract_if(.., is_heal) {
            heal.respond(Err(NodeError::unsent(
                Cause::NotReady,
                "the node has lost keys",
            )));
        }
        self.state.known.lock().handshake_at = Some(Instant::now());
        self.replay.queue_after_reload(requests);
    }

    /// Whether the server may have rejected a request because of other keys in its call: another
    /// request's keys, or the floor's keys. An operator can forbid the floor's keys while the
    /// connection is open.
    fn may_be_rejected_for_other_keys(&self, requests: &[PendingRequest]) -> bool {
        match requests {
            [] => false,
            [only] => {
                let has_floor = !self.state.is_cluster && self.session.without_floor().is_none();
                let is_over = |at: Instant| at.elapsed() >= MIN_FLOOR_CHECK_INTERVAL;
                let may_check = self.floor_rechecked_at.is_none_or(is_over);
                has_floor && may_check && only.request.uses_counters() && !only.needs_own_call
            }
            _ => true,
        }
    }

    /// Retries each of `requests` in its own call. The server rejected their shared call without
    /// running it, because one key is forbidden or in another slot. The replay preserves their
    /// order, and checks the floor's keys again first.
    fn retry_singly(&mut self, mut requests: Vec<PendingRequest>, error: &NodeError) {
        let mut known = self.state.known.lock();
        // Learn from the error that the server has hash slots, because a sharded database behind
        // one address does not say so in its `INFO`.
        known.has_slots |= error.kind() == FailureKind::WrongSlots;
        known.handshake_at = Some(Instant::now());
        drop(known);
        if self.session.without_floor().is_none() {
            self.floor_rechecked_at = Some(Instant::now());
        }
        for pending in &mut requests {
            pending.needs_own_call = true;
        }
        self.replay.queue_after_reload(requests);
    }

    /// Handles the failure of one request. The connection only ends if the server is a replica,
    /// because a new connection may lead to the new primary.
    fn handle_error(&mut self, pending: PendingRequest, error: NodeError) -> Result<(), NodeError> {
        if matches!(pending.request, Request::CheckMarker { .. }) {
            self.record_marker(Err(error.clone()));
        }
        let release = pending
            .fail_and_keep_if_release(&error)
            .filter(|_| !error.is_lasting());
        if *error.cause() == Cause::Replica {
            self.inbox.keep_undelivered_release(release);
            return Err(error);
        }
        if let Some(release) =
            release.and_then(|release| release.try_postpone_release(&self.state.backlog))
        {
            self.inbox.unanswered.note_release(&release);
            self.postponed.add(release);
        }
        Ok(())
    }

    /// Passes one request's reply on to its caller. Fails if the server turns out to be a replica.
    fn handle_reply(
        &mut self,
        mut pending: PendingRequest,
        mut reply: Reply,
    ) -> Result<(), NodeError> {
        let is_release = matches!(pending.request, Request::Release { .. });
        let mut result = Ok(());
        match &mut reply {
            // Count a retried release as a success if its key is gone. The first try may have
            // deleted the key, and lost only its response. `NotHeld` would then tell the caller,
            // wrongly, that the lease was lost before the release. The number of listeners was in
            // the lost response, so report none.
            reply @ Reply::NotHeld if is_release && pending.is_retry() => *reply = Reply::RELEASED,
            // A retried acquire finds its own key if the server has rejected the release before it.
            // Report an error, because after `Held` the caller would not release the key.
            Reply::Held { value, .. } if pending.is_retry() && pending.has_claim_value(value) => {
                let detail = "the server rejected the release that cleans up after an earlier \
                    attempt";
                pending.respond(Err(NodeError::new(Cause::NotReady, detail)));
            }
            // Subtract this connection from the subscribers that the server has counted, if its
            // waiters want exactly these keys. The caller needs the number of other processes.
            Reply::Released { listeners, .. } if *listeners > 0 => {
                let keys = pending.request.lock_keys();
                *listeners -= usize::from(
                    self.state
                        .subscriptions
                        .lock()
                        .is_subscribed_to_exactly(keys),
                );
            }
            reply @ (Reply::Marker(_) | Reply::Shards(_)) => self.record_marker(Ok(reply.clone())),
            Reply::Info(info) => {
                self.state.record_info(info);
                self.reschedule_info();
                // End the connection if the server is a replica, because after a failover a new
                // connection may lead to the new primary. Do so only if the worker itself has asked
                // for `INFO` and no other call is in flight, because closing the connection would
                // fail the requests of callers.
                let is_idle = self.in_flight.is_empty() && !pending.has_caller();
                if is_idle && info.role == Role::Replica {
                    result = Err(NodeError::new(Cause::Replica, "the server is a replica"));
                }
            }
            _ => {}
        }
        pending.respond(Ok(reply));
        result
    }

    fn record_marker(&mut self, checked: Response) {
        self.state.known.lock().eligibility.record_marker(checked);
        self.reschedule_info();
    }
}
