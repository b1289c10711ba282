//! One open connection: sends requests at once, and handles answers as they arrive.

mod cluster;

use std::pin::pin;
use std::time::Duration;

use tokio::time::{Instant, sleep_until, timeout};

use super::attempts::CONNECT;
use super::calls::{Calls, OpenCall};
use super::inbox::Inbox;
use super::lanes::{Lane, Lanes};
use super::postponed::Postponed;
use super::replay::Replay;
use super::{Call, CallError, Notice, Pending, Session, State};
use crate::error::{Cause, NodeError};
use crate::metrics;
use crate::node::{Reply, Request, Role};

/// How often `INFO` is sent. After this time without an answer, or the node timeout if that is
/// longer, a connection with open calls is given up. A connection to a cluster is kept, because its
/// other shards may work.
const SILENCE: Duration = Duration::from_secs(5);
/// The same at the end of a quarantine: the node votes after one more `INFO`.
const END_OF_QUARANTINE: Duration = Duration::from_millis(250);

/// One open connection.
pub(super) struct Exchange<'a, S: Session> {
    session: S,
    state: &'a State,
    inbox: &'a mut Inbox,
    open: Calls<S::Answer>,
    /// On a cluster: the requests that wait for an open call with the same key.
    lanes: Lanes,
    /// On a cluster: the lane whose next answer ends the stall.
    watched: Option<Lane>,
    /// When the last answer came, or the first call after a silence was sent.
    last_answer: Instant,
    /// The shortest time that the node has needed for an answer. It is not late before that.
    round_trip: Option<Duration>,
    /// When to ask for `INFO`. It tells whether the server was restarted or changed its role.
    next_info: Instant,
    replay: Replay,
    postponed: Postponed,
}

impl<'a, S: Session + 'static> Exchange<'a, S> {
    pub(super) fn new(session: S, state: &'a State, inbox: &'a mut Inbox) -> Self {
        let now = Instant::now();
        let open = if state.is_cluster {
            Calls::in_any_order(state.at_least_node_timeout(cluster::CALL_LIMIT))
        } else {
            Calls::in_order()
        };
        Self {
            session,
            state,
            inbox,
            open,
            lanes: Lanes::default(),
            watched: None,
            last_answer: now,
            round_trip: None,
            next_info: now + until_info(state),
            replay: Replay::default(),
            postponed: Postponed::new(),
        }
    }

    /// Runs until the connection breaks. `Ok` when every handle is dropped and nothing is left to do.
    ///
    /// If the future is dropped, [`into_requests`](Self::into_requests) still returns every request.
    pub(super) async fn run(&mut self) -> Result<(), NodeError> {
        let limits = self.session.limits();
        let mut check = pin!(sleep_until(self.next_info));
        self.subscribe();
        loop {
            if self.open.is_empty() {
                if self.replay.is_due() {
                    self.load().await?;
                }
                if self.inbox.is_done() && self.postponed.is_empty() {
                    return Ok(());
                }
            }
            let has_room = !self.replay.is_due() && self.open.len() < limits.calls;
            tokio::select! {
                biased;
                Some((call, answer)) = self.open.next() => self.answered(call, answer)?,
                notice = self.session.notice() => self.notified(&notice?),
                () = &mut check => check.as_mut().reset(self.check()?),
                releases = self.postponed.due(), if !self.postponed.is_empty() => self.inbox.first.extend(releases),
                () = self.state.resubscribe.notified() => self.subscribe(),
                pending = self.inbox.next(), if has_room && !self.inbox.is_done() => self.send(pending, limits.keys),
            }
        }
    }

    /// Gives up a connection that is silent although the node answers on another one. Returns the
    /// error of a connection that was closed, so that open requests are sent again.
    pub(super) fn give_up(&mut self) -> NodeError {
        self.session.discard_undelivered();
        NodeError::new(Cause::Refused, "the connection has stopped answering")
    }

    /// Closes the connection. Returns the requests that will get no answer, oldest first.
    pub(super) fn into_requests(mut self) -> Vec<Pending> {
        let mut requests = self.postponed.into_requests();
        requests.extend(self.replay.finish());
        requests.extend(self.open.into_requests());
        requests.extend(self.lanes.into_requests());
        requests
    }

    /// Gives up a silent connection, and sends `INFO` when it is due. Returns when to check again.
    fn check(&mut self) -> Result<Instant, NodeError> {
        let now = Instant::now();
        let silence = self.state.at_least_node_timeout(SILENCE);
        if self
            .silent_since()
            .is_some_and(|since| now >= since + silence)
        {
            self.session.discard_undelivered();
            return Err(NodeError::new(
                Cause::Timeout,
                format!("no answer for {silence:?}"),
            ));
        }
        if now >= self.next_info {
            let known = self.state.known.lock();
            let max_ttl = known.eligibility.max_ttl();
            if known.eligibility.missing_permission.is_some() {
                // It may have been granted meanwhile. Loading the script checks it again.
                self.replay.add([]);
            }
            drop(known);
            let info = Pending::own(Request::Info { max_ttl }, &self.state.backlog);
            self.call(vec![info]);
            self.next_info = now + until_info(self.state);
        }
        Ok(self
            .next_info
            .min(self.silent_since().unwrap_or(now) + silence))
    }

    /// Returns since when a server owes an answer. Calls to a cluster have their own time limits.
    fn silent_since(&self) -> Option<Instant> {
        (!self.open.is_empty() && !self.state.is_cluster).then_some(self.last_answer)
    }

    /// Sends `next` and all other ready requests as one call, of about `most_keys` lock keys.
    fn send(&mut self, mut next: Option<Pending>, most_keys: usize) {
        if self.state.is_cluster {
            return self.send_in_lanes(next, most_keys);
        }
        let mut requests = Vec::new();
        let mut keys = 0;
        while let Some(pending) = next {
            if pending.is_alone && !requests.is_empty() {
                self.inbox.first.push_front(pending);
                break;
            }
            let is_alone = pending.is_alone;
            keys += pending.request.lock_keys().len();
            match pending.request {
                // A call of its own, because it is no operation of the script.
                Request::Info { .. } => self.call(vec![pending]),
                _ => requests.extend(self.admit(pending)),
            }
            next = if keys < most_keys && !is_alone {
                self.inbox.ready()
            } else {
                None
            };
        }
        // A release must find the subscriptions as they were before it, because it counts them.
        self.subscribe();
        if !requests.is_empty() {
            self.call(requests);
        }
    }

    /// Returns `pending` if it may be sent. Refuses it if the node is not eligible. Drops an
    /// expired release, and a request that its caller has withdrawn.
    fn admit(&mut self, pending: Pending) -> Option<Pending> {
        let mut pending = pending.unless_withdrawn().filter(|it| !it.is_expired())?;
        self.postponed.cancel_for(&pending.request);
        let refusal = self
            .state
            .known
            .lock()
            .eligibility
            .refusal(&self.state.name, &pending.request);
        let Some(refusal) = refusal else {
            return Some(pending);
        };
        pending.answer(Err(refusal));
        None
    }

    fn call(&mut self, requests: Vec<Pending>) {
        let call = self.session.call(&requests);
        self.open(requests, call);
    }

    fn open(&mut self, requests: Vec<Pending>, call: Call<S::Answer>) {
        if self.open.is_empty() && !self.state.is_cluster {
            self.await_answer(Instant::now());
        }
        self.open.add(requests, None, call);
    }

    /// Notes that the node owes an answer from `now` on.
    fn await_answer(&mut self, now: Instant) {
        self.last_answer = now;
        self.state.stall.begin(now + self.usual_round_trip());
    }

    /// Returns the shortest response time. Before the first answer, it is the time of the introduction.
    fn usual_round_trip(&self) -> Duration {
        self.round_trip
            .unwrap_or_else(|| self.state.response_time())
    }

    fn note_response_time(&mut self, time: Duration) {
        self.round_trip = Some(self.round_trip.map_or(time, |least| least.min(time)));
        self.state.known.lock().response_time = time;
        metrics::time("redlock_command_seconds", Some(&self.state.name), time);
    }

    /// Notes that a server has answered `call`.
    fn note_answer(&mut self, call: &OpenCall) {
        let now = Instant::now();
        if !call.requests.is_empty() {
            self.note_response_time(now - call.sent_at);
        }
        if self.open.is_empty() {
            self.state.stall.end();
        } else {
            self.await_answer(now);
        }
    }

    /// Subscribes to new keys, and unsubscribes from those without a subscriber.
    fn subscribe(&mut self) {
        let (new, old) = self.state.subscriptions.lock().changes();
        for (keys, is_wanted) in [(new, true), (old, false)] {
            if !keys.is_empty() {
                let call = self.session.subscribe(&keys, is_wanted);
                self.open(Vec::new(), call);
            }
        }
    }

    /// Loads the script again, and updates the `INFO`: a restart always loses the scripts.
    async fn load(&mut self) -> Result<(), NodeError> {
        self.replay.count_reload()?;
        let silent = |_| NodeError::new(Cause::Timeout, "the lock script cannot be loaded");
        let limit = self.state.at_least_node_timeout(CONNECT);
        self.await_answer(Instant::now());
        timeout(limit, self.state.introduce(&mut self.session))
            .await
            .map_err(silent)??;
        self.state.stall.end();
        self.watched = None;
        for pending in self.replay.finish().into_iter().rev() {
            self.inbox.first.push_front(pending);
        }
        Ok(())
    }

    fn answered(
        &mut self,
        mut call: OpenCall,
        answer: Result<S::Answer, CallError>,
    ) -> Result<(), NodeError> {
        if let Some(lane) = call.lane.take() {
            return self.answered_in_lane(lane, call, answer);
        }
        // A cluster's session answers `INFO` and subscriptions by itself.
        if !self.state.is_cluster {
            self.note_answer(&call);
        }
        self.hand_out(call, answer)
    }

    /// Gives each request of `call` its part of `answer`, or keeps the request to send it again.
    fn hand_out(
        &mut self,
        mut call: OpenCall,
        answer: Result<S::Answer, CallError>,
    ) -> Result<(), NodeError> {
        let count = call.requests.len();
        let replies = match answer {
            Ok(answer) => S::replies(&call.requests, answer),
            Err(CallError::Refused(error)) if *error.cause() == Cause::Auth && count > 1 => {
                // One forbidden key stops the whole call before it runs. The replay keeps the order.
                for pending in &mut call.requests {
                    pending.is_alone = true;
                }
                self.replay.add(call.requests);
                return Ok(());
            }
            Err(CallError::Refused(error) | CallError::Silent(error)) => vec![Err(error); count],
            Err(CallError::UnknownScript) => {
                // Open calls may still run, if another client loads the script. So the next call waits for them.
                self.state.known.lock().handshake_at = Some(Instant::now());
                self.replay.add(call.requests);
                return Ok(());
            }
            Err(CallError::Broken(error)) => {
                self.open.put_back(call);
                return Err(error);
            }
        };
        let mut outcome = Ok(());
        for (pending, reply) in call.requests.into_iter().zip(replies) {
            self.replay.replied();
            let handled = match reply {
                Ok(reply) => self.settle(pending, reply),
                Err(error) => self.refused(pending, error),
            };
            outcome = handled.and(outcome);
        }
        outcome
    }

    /// Handles the failure of one request. Only a replica ends the connection, because a new one may
    /// lead to the new primary.
    fn refused(&mut self, pending: Pending, error: NodeError) -> Result<(), NodeError> {
        let release = pending.fail(&error).filter(|_| !error.is_lasting());
        if *error.cause() == Cause::Replica {
            self.inbox.keep(release);
            return Err(error);
        }
        if let Some(release) = release.and_then(|release| release.postpone(&self.state.backlog)) {
            self.postponed.add(release);
        }
        Ok(())
    }

    /// Handles the reply to one request. An error means that the node is a replica.
    fn settle(&mut self, mut pending: Pending, mut reply: Reply) -> Result<(), NodeError> {
        let is_release = matches!(pending.request, Request::Release { .. });
        let is_acquire = matches!(pending.request, Request::Acquire { .. });
        if self.replay.is_due() && is_acquire && pending.is_repeated() {
            // The release that precedes this acquire is sent again, and would delete the key. So the acquire follows it.
            self.replay.add([pending]);
            return Ok(());
        }
        // The release may have been refused after this request was sent.
        self.postponed.cancel_for(&pending.request);
        let mut outcome = Ok(());
        match &mut reply {
            // The release that was sent first may have deleted the key.
            reply @ Reply::NotHeld if is_release && pending.is_repeated() => {
                *reply = Reply::Released { listeners: 0 }
            }
            Reply::Released { listeners } if *listeners > 0 => {
                let keys = pending.request.lock_keys();
                *listeners -= usize::from(self.state.subscriptions.lock().counts_itself(keys));
            }
            Reply::Info(info) => {
                self.state.informed(info.as_deref());
                // After a failover, a new connection may lead to the new primary. Callers are not disturbed for that.
                let is_idle = self.open.is_empty() && !pending.has_caller();
                if is_idle && info.as_ref().is_some_and(|info| info.role == Role::Replica) {
                    outcome = Err(NodeError::new(Cause::Replica, "the server is a replica"));
                }
            }
            _ => {}
        }
        pending.answer(Ok(reply));
        if self.replay.is_due() && is_release {
            // The acquire may be among the requests that are sent again, so the release must follow it again.
            self.replay.add([pending]);
        }
        outcome
    }

    fn notified(&self, notice: &Notice) {
        // Not in the loop's head: that would keep the lock while subscribers run.
        let subscribers = self.state.subscriptions.lock().subscribers(&notice.key);
        subscribers
            .iter()
            .for_each(|subscriber| subscriber(notice.value.as_deref()));
    }
}

/// How long to wait for the next `INFO`.
fn until_info(state: &State) -> Duration {
    let quarantined = state.known.lock().eligibility.quarantined();
    quarantined.map_or(SILENCE, |left| left.clamp(END_OF_QUARANTINE, SILENCE))
}
