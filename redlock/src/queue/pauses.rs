//! Fair turns for waiters that are in no list: those on nodes that send no release notices or
//! cannot store lists, and older clients.
//!
//! A process cannot line up behind such waiters. So once it has held a lock for a while, it leaves
//! the lock free for two poll intervals, which is long enough for every waiting process to poll.
//!
//! The interval grows with the time that the lock is held. After 100 ms, waiters poll every 8 ms
//! and the pause is 16 ms. After 1.6 s or more, they poll every 100 ms and the pause is 200 ms.

use std::time::Duration;

use crate::clock::Moment;
use crate::key_cache::KeyCache;

/// How long a process may hold a lock through consecutive leases before it must pause, if waiters
/// can only poll.
pub(super) const MAX_STREAK_WITHOUT_NOTICES: Duration = Duration::from_millis(100);
/// The same if the nodes report subscribers that are in no list. Those can win the lock after any
/// release. The limit outlasts the subscription of a process that has stopped using the lock.
pub(super) const MAX_STREAK_WITH_NOTICES: Duration = Duration::from_millis(2500);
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
    needs_pause: bool,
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
    /// `claimed_at`. It has to pause if that makes a streak of `max_streak`.
    pub(super) fn record_release(
        &self,
        keys: &[String],
        claimed_at: Moment,
        max_streak: Duration,
        now: Moment,
    ) {
        self.streaks.update(keys, |last| {
            let continued = last.filter(|last| claimed_at < last.pause_end());
            let start = continued.map_or(claimed_at, |last| last.start);
            Some(LeaseStreak {
                start,
                end: now,
                needs_pause: now.since(start) >= max_streak,
            })
        });
    }

    /// Records that another process has had a turn with the lock on `keys`.
    pub(super) fn end_streak(&self, keys: &[String], now: Moment) {
        let empty = LeaseStreak {
            start: now,
            end: now,
            needs_pause: false,
        };
        self.streaks.update(keys, |last| last.and(Some(empty)));
    }

    /// Returns how long this process must still leave the lock on `keys` to others.
    pub(super) fn remaining_pause(&self, keys: &[String], now: Moment) -> Option<Duration> {
        let streak = self.streaks.get(keys)?;
        let left = streak.pause_end().since(now);
        (streak.needs_pause && !left.is_zero()).then_some(left)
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
        let hold =
            |from, to| pauses.record_release(&keys, at(from), MAX_STREAK_WITHOUT_NOTICES, at(to));
        hold(0, 60);
        assert_eq!(pauses.remaining_pause(&keys, at(60)), None);
        hold(61, 120);
        assert_eq!(
            pauses.remaining_pause(&keys, at(120)),
            Some(2 * MIN_WAITER_POLL_INTERVAL)
        );
        assert_eq!(pauses.remaining_pause(&keys, at(136)), None);
        hold(136, 140);
        assert_eq!(pauses.remaining_pause(&keys, at(140)), None, "a new streak");
        hold(200, 60_000);
        assert_eq!(
            pauses.remaining_pause(&keys, at(60_000)),
            Some(2 * MAX_WAITER_POLL_INTERVAL)
        );
    }
}
