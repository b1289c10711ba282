//! The client's side of a node's floor, the single number that stands in for all expired counters.
//!
//! The node's part is in `lock.lua`. "Why a counter can expire" in [`crate::safety`] has the rules.

use std::fmt;
use std::time::Duration;

use crate::clock::{Clock, Moment};
use crate::failpoint::planted;

/// How far a client's clock may be ahead of the node's before the client stops raising the
/// high-water mark.
const MAX_CLIENT_CLOCK_LEAD: Duration = Duration::from_secs(5);

/// The mark rises in steps of this many microseconds, so that most calls of a busy client need not
/// write it. A larger step would cost write-backs: when the floor rises, it is ahead of the
/// proposals for up to one step.
const HIGH_WATER_MARK_STEP_MICROS: u64 = 5_000;

/// Why a node keeps long counters even though the client uses the default settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LongCountersReason {
    /// The server rejects a call with the keys of the floor, because they are in two slots.
    Slots,
    /// The server rejects those keys for another reason, usually an ACL.
    Forbidden,
    ClockUnknown,
    ClockAhead,
}

impl fmt::Display for LongCountersReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Slots => f.write_str("the server divides its keys into hash slots"),
            Self::Forbidden => f.write_str(
                "the server rejects the keys redlock:fence:floor and redlock:fence:timer \
                 (allow `~redlock:*`)",
            ),
            Self::ClockUnknown => f.write_str("the client cannot read the server's clock in INFO"),
            Self::ClockAhead => write!(
                f,
                "the client's clock is more than {MAX_CLIENT_CLOCK_LEAD:?} ahead of the server's"
            ),
        }
    }
}

/// A node's time of day, as reported in its `INFO`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NodeTime {
    unix_micros: u64,
    /// When the time was read. This is after the response arrived, so we never overestimate the
    /// node's clock.
    read_at: Moment,
}

impl NodeTime {
    /// Records the node's time from a response that has already arrived.
    pub(crate) fn new(unix_micros: u64, clock: Clock) -> Self {
        Self {
            unix_micros,
            read_at: clock.now(),
        }
    }

    /// Returns the time of day on `clock`, rounded up for use as a high-water mark. Fails if that
    /// time is too far ahead of the node's.
    ///
    /// The node's time is extrapolated with the clock that measures leases, so a jump in the
    /// client's wall clock is noticed immediately.
    pub(crate) fn high_water_mark(self, clock: Clock) -> Result<u64, LongCountersReason> {
        let latest = Duration::from_micros(self.unix_micros)
            + clock.now().since(self.read_at)
            + MAX_CLIENT_CLOCK_LEAD;
        let time = clock.unix_micros();
        if Duration::from_micros(time) > latest && !planted("clock-ahead-raises-mark") {
            return Err(LongCountersReason::ClockAhead);
        }
        Ok(time.next_multiple_of(HIGH_WATER_MARK_STEP_MICROS))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_client_clock_is_trusted_unless_over_five_seconds_ahead_of_the_node() {
        let clock = Clock::tokio_with_fixed_epoch();
        let node = NodeTime::new(clock.unix_micros(), clock);
        tokio::time::advance(Duration::from_mins(1)).await;
        for seconds in [-3_600, 0, 5] {
            let client = clock.skewed_by_millis(seconds * 1_000);
            assert_eq!(node.high_water_mark(client), Ok(client.unix_micros()));
        }
        assert_eq!(
            node.high_water_mark(clock.skewed_by_millis(6_000)),
            Err(LongCountersReason::ClockAhead)
        );
        let behind = NodeTime::new(clock.unix_micros() - 5_000_001, clock);
        assert_eq!(
            behind.high_water_mark(clock),
            Err(LongCountersReason::ClockAhead)
        );

        let rounded_up = clock.unix_micros() + 5_000;
        tokio::time::advance(Duration::from_millis(1)).await;
        assert_eq!(node.high_water_mark(clock), Ok(rounded_up));
    }
}
