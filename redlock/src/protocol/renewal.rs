//! Decides when to renew a lease. The guide explains how long an outage a holder can survive with
//! these timings.

use std::time::Duration;

use crate::rng::Rng;

const MIN_RETRY_DELAY: Duration = Duration::from_millis(10);
const MAX_RETRY_DELAY: Duration = Duration::from_millis(250);

/// How often a lease is renewed while its renewals succeed.
#[derive(Clone, Copy)]
pub(crate) enum RenewalPace {
    /// At least three times per ttl.
    Usual,
    /// At least sixteen times per ttl, for a holder that has to stop well before its lease ends.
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
        rng.duration_between(longest * 3 / 4, longest)
    }
}

/// Returns how long to wait before retrying a renewal that has not succeeded yet.
pub(crate) fn renewal_retry_delay(ttl: Duration) -> Duration {
    (ttl / 16).clamp(MIN_RETRY_DELAY, MAX_RETRY_DELAY)
}
