//! The token counters and the floor of a simulated node, under the rules of `lock.lua`.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::error::{Cause, NodeError};
use crate::failpoint::planted;
use crate::protocol::fencing::{FencingToken, granted_token, raised_counter};

/// How long the floor's timer runs. Each time it runs out, the floor rises to the high-water mark.
const FLOOR_TIMER_TTL: Duration = Duration::from_secs(50);
/// How much longer than its lock key a short counter lives.
const SHORT_COUNTER_EXTRA_TTL: Duration = Duration::from_secs(60);
/// A token raises the high-water mark only if it is less than this far above the time of day or the
/// floor.
const MAX_HIGH_WATER_MARK_LEAD_MICROS: u64 = 1_000_000;

/// The counters of one node. Times are by the node's clock.
#[derive(Default)]
pub(super) struct Counters {
    /// The token of each counter, and when it expires.
    stored: BTreeMap<String, (FencingToken, Duration)>,
    floor: u64,
    high_mark: u64,
    /// When the timer runs out.
    timer: Duration,
    call: CurrentCall,
}

/// The call that the node is currently running.
#[derive(Clone, Copy, Default)]
struct CurrentCall {
    now: Duration,
    /// The client's time of day, if the client uses short counters.
    time: Option<u64>,
}

/// How long a counter may live.
#[derive(Clone, Copy)]
pub(super) struct CounterTtl {
    /// The remaining time of its lock key.
    pub(super) lock: Duration,
    /// The ttl of a long counter.
    pub(super) remember: Duration,
}

impl Counters {
    /// Creates empty counters whose floor and high-water mark are at `floor`.
    pub(super) fn with_floor(floor: FencingToken) -> Self {
        Self {
            floor: floor.get(),
            high_mark: floor.get(),
            ..Self::default()
        }
    }

    /// Starts a call at the node's time `now`. If the client's `time` of day is given, the call
    /// raises the high-water mark to it.
    pub(super) fn start_call(&mut self, now: Duration, time: Option<u64>) {
        self.call = CurrentCall { now, time };
        let Some(time) = time else { return };
        if self.timer <= now {
            if !planted("timer-leaves-floor") {
                self.floor = self.high_mark;
            }
            self.timer = now + FLOOR_TIMER_TTL;
            self.stored.retain(|_, (_, expires)| *expires > now);
        }
        self.high_mark = self.high_mark.max(time);
    }

    /// Returns how many counters exist at `now`.
    pub(super) fn len(&self, now: Duration) -> usize {
        let is_alive = |(_, expires): &&(FencingToken, Duration)| *expires > now;
        self.stored.values().filter(is_alive).count()
    }

    /// Returns the token in a counter at the time of the call.
    pub(super) fn get(&self, counter: &str) -> Option<FencingToken> {
        let (token, expires) = self.stored.get(counter)?;
        (*expires > self.call.now).then_some(*token)
    }

    /// Returns the top of `span` tokens that are above the floor and above `counter`, and at least
    /// `proposal`.
    pub(super) fn top_token_to_grant(
        &self,
        counter: &str,
        proposal: FencingToken,
        span: u32,
    ) -> Result<FencingToken, NodeError> {
        let stored = self.get(counter);
        let last = match stored {
            Some(stored) if planted("counter-hides-floor") => stored,
            _ => raised_counter(stored, self.floor()),
        };
        granted_token(Some(last), proposal, span)
            .ok_or_else(|| NodeError::new(Cause::Protocol, "the fencing counter is used up"))
    }

    /// Raises the high-water mark in the same way as the script does for a writer, where it chooses
    /// the counters' ttl before it has read them.
    pub(super) fn raise_mark_ahead_of_grant(&mut self, proposal: FencingToken, span: u32) {
        if let Some(token) = granted_token(Some(self.floor()), proposal, span) {
            self.try_cover_with_mark(token);
        }
    }

    /// Stores `token` in a counter, which is short unless the token is above the high-water mark.
    pub(super) fn set(&mut self, counter: &str, token: FencingToken, counter_ttl: CounterTtl) {
        let counter_ttl = if !self.try_cover_with_mark(token) {
            counter_ttl.remember
        } else if planted("counter-ends-before-timer") {
            counter_ttl.lock
        } else {
            counter_ttl.lock + SHORT_COUNTER_EXTRA_TTL
        };
        let expires = self.call.now + counter_ttl;
        self.stored.insert(counter.to_owned(), (token, expires));
    }

    /// Returns the floor that the call obeys.
    fn floor(&self) -> FencingToken {
        let has_run_out = self.timer <= self.call.now;
        let floor = if has_run_out {
            self.high_mark
        } else {
            self.floor
        };
        FencingToken::new(floor).unwrap_or(FencingToken::ZERO)
    }

    /// Returns whether the call may store `token` in a short counter. First raises the high-water
    /// mark to `token`, unless the token is too far ahead.
    fn try_cover_with_mark(&mut self, token: FencingToken) -> bool {
        let Some(time) = self.call.time else {
            return false;
        };
        if token.get() < time.max(self.floor) + MAX_HIGH_WATER_MARK_LEAD_MICROS {
            self.high_mark = self.high_mark.max(token.get());
        }
        token.get() <= self.high_mark || planted("short-counter-above-mark")
    }
}
