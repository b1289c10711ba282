//! Measures how long a client has waited for a majority of the Sentinels, or for a server of its
//! cluster, while the client itself was running.

use std::time::Duration;

use crate::clock::Moment;

/// How often a client checks the time while it waits.
pub(super) const TIME_CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// If two checks are further apart than this, the client must have been paused.
pub(super) const CLIENT_PAUSE_THRESHOLD: Duration = Duration::from_millis(400);
/// How long a client waits before it carries on without the servers.
const SILENT_SERVERS_GRACE_PERIOD: Duration = Duration::from_secs(1);

/// A grace period in progress. It restarts after the client has been paused, because the servers
/// had no chance to respond during the pause.
#[derive(Clone, Copy, Debug)]
pub(super) struct GracePeriod {
    since: Moment,
    checked_at: Moment,
}

impl GracePeriod {
    pub(super) fn new(now: Moment) -> Self {
        Self {
            since: now,
            checked_at: now,
        }
    }

    /// Moves the start of the grace period to `moment`, unless it already starts later.
    pub(super) fn postpone_start_to(&mut self, moment: Moment) {
        self.since = self.since.max(moment);
    }

    /// Whether the grace period is over. This must be called at least once every
    /// [`TIME_CHECK_INTERVAL`].
    pub(super) fn is_over(&mut self, now: Moment) -> bool {
        if now.since(self.checked_at) > CLIENT_PAUSE_THRESHOLD {
            self.postpone_start_to(now);
        }
        self.checked_at = now;
        now.since(self.since) >= SILENT_SERVERS_GRACE_PERIOD
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::Clock;

    #[test]
    fn the_wait_for_a_sentinel_majority_restarts_after_a_process_pause() {
        let start = Clock::System.now();
        let mut grace_period = GracePeriod::new(start);
        let mut first_over = |mut ticks: std::ops::Range<u32>| {
            ticks.find(|tick| grace_period.is_over(start.after(*tick * TIME_CHECK_INTERVAL)))
        };
        assert_eq!(first_over(0..9), None);
        assert_eq!(first_over(50..99), Some(60), "paused before the end");
        assert_eq!(first_over(70..99), Some(80), "paused after the end");
    }

    #[test]
    fn only_a_gap_of_over_400_ms_is_a_pause_and_nothing_shortens_the_wait() {
        let start = Clock::System.now();
        let at = |millis| start.after(Duration::from_millis(millis));
        for (checks, is_over) in [
            ([500, 900, 1_100], true),
            ([501, 900, 1_100], false),
            ([500, 900, 1_099], false),
        ] {
            let mut grace_period = GracePeriod::new(at(100));
            grace_period.postpone_start_to(at(0));
            let outcomes = checks.map(|now| grace_period.is_over(at(now)));
            assert_eq!(outcomes, [false, false, is_over], "{checks:?}");
        }
    }
}
