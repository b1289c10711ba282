//! The node itself: keys, counters and a clock of its own, under the rules of the Lua scripts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::time::Instant;

use super::counters::{CounterTtl, Counters};
use super::marker::SimMarker;
use crate::clock::Clock;
use crate::error::NodeError;
use crate::mutex::Mutex;
use crate::node::{Marker, NodeInfo, Reply, Request, Response};
use crate::protocol::fencing::{FencingToken, counter_key, raised_counter};
use crate::protocol::limits::{millis_rounded_up, reported_max_ttl_lifetime};
use crate::protocol::resource::Claim;
use crate::protocol::waiters::Place;

/// Counts of what has happened to a node and its connections so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SimCounts {
    /// Acquire requests that were granted.
    pub grants: u64,
    /// Grants that were made when their release was already on its way.
    pub late_grants: u64,
    /// Tokens written back.
    pub write_backs: u64,
    /// Leases that were restored to the node after it had lost their keys.
    pub heals: u64,
    /// Keys that expired by the node's clock.
    pub expiries: u64,
    /// Times the node was stopped.
    pub crashes: u64,
    /// Requests that never reached the node, and responses that never came back.
    pub losses: u64,
    /// Releases that were sent again.
    pub repeated_releases: u64,
}

/// The simulated server, shared by all handles of one node.
pub(super) struct Server {
    name: String,
    pub(super) keys: BTreeMap<String, (String, Duration)>,
    pub(super) counters: Counters,
    pub(super) marker: SimMarker,
    pub(super) waiters: WaiterLists,
    /// The longest `max_ttl` that a client has reported, and when that record expires.
    max_ttl: (Duration, Duration),
    clock: NodeClock,
    /// How many times the node has been restarted. `started` is the time of the last restart, if
    /// any.
    pub(super) starts: u64,
    started: Option<Duration>,
    /// How many seconds the node's wall clock is ahead. `ahead_at_start` is the same at its last
    /// start.
    pub(super) ahead: i64,
    ahead_at_start: i64,
    pub(super) up: bool,
    pub(super) counts: SimCounts,
    /// The connections over a simulated network, which are notified when the node stops.
    pub(super) connections: Vec<Weak<dyn StopListener>>,
    subscriptions: Vec<Subscription>,
    /// Notices that are not delivered yet; see [`deliver_notices`].
    notices: Vec<(ReleaseCallback, String, String)>,
}

/// The lists of waiters on one node.
#[derive(Default)]
pub(super) struct WaiterLists {
    /// The places for each lock key, and when they expire.
    pub(super) lists: BTreeMap<String, (Vec<Place>, Duration)>,
    /// Whether every command that would change a list fails.
    pub(super) rejects_writes: bool,
}

/// The client that has sent a request.
#[derive(Clone, Copy)]
pub(super) struct Caller {
    /// The calling handle. Its own waiters for the same keys do not count as subscribers to a
    /// release.
    pub(super) handle: Option<usize>,
    pub(super) clock: Clock,
    /// The client's time of day, if the request raises the high-water mark.
    pub(super) time: Option<u64>,
}

/// Something that is notified when a node stops.
pub(super) trait StopListener: Send + Sync {
    fn node_stopped(&self);
}

/// A callback for releases, which receives the key and the lock's value.
pub(super) type ReleaseCallback = Arc<dyn Fn(&str, &str) + Send + Sync>;

/// One subscription to releases.
struct Subscription {
    /// The handle or connection that subscribed.
    subscriber: usize,
    keys: Arc<[String]>,
    released: ReleaseCallback,
}

/// Delivers the notices that the latest requests produced. The callbacks run without the server's
/// mutex, because subscribers may use the server.
pub(super) fn deliver_notices(server: &Mutex<Server>) {
    let notices = std::mem::take(&mut server.lock().notices);
    notices
        .iter()
        .for_each(|(released, key, value)| released(key, value));
}

/// Tokio's clock, run faster or slower.
#[derive(Debug)]
struct NodeClock {
    rate: f64,
    /// When the rate was last set, according to both tokio's clock and this one.
    since: Option<(Instant, Duration)>,
}

impl NodeClock {
    fn now(&mut self) -> Duration {
        let now = Instant::now();
        let (at, shown) = *self.since.get_or_insert((now, Duration::ZERO));
        shown + now.saturating_duration_since(at).mul_f64(self.rate)
    }

    fn set_rate(&mut self, rate: f64) {
        let shown = self.now();
        self.since = Some((Instant::now(), shown));
        self.rate = rate;
    }

    fn jump(&mut self, by: Duration) {
        let shown = self.now();
        self.since = Some((Instant::now(), shown + by));
    }
}

impl Server {
    pub(super) fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            keys: BTreeMap::new(),
            counters: Counters::default(),
            marker: SimMarker::default(),
            waiters: WaiterLists::default(),
            max_ttl: (Duration::ZERO, Duration::ZERO),
            clock: NodeClock {
                rate: 1.0,
                since: None,
            },
            starts: 0,
            started: None,
            ahead: 0,
            ahead_at_start: 0,
            up: true,
            counts: SimCounts::default(),
            connections: Vec::new(),
            subscriptions: Vec::new(),
            notices: Vec::new(),
        }
    }

    pub(super) fn start(&mut self, keep_data: bool) {
        self.up = true;
        self.starts += 1;
        self.started = Some(self.clock.now());
        self.ahead_at_start = self.ahead;
        if !keep_data {
            self.flush();
        }
        self.marker.note_start();
    }

    pub(super) fn flush(&mut self) {
        self.keys.clear();
        self.waiters.lists.clear();
        self.counters = Counters::default();
        self.max_ttl = (Duration::ZERO, Duration::ZERO);
        self.marker.note_flush();
    }

    pub(super) fn evict(&mut self, key: &str) {
        if self.keys.remove(key).is_some() {
            self.marker.note_eviction();
        }
    }

    pub(super) fn check_marker(&mut self, known: Option<&[u8]>) -> Marker {
        let uptime = Duration::from_secs(u64::try_from(self.uptime()).unwrap_or_default());
        let now = self.now();
        self.marker.check(now, uptime, known)
    }

    pub(super) fn now(&mut self) -> Duration {
        self.clock.now()
    }

    /// Returns the seconds since the last start, by the node's wall clock.
    pub(super) fn uptime(&mut self) -> i64 {
        let now = self.clock.now();
        let up = self.started.map_or(i64::MAX, |started| {
            i64::try_from((now - started).as_secs()).unwrap_or(i64::MAX)
        });
        up.saturating_add(self.ahead - self.ahead_at_start)
    }

    pub(super) fn set_clock_rate(&mut self, rate: f64) {
        self.clock.set_rate(rate);
    }

    pub(super) fn jump_clock(&mut self, by: Duration) {
        self.clock.jump(by);
    }

    /// How many counters exist now.
    pub(super) fn count_counters(&mut self) -> usize {
        self.counters.len(self.clock.now())
    }

    /// Calls `released` whenever one of `keys` is released.
    pub(super) fn subscribe(
        &mut self,
        subscriber: usize,
        keys: Arc<[String]>,
        released: ReleaseCallback,
    ) {
        self.subscriptions.push(Subscription {
            subscriber,
            keys,
            released,
        });
    }

    /// Ends the subscription of `subscriber` to `key`.
    pub(super) fn unsubscribe(&mut self, subscriber: usize, key: &str) {
        self.subscriptions.retain(|other| {
            other.subscriber != subscriber || !other.keys.iter().any(|own| own == key)
        });
    }

    /// Ends one subscription.
    pub(super) fn end_subscription(&mut self, released: &ReleaseCallback) {
        self.subscriptions
            .retain(|other| !Arc::ptr_eq(&other.released, released));
    }

    /// Ends all subscriptions of `subscriber`.
    pub(super) fn disconnect(&mut self, subscriber: usize) {
        self.subscriptions
            .retain(|other| other.subscriber != subscriber);
    }

    /// How many keys are held now.
    pub(super) fn count_held(&mut self) -> usize {
        self.expire_keys();
        self.keys.len()
    }

    /// Returns the keys with `prefix` that are held now, and have a counter.
    pub(super) fn held_keys(&mut self, prefix: &str) -> Vec<String> {
        let now = self.expire_keys();
        self.counters.start_call(now, None);
        let keys = self.keys.keys().filter(|key| key.starts_with(prefix));
        let counted = keys.filter(|key| self.counters.get(&counter_key(key)).is_some());
        counted.cloned().collect()
    }

    /// Removes the keys that have expired, and returns the server's current time.
    pub(super) fn expire_keys(&mut self) -> Duration {
        let now = self.clock.now();
        let before = self.keys.len();
        self.keys.retain(|_, (_, expires)| *expires > now);
        self.counts.expiries += (before - self.keys.len()) as u64;
        self.waiters.lists.retain(|_, (_, expires)| *expires > now);
        now
    }

    /// Records a client's `max_ttl`, unless a longer one is there. Returns the one that was there
    /// before.
    pub(super) fn record_max_ttl(&mut self, max_ttl: Duration) -> Duration {
        let now = self.clock.now();
        let (longest, until) = self.max_ttl;
        let before = if until > now { longest } else { Duration::ZERO };
        if before <= max_ttl {
            self.max_ttl = (max_ttl, now + reported_max_ttl_lifetime(max_ttl));
        }
        before
    }

    /// Returns the `INFO` that the node reports to a client with this `max_ttl` and clock.
    pub(super) fn info(&mut self, max_ttl: Option<Duration>, client: Clock) -> NodeInfo {
        NodeInfo {
            run_id: Some(format!("{}#{}", self.name, self.starts)),
            version: Some(env!("CARGO_PKG_VERSION").to_owned()),
            uptime_seconds: Some(self.uptime()),
            eviction: Some("noeviction".to_owned()),
            clock_ahead_ms: Some(1_000 * self.ahead),
            max_ttl: max_ttl.map(|max_ttl| self.record_max_ttl(max_ttl)),
            unix_micros: Some(
                client
                    .skewed_by_millis(self.ahead.saturating_mul(1_000))
                    .unix_micros(),
            ),
            ..NodeInfo::default()
        }
    }

    /// Applies the `request` of `caller`.
    pub(super) fn apply(&mut self, caller: Caller, request: &Request) -> Result<Reply, NodeError> {
        let now = self.expire_keys();
        if request.uses_counters() {
            self.counters.start_call(now, caller.time);
            self.marker.note_use();
        }
        self.apply_if_listed(request, now, caller)
            .unwrap_or_else(|| self.apply_to_keys(request, now, caller))
    }

    /// Applies a `request` without regard to the lists of waiters.
    pub(super) fn apply_to_keys(
        &mut self,
        request: &Request,
        now: Duration,
        caller: Caller,
    ) -> Response {
        let own = caller.handle;
        if let Some(response) = self.apply_if_reader_request(request, now, own) {
            return response;
        }
        Ok(match request {
            Request::Acquire {
                claim,
                ttl,
                proposal,
                span,
            } => {
                return self.acquire(claim, (now, *ttl), *proposal, *span);
            }
            Request::Raise { claim, token } => self.write_back_token(claim, now, *token),
            Request::Extend { claim, ttl, token } => self.extend(claim, (now, *ttl), *token),
            Request::Heal { claim, ttl, token } => self.heal(claim, (now, *ttl), *token),
            Request::Release {
                claim,
                notify,
                keep: Duration::ZERO,
                ..
            } => self.release_claim(own, claim, *notify),
            Request::Release { claim, keep, .. } => self.shorten_key_ttls(claim, (now, *keep)),
            Request::Inspect { keys } => {
                Reply::Keys(keys.iter().map(|key| self.inspect(key, now)).collect())
            }
            Request::Info { max_ttl } => Reply::Info(Box::new(self.info(*max_ttl, caller.clock))),
            Request::CheckMarker { known } => {
                Reply::Marker(Box::new(self.check_marker(known.as_deref())))
            }
        })
    }

    fn acquire(
        &mut self,
        claim: &Claim,
        lease: NowAndTtl,
        proposal: FencingToken,
        span: u32,
    ) -> Result<Reply, NodeError> {
        if let Some((value, expires)) = claim.keys().iter().find_map(|key| self.keys.get(key)) {
            return Ok(Reply::Held {
                value: value.clone().into_bytes(),
                remaining: Some(*expires - lease.0),
            });
        }
        self.counters.raise_mark_ahead_of_grant(proposal, span);
        let mut token = proposal;
        // Raise the counters one after another, as the Lua script does. If one counter is used up,
        // the counters before it stay raised.
        let counter_ttl = counter_ttl(claim, expiry_time(lease) - lease.0);
        for (place, counter) in claim.counters().iter().enumerate() {
            token = self.counters.top_token_to_grant(counter, token, span)?;
            for counter in &claim.counters()[..=place] {
                self.counters.set(counter, token, counter_ttl);
            }
        }
        self.set_missing_keys(claim, lease);
        self.counts.grants += 1;
        Ok(Reply::Granted { token })
    }

    fn write_back_token(&mut self, claim: &Claim, now: Duration, token: FencingToken) -> Reply {
        if !self.holds(claim) {
            return Reply::NotHeld;
        }
        self.counts.write_backs += 1;
        self.raise_counters(claim, (now, Duration::ZERO), token);
        Reply::Done
    }

    fn extend(&mut self, claim: &Claim, lease: NowAndTtl, token: FencingToken) -> Reply {
        if !self.holds(claim) {
            return Reply::NotHeld;
        }
        for (key, counter) in claim.keys().iter().zip(claim.counters()) {
            if let Some((_, expires)) = self.keys.get_mut(key) {
                *expires = expiry_time(lease).max(*expires);
                let kept = self.counters.get(counter).unwrap_or(token);
                self.counters
                    .set(counter, kept, counter_ttl(claim, *expires - lease.0));
            }
        }
        Reply::Done
    }

    fn heal(&mut self, claim: &Claim, lease: NowAndTtl, token: FencingToken) -> Reply {
        let foreign = |key| {
            self.keys
                .get(key)
                .is_some_and(|(value, _)| value != claim.value())
        };
        if claim.keys().iter().any(foreign) {
            return Reply::NotHeld;
        }
        // Count a heal only if it restores the lost key of a lease. Waiting writers and the
        // preflight check set their keys with the same request, but with token zero.
        if !self.holds(claim) && token > FencingToken::ZERO {
            self.counts.heals += 1;
        }
        self.set_missing_keys(claim, lease);
        self.raise_counters(claim, lease, token);
        Reply::Done
    }

    fn release_claim(&mut self, own: Option<usize>, claim: &Arc<Claim>, notify: bool) -> Reply {
        let all = self.holds(claim);
        let mut listeners = 0;
        for key in claim.keys().iter() {
            if self
                .keys
                .get(key)
                .is_some_and(|(value, _)| value == claim.value())
            {
                self.keys.remove(key);
                if notify {
                    listeners = listeners.max(self.publish_release(own, key, claim, claim.value()));
                }
            }
        }
        if all {
            Reply::Released {
                listeners,
                waiters: Vec::new(),
            }
        } else {
            Reply::NotHeld
        }
    }

    /// Lets the keys of `claim` expire at the end of `lease`, unless they expire sooner.
    fn shorten_key_ttls(&mut self, claim: &Claim, lease: NowAndTtl) -> Reply {
        let all = self.holds(claim);
        let own = self
            .keys
            .iter_mut()
            .filter(|(key, (value, _))| claim.keys().contains(key) && value == claim.value());
        own.for_each(|(_, (_, expires))| *expires = expiry_time(lease).min(*expires));
        if all { Reply::RELEASED } else { Reply::NotHeld }
    }

    /// Publishes `value` for the release of `key`, which is a key of `claim`. Returns the number of
    /// subscribers.
    pub(super) fn publish_release(
        &mut self,
        own: Option<usize>,
        key: &String,
        claim: &Claim,
        value: &str,
    ) -> usize {
        let subscribed = || {
            self.subscriptions
                .iter()
                .filter(|other| other.keys.contains(key))
        };
        let notice =
            |other: &Subscription| (Arc::clone(&other.released), key.clone(), value.to_owned());
        self.notices.extend(subscribed().map(notice));
        let is_own =
            |other: &&Subscription| Some(other.subscriber) == own && other.keys == *claim.keys();
        let others: BTreeSet<_> = subscribed()
            .filter(|other| !is_own(other))
            .map(|other| other.subscriber)
            .collect();
        others.len()
    }

    fn holds(&self, claim: &Claim) -> bool {
        let held = |key| {
            self.keys
                .get(key)
                .is_some_and(|(value, _)| value == claim.value())
        };
        claim.keys().iter().all(held)
    }

    /// Sets those keys of `claim` that do not exist yet.
    fn set_missing_keys(&mut self, claim: &Claim, lease: NowAndTtl) {
        for key in claim.keys().iter() {
            self.keys
                .entry(key.clone())
                .or_insert_with(|| (claim.value().to_owned(), expiry_time(lease)));
        }
    }

    fn raise_counters(&mut self, claim: &Claim, lease: NowAndTtl, token: FencingToken) {
        // Token zero must not create a counter. An extension restores only a missing counter, so it
        // would leave that zero in place of the lease's token.
        if token == FencingToken::ZERO {
            return;
        }
        for (key, counter) in claim.keys().iter().zip(claim.counters()) {
            let expires = self.keys.get(key).map(|(_, expires)| *expires);
            let left = expiry_time(lease).max(expires.unwrap_or_default()) - lease.0;
            let token = raised_counter(self.counters.get(counter), token);
            self.counters.set(counter, token, counter_ttl(claim, left));
        }
    }
}

/// Returns how long a counter of `claim` may live, if its lock key expires after `left`.
pub(super) fn counter_ttl(claim: &Claim, left: Duration) -> CounterTtl {
    CounterTtl {
        lock: left,
        remember: claim.remember(),
    }
}

/// The node's time, and how long a key is to live from then.
type NowAndTtl = (Duration, Duration);

/// Returns when a key expires. Redis counts whole milliseconds, so the ttl is rounded up to make
/// sure that a lease is never shorter than requested.
fn expiry_time((now, ttl): NowAndTtl) -> Duration {
    now + Duration::from_millis(millis_rounded_up(ttl))
}
