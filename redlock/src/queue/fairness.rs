//! Fair turns between processes.
//!
//! The response to a release says how many other processes wait for the lock. The releasing process
//! lets that many releases pass before it asks again. For example, A releases while B and C wait.
//! A ignores the release by B, and asks after the release by C. B and C count in the same way, so
//! after each release exactly one process asks, and no round is lost.
//!
//! The count is only a hint, because a process may stop waiting. A process that yields therefore
//! also polls, either after [`YIELD_PERIOD`] or after the time that it expects a turn to take.

use std::time::Duration;

use crate::clock::Moment;
use crate::key_cache::KeyCache;

/// How long after its release a process lets others go first, if turns are short.
pub(super) const YIELD_PERIOD: Duration = Duration::from_millis(100);
/// The longest time that a process allows for another process's turn. If the other process has
/// stopped waiting, the lock stays unused for this time.
const MAX_OTHER_PROCESS_TURN: Duration = Duration::from_millis(200);
/// A process that asks again later than this after its release may have missed a release notice.
const MAX_ABSENCE_WITHOUT_MISSED_NOTICE: Duration = Duration::from_millis(5);
/// How long a lock counts as contended after another process held it or waited for it.
const CONTENTION_WINDOW: Duration = Duration::from_secs(1);

/// What this process knows about other processes that want the same locks.
#[derive(Default)]
pub(super) struct Fairness {
    others: KeyCache<OtherProcesses>,
}

/// The other processes that want one lock.
#[derive(Clone, Copy, Debug, Default)]
struct OtherProcesses {
    /// When another process last held the lock or waited for it.
    seen_at: Option<Moment>,
    /// How many releases by other processes must pass before this process asks again.
    turns: usize,
    /// How long another process's turn may take: 1.5 times this process's last turn, up to
    /// `MAX_OTHER_PROCESS_TURN`.
    turn_length: Duration,
    /// When this process released the lock. Cleared once it has yielded to the others.
    released_at: Option<Moment>,
}

/// How long a process lets others go first.
pub(super) struct YieldTimes {
    /// What is left of [`YIELD_PERIOD`].
    pub(super) left: Duration,
    /// How long the next turn may take, or `None` if that turn may already have ended without this
    /// process noticing.
    pub(super) turn_length: Option<Duration>,
}

impl Fairness {
    /// Records that another process holds the lock on `keys`.
    pub(super) fn record_other_holder(&self, keys: &[String], now: Moment) {
        self.others.update(keys, |old| {
            Some(OtherProcesses {
                seen_at: Some(now),
                ..old.unwrap_or_default()
            })
        });
    }

    /// Records that this process released a lock after holding it for `held_for`, while `listeners`
    /// other processes were waiting.
    pub(super) fn record_own_release(
        &self,
        keys: &[String],
        listeners: usize,
        held_for: Duration,
        now: Moment,
    ) {
        self.others.update(keys, |old| match listeners {
            0 => old.map(|old| OtherProcesses { turns: 0, ..old }),
            turns => Some(OtherProcesses {
                seen_at: Some(now),
                turns,
                turn_length: (held_for * 3 / 2).min(MAX_OTHER_PROCESS_TURN),
                released_at: Some(now),
            }),
        });
    }

    /// Counts a release by another process.
    pub(super) fn record_other_release(&self, keys: &[String], now: Moment) {
        self.others.update(keys, |old| {
            let old = old.unwrap_or_default();
            Some(OtherProcesses {
                seen_at: Some(now),
                turns: old.turns.saturating_sub(1),
                ..old
            })
        });
    }

    /// Returns how long the next turn may take, if it belongs to another process.
    pub(super) fn other_turn_length(&self, keys: &[String]) -> Option<Duration> {
        let others = self.others.get(keys)?;
        (others.turns > 0).then_some(others.turn_length)
    }

    /// Returns how long to let other processes go first. After each release, only one call can
    /// return `Some`.
    pub(super) fn take_pending_yield_times(
        &self,
        keys: &[String],
        now: Moment,
    ) -> Option<YieldTimes> {
        let others = self.others.get(keys).filter(|others| others.turns > 0)?;
        let absence = now.since(others.released_at?);
        let left = YIELD_PERIOD
            .checked_sub(absence)
            .filter(|left| !left.is_zero())?;
        self.others.update(keys, |old| {
            Some(OtherProcesses {
                released_at: None,
                ..old?
            })
        });
        Some(YieldTimes {
            left,
            turn_length: (absence < MAX_ABSENCE_WITHOUT_MISSED_NOTICE)
                .then_some(others.turn_length),
        })
    }

    /// Whether another process has recently wanted the lock on `keys`.
    pub(super) fn is_contended(&self, keys: &[String], now: Moment) -> bool {
        let seen_at = self.others.get(keys).and_then(|others| others.seen_at);
        seen_at.is_some_and(|at| now.since(at) < CONTENTION_WINDOW)
    }

    /// Whether other processes might be waiting for the lock on `keys`, which this process has held
    /// for `held_for`.
    pub(super) fn may_be_wanted_by_others(
        &self,
        keys: &[String],
        held_for: Duration,
        now: Moment,
    ) -> bool {
        held_for >= CONTENTION_WINDOW || self.is_contended(keys, now)
    }

    pub(super) fn record_win(&self, keys: &[String]) {
        self.others.update(keys, |old| {
            old.map(|old| OtherProcesses { turns: 0, ..old })
        });
    }
}
