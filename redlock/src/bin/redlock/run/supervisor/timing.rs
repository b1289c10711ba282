//! When a job gets SIGTERM and SIGKILL.

use std::time::Duration;

use crate::options::{Run, suggest_ttl_flags};
use crate::output::format_seconds;
use crate::run::watchdog::HEARTBEAT_INTERVAL;

/// The default of `--grace`.
const DEFAULT_GRACE_PERIOD: Duration = Duration::from_secs(3);
/// The time reserved for finding and killing a job's processes.
const TIME_RESERVED_FOR_KILL: Duration = Duration::from_millis(50);

/// The time limits of a job. SIGKILL follows `grace` after SIGTERM, or when the last confirmed
/// lease ends if that is sooner, however the lock was lost.
#[derive(Clone, Copy, Debug)]
pub(crate) struct JobTiming {
    pub(super) ttl: Duration,
    pub(super) grace: Duration,
    /// How long the job may run before it gets SIGTERM. This does not limit the lease, which must
    /// outlast the job.
    pub(super) max_hold: Option<Duration>,
}

impl JobTiming {
    pub(crate) fn of(options: &Run) -> Self {
        Self {
            ttl: options.effective_ttl(),
            grace: options.grace.unwrap_or(DEFAULT_GRACE_PERIOD),
            max_hold: options.max_hold,
        }
    }

    /// Returns a warning if the grace period does not fit into a lease that cannot be renewed.
    pub(crate) fn grace_too_long_warning(self, max_ttl: Duration) -> Option<String> {
        (self.grace > self.ttl / 2).then(|| {
            format!(
                "--grace: {} is more than half of the --ttl, so the command gets only {} if the \
                 lock cannot be renewed; use {}",
                format_seconds(self.grace),
                format_seconds(self.ttl / 2),
                suggest_ttl_flags(self.grace.saturating_mul(2), max_ttl),
            )
        })
    }

    /// Returns the remaining validity at which the job gets SIGTERM. As long as renewals succeed,
    /// the validity stays above half the ttl.
    pub(super) fn validity_left_at_sigterm(self) -> Duration {
        self.grace
            .saturating_add(self.time_reserved_for_kill())
            .min(self.ttl / 2)
    }

    /// Returns how much of `validity` the job may use, leaving enough time to kill it before the
    /// lease expires.
    pub(super) fn usable_validity(self, validity: Duration) -> Duration {
        validity.saturating_sub(self.time_reserved_for_kill())
    }

    /// Returns how long the remaining processes may run after a signal has killed the command,
    /// before they get SIGTERM. Most of them are already exiting because of the same signal, and
    /// `--grace 0` must not cut that short.
    pub(super) fn leftover_sigterm_delay_after_signal(self) -> Duration {
        self.grace.max(DEFAULT_GRACE_PERIOD)
    }

    /// Whether a lease with this validity should have been renewed by now.
    pub(super) fn is_renewal_late(self, validity: Duration) -> bool {
        validity < self.ttl * 2 / 3
    }

    /// Returns how often the watchdog is told the deadline.
    pub(super) fn heartbeat_interval(self) -> Duration {
        HEARTBEAT_INTERVAL.min(self.ttl / 8)
    }

    fn time_reserved_for_kill(self) -> Duration {
        TIME_RESERVED_FOR_KILL.min(self.ttl / 20)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn timing(ttl: u64, grace: u64) -> JobTiming {
        JobTiming {
            ttl: Duration::from_secs(ttl),
            grace: Duration::from_secs(grace),
            max_hold: None,
        }
    }

    #[test]
    fn a_job_gets_its_full_grace_period_before_sigkill_if_the_ttl_allows_it() {
        for timing in [timing(10, 3), timing(1, 0)] {
            assert_eq!(
                timing.usable_validity(timing.validity_left_at_sigterm()),
                timing.grace
            );
            assert_eq!(timing.grace_too_long_warning(timing.ttl), None);
        }
    }

    #[test]
    fn a_job_gets_sigterm_at_most_half_a_ttl_before_its_lock_expires() {
        for timing in [timing(4, 3), timing(4, u64::MAX)] {
            assert_eq!(timing.validity_left_at_sigterm(), Duration::from_secs(2));
            assert!(timing.grace_too_long_warning(timing.ttl).is_some());
        }
    }
}
