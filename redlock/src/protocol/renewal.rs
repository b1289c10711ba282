//! When a lease is renewed. The guide has the outage that these times let a holder survive.

use std::time::Duration;

use crate::rng::Rng;

const MIN_RETRY_DELAY: Duration = Duration::from_millis(10);
const MAX_RETRY_DELAY: Duration = Duration::from_millis(250);

/// How often a lease is renewed while its renewals succeed.
#[derive(Clone, Copy)]
pub(crate) enum RenewalPace {
    /// After at most a third of the ttl.
    Usual,
    /// After at most a sixteenth of the ttl, for a holder that must stop long before the end.
    Fast,
}

impl RenewalPace {
    /// Returns the time from one renewal to the next. It is random, so that leases which were
    /// acquired together are not renewed together.
    pub(crate) fn interval(self, ttl: Duration, rng: &Rng) -> Duration {
        let longest = match self {
            Self::Usual => ttl / 3,
            Self::Fast => ttl / 16,
        };
        rng.between(longest * 3 / 4, longest)
    }
}

/// Returns the time from a renewal to its retry, unless it has succeeded by then.
pub(crate) fn retry_pause(ttl: Duration) -> Duration {
    (ttl / 16).clamp(MIN_RETRY_DELAY, MAX_RETRY_DELAY)
}
