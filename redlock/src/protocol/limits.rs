//! Checks lease times against the limits, and computes how much of a lease is left.

use std::time::Duration;

use crate::protocol::restart::RestartGuard;

/// The fixed part of the drift allowance. Redis expires keys with millisecond resolution, which can
/// cost a millisecond at each end of the lease.
const FIXED_DRIFT_ALLOWANCE: Duration = Duration::from_millis(2);

/// How long a fencing counter lives after its last use by default, on a node that keeps long
/// counters. No lease may outlive its counter.
pub const DEFAULT_REMEMBER_TOKENS: Duration = Duration::from_hours(24);

/// The default of both `ttl` and `max_ttl`.
pub const DEFAULT_TTL: Duration = Duration::from_secs(10);

/// How much longer than the node timeout a request may take while its connection comes up.
pub const CONNECT_GRACE_PERIOD: Duration = Duration::from_secs(2);

/// The longest `hold_at_least` of a writer, unless `max_ttl` is longer.
const MAX_HOLD_AT_LEAST: Duration = Duration::from_hours(7 * 24);

const SECOND: Duration = Duration::from_secs(1);

/// The advice for a ttl above `max_ttl`. Most programs only ask for such a ttl because other
/// libraries do not renew their locks.
pub(crate) const LONG_TTL_ADVICE: &str = "a lock is renewed while its guard lives, so long work \
    does not need a longer ttl. If you do need one, raise `Builder::max_ttl` to the same value in \
    every client; a restarted node will then grant no locks for that long";

/// How often a client reports its `max_ttl` to each node.
pub(crate) const MAX_TTL_REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// The least length of the default restart guard after lost keys. The node may have lost the
/// clients' `max_ttl` too, and without a broken connection they are in no hurry to report it again.
pub(crate) const MIN_GUARD_FOR_LOST_KEYS: Duration = MAX_TTL_REPORT_INTERVAL.saturating_add(SECOND);

/// Returns how long a node remembers the `max_ttl` that a client has reported.
pub(crate) fn reported_max_ttl_lifetime(max_ttl: Duration) -> Duration {
    (2 * max_ttl).max(20 * SECOND)
}

/// Converts `ttl` to whole milliseconds, rounding up so that a lease is never shorter than
/// requested.
pub(crate) fn millis_rounded_up(ttl: Duration) -> u64 {
    u64::try_from(ttl.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX)
}

/// What is wrong with a ttl.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TtlProblem {
    /// The allowance for clock drift would use up the whole ttl.
    #[error("it must be above the drift of {drift:?}")]
    NotAboveDrift {
        /// The drift allowance for this ttl.
        drift: Duration,
    },
    /// The ttl is longer than any client of these nodes may hold a lease.
    #[error("at most {max_ttl:?} is allowed; {LONG_TTL_ADVICE}")]
    AboveMax {
        /// The limit, as set by [`Builder::max_ttl`](crate::Builder::max_ttl).
        max_ttl: Duration,
    },
    /// The nodes took so long to respond that nothing was left of the lease.
    #[error("the round took {round:?}, which used up the whole lease")]
    UsedUp {
        /// How long the round took.
        round: Duration,
    },
    /// The time passed to [`hold_at_least`](crate::LockRequest::hold_at_least) is too long.
    #[error("`hold_at_least` allows at most a week")]
    AboveWeek,
}

/// The options of a lock request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LockOptions {
    pub(crate) ttl: Duration,
    /// The token must be larger than this.
    pub(crate) floor: u64,
    pub(crate) renew: bool,
    /// How long the lock may be held, renewals included.
    pub(crate) max_hold: Option<Duration>,
    /// The minimum time that the resource stays locked, even if it is released sooner.
    pub(crate) at_least: Duration,
    pub(crate) access: Access,
    /// Whether the lock's value has an owner label other than the manager's.
    pub(crate) has_own_owner: bool,
}

#[cfg(test)]
impl LockOptions {
    /// Returns the options of a request that sets nothing else.
    pub(crate) fn plain(access: Access, ttl: Duration) -> Self {
        Self {
            ttl,
            floor: 0,
            renew: true,
            max_hold: None,
            at_least: Duration::ZERO,
            access,
            has_own_owner: false,
        }
    }
}

/// Whether a lease can be held together with other leases on the same resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    /// The lease of a writer.
    Exclusive,
    /// The lease of a reader.
    Shared,
}

/// The settings that limit leases and rounds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    pub(crate) ttl: Duration,
    pub(crate) max_ttl: Duration,
    /// The base node timeout, which applies to a nearby node.
    pub(crate) node_timeout: Duration,
    /// How far the timeout may grow for a distant or busy node. An explicitly configured timeout
    /// does not grow.
    pub(crate) longest_node_timeout: Duration,
    pub(crate) drift_factor: f64,
    /// The `remember_tokens` setting. If it is unset, a node with a floor keeps most counters for
    /// only a minute.
    pub(crate) remember: Option<Duration>,
}

impl Limits {
    /// Returns how long a node without a floor must keep a counter after its last use.
    pub(crate) fn long_counter_ttl(&self) -> Duration {
        self.remember.unwrap_or(DEFAULT_REMEMBER_TOKENS)
    }

    /// Checks that a lease of `ttl` is possible.
    pub(crate) fn check_ttl(&self, ttl: Duration) -> Result<(), TtlProblem> {
        if ttl > self.max_ttl {
            return Err(TtlProblem::AboveMax {
                max_ttl: self.max_ttl,
            });
        }
        let drift = self.drift_allowance(ttl);
        if ttl <= drift {
            Err(TtlProblem::NotAboveDrift { drift })
        } else {
            Ok(())
        }
    }

    /// Returns the ttl for a request's leases, raised to cover `at_least` as far as `max_ttl`
    /// allows. The restart guard cannot protect a longer lease, so beyond that limit only the keys
    /// are kept for longer.
    pub(crate) fn effective_ttl(&self, options: &LockOptions) -> Result<Duration, TtlProblem> {
        let covered = match options.access {
            // `at_least` is the minimum time to hold the lock. A writer's key can outlive its lease
            // for that time. A reader's cannot, because all readers are lines in one key, which
            // each of their operations rewrites. So a reader's ttl must cover all of `at_least`,
            // and `check_ttl` rejects it above `max_ttl`.
            Access::Shared => options.at_least,
            Access::Exclusive if options.at_least > MAX_HOLD_AT_LEAST.max(self.max_ttl) => {
                return Err(TtlProblem::AboveWeek);
            }
            Access::Exclusive => options.at_least.min(self.max_ttl),
        };
        let ttl = options.ttl.max(covered);
        self.check_ttl(ttl)?;
        Ok(ttl)
    }

    /// Returns the validity of a lease whose round took `elapsed`: `ttl − elapsed − drift`. `None`
    /// if nothing is left.
    pub(crate) fn validity(&self, ttl: Duration, elapsed: Duration) -> Option<Duration> {
        ttl.checked_sub(elapsed)?
            .checked_sub(self.drift_allowance(ttl))
            .filter(|left| !left.is_zero())
    }

    /// Returns how long a round for a lease of `ttl` may take. There is no point in waiting longer
    /// than the lease itself.
    pub(crate) fn round_timeout(&self, ttl: Duration) -> Duration {
        self.node_timeout.min(ttl)
    }

    /// Returns the timeout for a node whose latest response took `response_time`. It allows three
    /// times as long, because on a cluster a request may have to wait for one other call.
    pub(crate) fn adaptive_node_timeout(&self, response_time: Duration) -> Duration {
        (3 * response_time).clamp(self.node_timeout, self.longest_node_timeout)
    }

    /// Returns how long a restarted node is kept from voting. `others_max_ttl` is the longest
    /// `max_ttl` that other clients have reported.
    pub(crate) fn restart_guard_period(
        &self,
        guard: RestartGuard,
        others_max_ttl: Duration,
    ) -> Option<Duration> {
        match guard {
            // Wait for the longest lease and its drift, but at least a second, in which other
            // clients reconnect and report their `max_ttl`. Add one more second, because a server
            // counts its uptime in whole seconds and may be that much younger than it says.
            RestartGuard::MaxTtl => {
                let longest = self.max_ttl.max(others_max_ttl).max(SECOND);
                Some(longest + self.drift_allowance(longest) + SECOND)
            }
            RestartGuard::For(period) => Some(period),
            RestartGuard::Off => None,
        }
    }

    /// Returns the clock drift allowed during a lease: `ttl × factor + 2 ms`, as on the Redlock
    /// page (<https://redis.io/docs/latest/develop/clients/patterns/distributed-locks/>).
    fn drift_allowance(&self, ttl: Duration) -> Duration {
        ttl.mul_f64(self.drift_factor) + FIXED_DRIFT_ALLOWANCE
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const NANOSECOND: Duration = Duration::from_nanos(1);

    fn limits(drift_factor: f64) -> Limits {
        let ttl = Duration::from_secs(10);
        let node_timeout = Duration::from_millis(50);
        Limits {
            ttl,
            max_ttl: ttl,
            node_timeout,
            longest_node_timeout: node_timeout,
            drift_factor,
            remember: None,
        }
    }

    #[test]
    fn lease_validity_is_the_ttl_minus_acquisition_time_and_clock_drift() {
        let left = limits(0.01).validity(Duration::from_secs(10), Duration::from_millis(8));
        assert_eq!(left, Some(Duration::from_millis(10_000 - 8 - 100 - 2)));
    }

    #[test]
    fn a_ttl_below_the_clock_drift_allowance_gives_no_validity() {
        assert_eq!(
            limits(0.01).validity(Duration::from_millis(2), Duration::ZERO),
            None
        );
        assert_eq!(
            limits(0.01).validity(Duration::from_micros(1), Duration::ZERO),
            None
        );
    }

    #[test]
    fn a_ttl_must_be_above_the_drift() {
        let limits = limits(0.0);
        assert!(limits.check_ttl(FIXED_DRIFT_ALLOWANCE).is_err());
        assert_eq!(limits.validity(FIXED_DRIFT_ALLOWANCE, Duration::ZERO), None);
        assert_eq!(limits.check_ttl(FIXED_DRIFT_ALLOWANCE + NANOSECOND), Ok(()));
    }

    #[test]
    fn hold_at_least_raises_the_ttl_and_is_limited_to_a_week_or_a_longer_max_ttl() {
        for (max_ttl, longest) in [
            (10 * SECOND, MAX_HOLD_AT_LEAST),
            (2 * MAX_HOLD_AT_LEAST, 2 * MAX_HOLD_AT_LEAST),
        ] {
            let mut limits = limits(0.01);
            limits.max_ttl = max_ttl;
            let mut options = LockOptions::plain(Access::Exclusive, SECOND);
            options.at_least = longest;
            assert_eq!(limits.effective_ttl(&options), Ok(max_ttl));
            options.at_least += NANOSECOND;
            assert_eq!(limits.effective_ttl(&options), Err(TtlProblem::AboveWeek));
        }
    }

    #[test]
    fn nodes_get_a_ttl_that_is_rounded_up() {
        assert_eq!(
            [SECOND, SECOND + NANOSECOND].map(millis_rounded_up),
            [1_000, 1_001]
        );
    }

    #[test]
    fn nodes_keep_a_max_ttl_for_twice_its_length_and_at_least_twenty_seconds() {
        assert_eq!(reported_max_ttl_lifetime(SECOND), 20 * SECOND);
        assert_eq!(reported_max_ttl_lifetime(60 * SECOND), 120 * SECOND);
    }

    #[test]
    fn the_restart_guard_gives_other_clients_a_second_to_report_their_max_ttl() {
        let mut limits = limits(0.0);
        limits.max_ttl = SECOND / 10;
        let guard = limits.restart_guard_period(RestartGuard::MaxTtl, Duration::ZERO);
        assert_eq!(guard, Some(2 * SECOND + FIXED_DRIFT_ALLOWANCE));
    }

    proptest! {
        #[test]
        fn validity_is_below_the_ttl_and_never_underflows(
            ttl in 0..=DEFAULT_REMEMBER_TOKENS.as_nanos(),
            elapsed in 0..=u128::from(u64::MAX),
            factor in 0.0..0.5
        ) {
            let nanos = |n: u128| Duration::from_nanos(u64::try_from(n).unwrap());
            if let Some(left) = limits(factor).validity(nanos(ttl), nanos(elapsed)) {
                prop_assert!(left < nanos(ttl));
                prop_assert!(left + nanos(elapsed) < nanos(ttl));
            }
        }
    }
}
