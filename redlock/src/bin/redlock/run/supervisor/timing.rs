//! When a job gets SIGTERM and SIGKILL.

use std::time::Duration;

use crate::options::{Run, flags_for_ttl};
use crate::output::shown;
use crate::run::watchdog::BEAT;

/// The grace period without `--grace`.
const GRACE: Duration = Duration::from_secs(3);
/// How long it may take to find and kill the processes of a job.
const KILLING: Duration = Duration::from_millis(50);

/// The times of a run. SIGKILL comes `grace` after SIGTERM, or at the end of the validity if that
/// is sooner. Only a sudden loss leaves the whole grace period to a job without a lock.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timing {
    pub(super) ttl: Duration,
    pub(super) grace: Duration,
    /// When the job gets SIGTERM. This is no limit of the lease, which must outlast the job.
    pub(super) max_hold: Option<Duration>,
}

impl Timing {
    pub(crate) fn of(options: &Run) -> Self {
        Self {
            ttl: options.lease_time(),
            grace: options.grace.unwrap_or(GRACE),
            max_hold: options.max_hold,
        }
    }

    /// Returns a warning if the grace period does not fit into a lease that cannot be renewed.
    pub(crate) fn warning(self, max_ttl: Duration) -> Option<String> {
        (self.grace > self.ttl / 2).then(|| {
            format!(
                "--grace: {} is more than half of the --ttl, so the command gets only {} if the \
                 lock cannot be renewed; use {}",
                shown(self.grace),
                shown(self.ttl / 2),
                flags_for_ttl(self.grace.saturating_mul(2), max_ttl),
            )
        })
    }

    /// Returns the validity at which the job gets SIGTERM. Renewals keep it above half of the ttl.
    pub(super) fn lead(self) -> Duration {
        self.grace.saturating_add(self.killing()).min(self.ttl / 2)
    }

    /// Returns how much of `validity` the job may use, so that it is dead at the end.
    pub(super) fn usable(self, validity: Duration) -> Duration {
        validity.saturating_sub(self.killing())
    }

    /// Returns how long processes may outlive a command that a signal has ended, until they get
    /// SIGTERM. Most are ending of the same signal, which `--grace 0` must not cut short.
    pub(super) fn linger(self) -> Duration {
        self.grace.max(GRACE)
    }

    /// Whether a lease with this validity should have been renewed by now.
    pub(super) fn is_renewal_late(self, validity: Duration) -> bool {
        validity < self.ttl * 2 / 3
    }

    /// Returns how often the watchdog is told the deadline.
    pub(super) fn beat(self) -> Duration {
        BEAT.min(self.ttl / 8)
    }

    fn killing(self) -> Duration {
        KILLING.min(self.ttl / 20)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn timing(ttl: u64, grace: u64) -> Timing {
        Timing {
            ttl: Duration::from_secs(ttl),
            grace: Duration::from_secs(grace),
            max_hold: None,
        }
    }

    #[test]
    fn a_job_gets_its_full_grace_period_before_sigkill_if_the_ttl_allows_it() {
        for timing in [timing(10, 3), timing(1, 0)] {
            assert_eq!(timing.usable(timing.lead()), timing.grace);
            assert_eq!(timing.warning(timing.ttl), None);
        }
    }

    #[test]
    fn a_job_gets_sigterm_at_most_half_a_ttl_before_its_lock_expires() {
        for timing in [timing(4, 3), timing(4, u64::MAX)] {
            assert_eq!(timing.lead(), Duration::from_secs(2));
            assert!(timing.warning(timing.ttl).is_some());
        }
    }
}
