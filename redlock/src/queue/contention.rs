//! What this process knows about other processes that want the same locks.

use std::time::Duration;

use crate::clock::Moment;
use crate::key_cache::KeyCache;
use crate::protocol::waiters::{Place, WaiterKind};
use crate::round::OtherWaiters;

/// How long a lock counts as contended after another process held it or waited for it.
pub(super) const CONTENTION_WINDOW: Duration = Duration::from_secs(1);

/// The latest news of other processes, for each lock.
#[derive(Default)]
pub(super) struct Contention {
    rivals: KeyCache<Rivals>,
}

/// The other processes that want one lock.
#[derive(Clone, Copy)]
struct Rivals {
    /// When another process last held the lock or waited for it.
    seen_at: Moment,
    /// The latest stamp among those that waited at this process's last release, or zero.
    last_stamp: u64,
    /// Whether each process that waited then was listed as a loop.
    are_all_loops: bool,
}

impl Contention {
    /// Records that another process holds the lock on `keys`, or has reserved it.
    pub(super) fn record_other_holder(&self, keys: &[String], now: Moment) {
        self.rivals.update(keys, |old| {
            let recent = old.filter(|old| old.is_recent(now));
            Some(Rivals {
                seen_at: now,
                last_stamp: recent.map_or(0, |old| old.last_stamp),
                are_all_loops: recent.is_some_and(|old| old.are_all_loops),
            })
        });
    }

    /// Records the `others` that a release of this process has found.
    pub(super) fn record_own_release(&self, keys: &[String], others: &OtherWaiters, now: Moment) {
        let is_loop = |place: &&Place| place.kind == WaiterKind::Loop;
        let loops = others.listed.iter().filter(is_loop).count();
        let count = others.listeners.max(others.listed.len());
        self.rivals.update(keys, |old| {
            Some(Rivals {
                seen_at: if count > 0 { now } else { old?.seen_at },
                last_stamp: others.listed.last().map_or(0, |place| place.rank.stamp()),
                are_all_loops: count > 0 && loops == count,
            })
        });
    }

    /// Whether another process has recently wanted the lock on `keys`.
    pub(super) fn is_contended(&self, keys: &[String], now: Moment) -> bool {
        self.recent_rivals(keys, now).is_some()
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

    /// Whether other processes wait for the lock on `keys`, and all of them are loops.
    pub(super) fn has_only_loops_as_rivals(&self, keys: &[String], now: Moment) -> bool {
        self.recent_rivals(keys, now)
            .is_some_and(|rivals| rivals.are_all_loops)
    }

    /// Whether this process's last release of `keys` found other processes in the list.
    pub(super) fn has_listed_rivals(&self, keys: &[String], now: Moment) -> bool {
        self.recent_rivals(keys, now)
            .is_some_and(|rivals| rivals.last_stamp > 0)
    }

    /// Returns the smallest stamp that lines up behind all who waited at this process's last
    /// release. By its time of day alone, a process would keep overtaking one with a fast clock.
    pub(super) fn min_stamp(&self, keys: &[String], now: Moment) -> u64 {
        self.recent_rivals(keys, now)
            .map_or(0, |rivals| rivals.last_stamp + 1)
    }

    fn recent_rivals(&self, keys: &[String], now: Moment) -> Option<Rivals> {
        self.rivals.get(keys).filter(|rivals| rivals.is_recent(now))
    }
}

impl Rivals {
    fn is_recent(self, now: Moment) -> bool {
        now.since(self.seen_at) < CONTENTION_WINDOW
    }
}
