//! Drives one open connection: sends requests immediately, and handles responses as they arrive.

mod cluster;
mod overlap;
mod responses;
mod sentinels;
mod silence;

use std::pin::{Pin, pin};
use std::time::Duration;

use tokio::time::{Instant, Sleep, sleep, sleep_until, timeout};

use self::sentinels::wait_until_replaced;
use self::silence::SILENCE_TIMEOUT;
use super::attempts::CONNECT_TIMEOUT;
use super::calls::{InFlightCall, InFlightCalls};
use super::inbox::Inbox;
use super::lanes::{Lane, Lanes};
use super::replay::Replay;
use super::{Call, CallOptions, Notice, PendingRequest, Session, SharedState};
use crate::error::{Cause, NodeError};
use crate::metrics;
use crate::node::primary::Primary;
use crate::node::{LongCountersReason, Request};
use crate::protocol::limits::MAX_TTL_REPORT_INTERVAL;

/// How often `INFO` is sent.
const INFO_INTERVAL: Duration = MAX_TTL_REPORT_INTERVAL;
/// The shortest time between two periodic `INFO` requests. They are sent sooner at the end of the
/// restart guard and after a failed check of the marker, because the node cannot vote until then.
const MIN_INFO_INTERVAL: Duration = Duration::from_millis(250);
/// How soon a cluster is checked again if a shard has not responded. That shard may be restarting,
/// and must learn of this client's `max_ttl` before its restart guard ends.
const SHARD_RECHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long to wait before resending a release that the node has rejected.
const RELEASE_RETRY_DELAY: Duration = Duration::from_millis(100);

/// The state of one open connection.
pub(super) struct Exchange<'a, S: Session> {
    session: S,
    state: &'a SharedState,
    inbox: &'a mut Inbox,
    in_flight: InFlightCalls<S::RawResponse>,
    /// On a cluster, the requests that are waiting behind a call in flight with the same hash tag.
    lanes: Lanes,
    /// On a cluster: the lane whose next response ends the stall.
    watched_lane: Option<Lane>,
    /// When the last response arrived, or when a call was sent on an idle connection, whichever is
    /// later.
    last_response: Instant,
    /// The node's fastest response time so far. A response does not count as late until this much
    /// time has passed.
    round_trip: Option<Duration>,
    /// When the next `INFO` is due, along with the next check of the marker. They show whether the
    /// server has restarted, changed its role or lost keys.
    next_info: Instant,
    replay: Replay,
    postponed: PostponedReleases,
    /// When a rejected call last made this connection check the floor's keys again. `None` if it
    /// has never used them, or no call was rejected.
    floor_rechecked_at: Option<Instant>,
    /// The Sentinels' view of the server. `None` unless the node is behind Sentinels.
    primary: Option<Primary>,
    /// How many calls were sent ahead of a response since the loop last waited for a request.
    early_calls: usize,
}

impl<'a, S: Session + 'static> Exchange<'a, S> {
    pub(super) fn new(session: S, state: &'a SharedState, inbox: &'a mut Inbox) -> Self {
        let now = Instant::now();
        let in_flight = if state.is_cluster {
            InFlightCalls::in_any_order(state.at_least_node_timeout(cluster::CALL_TIMEOUT))
        } else {
            InFlightCalls::in_order()
        };
        // The handshake of a cluster leaves out the check of its shards, which no lock must wait
        // for.
        let is_check_due = state.is_cluster && state.known.lock().eligibility.checks_marker();
        let until_info = if is_check_due {
            Duration::ZERO
        } else {
            time_until_next_info(state)
        };
        Self {
            primary: session.primary(),
            session,
            state,
            inbox,
            in_flight,
            lanes: Lanes::default(),
            watched_lane: None,
            last_response: now,
            round_trip: None,
            next_info: now + until_info,
            replay: Replay::default(),
            postponed: PostponedReleases::new(),
            floor_rechecked_at: None,
            early_calls: 0,
        }
    }

    /// Runs until the connection breaks. Returns `Ok` once every handle is dropped and nothing is
    /// left to do.
    ///
    /// If the future is dropped, [`into_requests`](Self::into_requests) still returns every
    /// request.
    pub(super) async fn run(&mut self) -> Result<(), NodeError> {
        let mut check = pin!(sleep_until(self.next_info));
        self.sync_subscriptions();
        loop {
            if self.in_flight.is_empty() {
                if self.replay.needs_script_reload() {
                    self.reload_script().await?;
                }
                if self.inbox.is_closed_and_empty() && self.postponed.is_empty() {
                    return Ok(());
                }
            }
            if self.next_info < check.deadline() {
                check.as_mut().reset(self.next_info);
            }
            let has_room = self.may_send_another_call();
            tokio::select! {
                biased;
                Some((call, response)) = self.in_flight.next() => {
                    let call = self.send_next_call_early(call).await?;
                    let confirmed = self.await_primary_confirmation(call, response).await;
                    let (call, response) = confirmed.inspect_err(|_| self.session.discard_undelivered())?;
                    self.handle_response(call, response)?;
                }
                error = wait_until_replaced(&mut self.primary), if self.primary.is_some() => {
                    self.session.discard_undelivered();
                    return Err(error);
                }
                notice = self.session.next_notice() => self.notify_subscribers(&notice?),
                () = &mut check => {
                    self.check_silence().await?;
                    check.as_mut().reset(self.send_info_if_due());
                }
                releases = self.postponed.wait_until_due(), if !self.postponed.is_empty() => {
                    self.inbox.retry(releases);
                }
                () = self.state.resubscribe.notified() => self.sync_subscriptions(),
                pending = self.inbox.next(), if has_room && !self.inbox.is_closed_and_empty() => {
                    self.early_calls = 0;
                    let first = self.yield_for_batch(pending).await;
                    self.send_batch(first);
                }
            }
        }
    }

    /// Whether another call may be sent now.
    fn may_send_another_call(&self) -> bool {
        !self.replay.needs_script_reload()
            && self.in_flight.len() < self.session.limits().calls
            && !self.server_has_enough_work()
    }

    /// Whether several requests may travel in one call. A server with hash slots would reject such
    /// a call. A proxy that shards would put its keys where no other client looks for them.
    fn may_share_calls(&self) -> bool {
        !self.session.may_route_by_first_key() && !self.state.known.lock().has_slots
    }

    /// Abandons this connection in favour of another one, for this `reason`. Returns the same kind
    /// of error as a closed connection, so that the requests in flight are sent again.
    pub(super) fn abandon_connection(&mut self, reason: &str) -> NodeError {
        self.session.discard_undelivered();
        NodeError::new(Cause::Refused, reason)
    }

    /// Closes the connection. Returns the requests that will get no response, oldest first.
    pub(super) fn into_requests(mut self) -> Vec<PendingRequest> {
        let mut requests = self.postponed.into_requests();
        requests.extend(self.replay.finish());
        requests.extend(self.in_flight.into_requests());
        requests.extend(self.lanes.into_requests());
        requests
    }

    /// Sends `INFO` if it is due. Returns when to check for that and for silence again.
    fn send_info_if_due(&mut self) -> Instant {
        let now = Instant::now();
        if now >= self.next_info {
            let known = self.state.known.lock();
            let max_ttl = known.eligibility.max_ttl();
            let check = known.eligibility.checks_marker().then(|| {
                let known = known.eligibility.marker.value();
                Request::CheckMarker { known }
            });
            let has_lost_floor = self.floor_rechecked_at.is_some()
                && self.session.without_floor() == Some(LongCountersReason::Forbidden);
            if known.eligibility.missing_permission.is_some() || has_lost_floor {
                // The Redis user lacked a permission at the last check, and an operator may have
                // granted it since. An empty replay reloads the lock script, which checks the
                // permissions again.
                self.replay.queue_after_reload([]);
            }
            drop(known);
            // Check the marker first, so that `INFO` cannot end a restart guard that must go on.
            for request in check.into_iter().chain([Request::Info { max_ttl }]) {
                let pending = PendingRequest::without_caller(request, &self.state.backlog);
                self.send_call(vec![pending]);
            }
            self.next_info = now + time_until_next_info(self.state);
        }
        let silence = self.state.at_least_node_timeout(SILENCE_TIMEOUT);
        self.next_info
            .min(self.silent_since().unwrap_or(now) + silence)
    }

    /// Brings the next `INFO` forward if the latest response has made it due sooner.
    fn reschedule_info(&mut self) {
        let due = Instant::now() + time_until_next_info(self.state);
        self.next_info = self.next_info.min(due);
    }

    /// Returns when the server's current silence started, if it owes a response. This is always
    /// `None` on a cluster, where each call has its own timeout.
    fn silent_since(&self) -> Option<Instant> {
        (!self.in_flight.is_empty() && !self.state.is_cluster).then_some(self.last_response)
    }

    /// Gives other requests a moment to arrive, so that they share the call of `first`. Returns
    /// `first` again.
    ///
    /// This only yields to the runtime once, and never waits for a response. An idle connection
    /// does not yield at all.
    async fn yield_for_batch(&mut self, first: Option<PendingRequest>) -> Option<PendingRequest> {
        if self.in_flight.is_empty() || self.state.is_cluster || !self.may_share_calls() {
            return first;
        }
        // Keep the request in the inbox meanwhile, so that it is not lost if the worker gives up
        // this connection.
        self.inbox.put_back([first?]);
        tokio::task::yield_now().await;
        self.inbox.try_next()
    }

    /// Sends `next` and all other ready requests as one call, up to the maximum number of lock keys
    /// per call.
    fn send_batch(&mut self, mut next: Option<PendingRequest>) {
        debug_assert!(
            !self.replay.has_requests(),
            "no new request overtakes a replay"
        );
        let max_keys = self.session.limits().keys;
        if self.state.is_cluster {
            return self.send_in_lanes(next, max_keys);
        }
        let max_keys = match self.requests_per_overlapping_call() {
            Some(share) => share.min(max_keys),
            None if self.may_share_calls() => max_keys,
            None => 1,
        };
        let mut requests = Vec::with_capacity(max_keys.min(1 + self.inbox.len()));
        let mut keys = 0;
        while let Some(pending) = next {
            if pending.needs_own_call && !requests.is_empty() {
                self.inbox.put_back([pending]);
                break;
            }
            let needs_own_call = pending.needs_own_call;
            keys += pending.request.lock_keys().len();
            match pending.request {
                // Send these in calls of their own. `INFO` is no operation of the lock script, and
                // a stale marker must not stop its own check.
                Request::Info { .. } | Request::CheckMarker { .. } => self.send_call(vec![pending]),
                _ => requests.extend(self.filter_sendable(pending)),
            }
            next = if keys < max_keys && !needs_own_call {
                self.inbox.try_next()
            } else {
                None
            };
        }
        // Send changed subscriptions before the requests. The reply to a release says how many
        // clients subscribe to the lock, and that number must reflect our earlier changes.
        self.sync_subscriptions();
        if !requests.is_empty() {
            self.send_call(requests);
        }
    }

    /// Returns `pending` if it may be sent. Otherwise the request is rejected because the node is
    /// not eligible, or dropped because it is an expired release or its caller has withdrawn it.
    fn filter_sendable(&mut self, pending: PendingRequest) -> Option<PendingRequest> {
        let mut pending = pending
            .unless_withdrawn()
            .filter(|pending| !pending.is_expired_release())?;
        let rejection = self
            .state
            .known
            .lock()
            .eligibility
            .rejection_for_request(&self.state.name, &pending.request);
        let Some(rejection) = rejection else {
            return Some(pending);
        };
        pending.respond(Err(rejection));
        None
    }

    fn send_call(&mut self, requests: Vec<PendingRequest>) {
        let mut known = self.state.known.lock();
        let eligibility = &mut known.eligibility;
        let options = CallOptions {
            time: eligibility.time_for_high_water_mark(),
            marker: eligibility.marker_for(requests.iter().map(|pending| &pending.request)),
        };
        drop(known);
        let call = self.session.call(&requests, options);
        self.track_call(requests, call);
    }

    fn track_call(&mut self, requests: Vec<PendingRequest>, call: Call<S::RawResponse>) {
        if self.in_flight.is_empty() && !self.state.is_cluster {
            self.start_silence_timer(Instant::now());
            self.state.known.lock().silent_since = Some(self.last_response);
        }
        self.in_flight.add(requests, None, call);
    }

    /// Notes that the node owes a response from `now` on.
    fn start_silence_timer(&mut self, now: Instant) {
        self.last_response = now;
        self.state.stall.start(now + self.fastest_round_trip());
    }

    /// Returns the fastest response time so far. Until the first response arrives, this is the
    /// duration of the handshake.
    fn fastest_round_trip(&self) -> Duration {
        self.round_trip
            .unwrap_or_else(|| self.state.latest_response_time())
    }

    fn note_response_time(&mut self, time: Duration) {
        self.round_trip = Some(self.round_trip.map_or(time, |least| least.min(time)));
        self.state.known.lock().response_time = time;
        metrics::record_duration("redlock_command_seconds", Some(&self.state.name), time);
    }

    /// Notes that a server has responded to `call`.
    fn note_response(&mut self, call: &InFlightCall) {
        let now = Instant::now();
        if !call.requests.is_empty() {
            self.note_response_time(now - call.sent_at);
        }
        if self.in_flight.is_empty() {
            self.state.stall.end();
        } else {
            self.start_silence_timer(now);
        }
        self.state.known.lock().silent_since = self.silent_since();
    }

    /// Subscribes to new keys, and unsubscribes from those without a subscriber.
    fn sync_subscriptions(&mut self) {
        let (new, old) = self.state.subscriptions.lock().take_changes();
        for (keys, is_wanted) in [(new, true), (old, false)] {
            if !keys.is_empty() {
                let call = self.session.subscribe(&keys, is_wanted);
                self.track_call(Vec::new(), call);
            }
        }
    }

    /// Reloads the script. This also refreshes the `INFO` and the marker, because a missing script
    /// may mean that the server has restarted.
    async fn reload_script(&mut self) -> Result<(), NodeError> {
        debug_assert!(
            self.in_flight.is_empty(),
            "a replay waits for the calls in flight"
        );
        self.replay.count_reload()?;
        self.handshake().await?;
        self.inbox.put_back(self.replay.finish());
        Ok(())
    }

    /// Repeats the connection's handshake. No other request is sent in the meantime.
    async fn handshake(&mut self) -> Result<(), NodeError> {
        let silent = |_| NodeError::new(Cause::Timeout, "timed out while loading the lock script");
        let limit = self.state.at_least_node_timeout(CONNECT_TIMEOUT);
        self.start_silence_timer(Instant::now());
        timeout(limit, self.state.handshake(&mut self.session))
            .await
            .map_err(silent)??;
        self.state.stall.end();
        self.watched_lane = None;
        self.reschedule_info();
        Ok(())
    }

    fn notify_subscribers(&self, notice: &Notice) {
        // Copy the subscribers out first, so that the mutex is unlocked while their callbacks run.
        let subscribers = self.state.subscriptions.lock().subscribers(&notice.key);
        subscribers
            .iter()
            .for_each(|subscriber| subscriber(notice.value.as_deref()));
    }
}

/// The releases that the node has rejected, oldest first. They are sent again after a pause, until
/// their keys have expired. The connection stays open meanwhile, because the node may apply other
/// requests.
struct PostponedReleases {
    releases: Vec<PendingRequest>,
    pause: Pin<Box<Sleep>>,
}

impl PostponedReleases {
    fn new() -> Self {
        Self {
            releases: Vec::new(),
            pause: Box::pin(sleep(RELEASE_RETRY_DELAY)),
        }
    }

    fn add(&mut self, release: PendingRequest) {
        if self.releases.is_empty() {
            self.pause
                .as_mut()
                .reset(Instant::now() + RELEASE_RETRY_DELAY);
        }
        self.releases.push(release);
    }

    fn is_empty(&self) -> bool {
        self.releases.is_empty()
    }

    /// Waits for the end of the pause, and returns all releases. Cancel-safe.
    async fn wait_until_due(&mut self) -> Vec<PendingRequest> {
        self.pause.as_mut().await;
        std::mem::take(&mut self.releases)
    }

    fn into_requests(self) -> Vec<PendingRequest> {
        self.releases
    }
}

fn time_until_next_info(state: &SharedState) -> Duration {
    let eligibility = &state.known.lock().eligibility;
    // Do not hurry on a replica, where each check ends the connection.
    let is_passing = |error: &NodeError| !error.is_lasting() && *error.cause() != Cause::Replica;
    // On a full cache, the memory for this connection and its script can cause another eviction.
    // Notice that one soon, because it starts the restart guard over.
    let may_evict_again = eligibility
        .marker
        .may_have_evicted_within(MIN_INFO_INTERVAL);
    if may_evict_again || eligibility.marker.failure().is_some_and(is_passing) {
        return MIN_INFO_INTERVAL;
    }
    if eligibility.marker.has_missed_shard() {
        return SHARD_RECHECK_INTERVAL;
    }
    let remaining = eligibility.restart_guard_remaining();
    remaining.map_or(INFO_INTERVAL, |left| {
        left.clamp(MIN_INFO_INTERVAL, INFO_INTERVAL)
    })
}
