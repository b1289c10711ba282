//! Fair turns between processes on nodes that send no release notices.
//!
//! Without notices, a process cannot tell whether others are waiting. So once it has held a lock
//! for 100 ms, it leaves the lock free for two poll intervals, which is long enough for every
//! waiting process to poll.
//!
//! The interval grows with the time that the lock is held. After 100 ms, waiters poll every 8 ms
//! and the pause is 16 ms. After 1.6 s or more, they poll every 100 ms and the pause is 200 ms.

use std::time::Duration;

use crate::clock::Moment;
use crate::key_cache::KeyCache;

/// How long a process may hold a lock through consecutive leases before it must pause.
const MAX_STREAK_WITHOUT_PAUSE: Duration = Duration::from_millis(100);
const MIN_WAITER_POLL_INTERVAL: Duration = Duration::from_millis(8);
const MAX_WAITER_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Returns the maximum interval between a waiting process's attempts, given that it has seen the
/// same holder for `held`.
pub(super) fn max_waiter_poll_interval(held: Duration) -> Duration {
    (held / 16).clamp(MIN_WAITER_POLL_INTERVAL, MAX_WAITER_POLL_INTERVAL)
}

/// This process's latest streak for each lock.
#[derive(Default)]
pub(super) struct FairnessPauses {
    streaks: KeyCache<LeaseStreak>,
}

/// Consecutive leases of this process, with gaps so short that a polling process may have missed
/// them.
#[derive(Clone, Copy)]
struct LeaseStreak {
    start: Moment,
    end: Moment,
}

impl LeaseStreak {
    /// Returns when the pause after this streak ends. The pause is long enough for every waiting
    /// process to notice it.
    fn pause_end(self) -> Moment {
        self.end
            .after(2 * max_waiter_poll_interval(self.end.since(self.start)))
    }
}

impl FairnessPauses {
    /// Records that this process is releasing the lock on `keys`, which it has held since
    /// `claimed_at`.
    pub(super) fn record_release(&self, keys: &[String], claimed_at: Moment, now: Moment) {
        self.streaks.update(keys, |last| {
            let continued = last.filter(|last| claimed_at < last.pause_end());
            Some(LeaseStreak {
                start: continued.map_or(claimed_at, |last| last.start),
                end: now,
            })
        });
    }

    /// Returns how long this process must still leave the lock on `keys` to others.
    pub(super) fn remaining_pause(&self, keys: &[String], now: Moment) -> Option<Duration> {
        let streak = self.streaks.get(keys)?;
        let left = streak.pause_end().since(now);
        (streak.end.since(streak.start) >= MAX_STREAK_WITHOUT_PAUSE && !left.is_zero())
            .then_some(left)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::Clock;

    #[test]
    fn a_process_pauses_for_two_poll_intervals_only_after_holding_a_lock_for_long() {
        let start = Clock::System.now();
        let at = |millis| start.after(Duration::from_millis(millis));
        let (pauses, keys) = (FairnessPauses::default(), ["job".to_owned()]);
        pauses.record_release(&keys, at(0), at(60));
        assert_eq!(pauses.remaining_pause(&keys, at(60)), None);
        pauses.record_release(&keys, at(61), at(120));
        assert_eq!(
            pauses.remaining_pause(&keys, at(120)),
            Some(2 * MIN_WAITER_POLL_INTERVAL)
        );
        assert_eq!(pauses.remaining_pause(&keys, at(136)), None);
        pauses.record_release(&keys, at(136), at(140));
        assert_eq!(pauses.remaining_pause(&keys, at(140)), None, "a new streak");
        pauses.record_release(&keys, at(200), at(60_000));
        assert_eq!(
            pauses.remaining_pause(&keys, at(60_000)),
            Some(2 * MAX_WAITER_POLL_INTERVAL)
        );
    }
}
