//! Fair turns between processes. A process that releases a lock learns how many other processes wait, and skips that
//! many releases before it asks again. All processes do so: at each release it is the turn of one of them.

use std::time::Duration;

use crate::clock::Moment;
use crate::key_cache::KeyCache;

/// Longest time that a process lets others go first. Then it asks again, even without release notices.
pub(super) const YIELD: Duration = Duration::from_millis(100);
/// How long a lock counts as contended after another process held it or waited for it.
pub(super) const MEMORY: Duration = Duration::from_secs(1);

/// What this process knows about other processes that want the same locks.
#[derive(Default)]
pub(super) struct Fairness {
    others: KeyCache<Others>,
}

/// The other processes that want one lock.
#[derive(Clone, Copy, Debug)]
struct Others {
    /// When they were seen last. `None` if they have not been seen.
    met: Option<Moment>,
    /// How many of their releases to skip before this process asks again.
    turns: usize,
    /// When this process asks again at the latest.
    until: Moment,
}

impl Fairness {
    /// Notes that another process holds the lock on `keys`.
    pub(super) fn met(&self, keys: &[String], now: Moment) {
        let seen = Others {
            met: Some(now),
            turns: 0,
            until: now,
        };
        self.others.update(keys, |old| {
            Some(Others {
                met: Some(now),
                ..old.unwrap_or(seen)
            })
        });
    }

    /// Notes a release by this process, for which `listeners` other processes waited.
    pub(super) fn released(&self, keys: &[String], listeners: usize, now: Moment) {
        self.others.update(keys, |old| match listeners {
            0 => old.map(|old| Others { turns: 0, ..old }),
            turns => Some(Others {
                met: Some(now),
                turns,
                until: now.after(YIELD),
            }),
        });
    }

    /// Notes a release by another process, or one that may have been missed. True if it is this process's turn.
    pub(super) fn notified(&self, keys: &[String], is_release: bool, now: Moment) -> bool {
        let mut is_next = true;
        self.others.update(keys, |old| {
            let mut others = old.unwrap_or(Others {
                met: None,
                turns: 0,
                until: now,
            });
            if is_release {
                others = Others {
                    met: Some(now),
                    turns: others.turns.saturating_sub(1),
                    ..others
                };
            }
            is_next = others.turns == 0;
            Some(others)
        });
        is_next
    }

    /// Returns how long to let other processes go first, if at all. The second call for the same turn returns `None`.
    pub(super) fn take_yield(&self, keys: &[String], now: Moment) -> Option<Duration> {
        let others = self
            .others
            .get(keys)
            .filter(|others| others.turns > 0 && others.until > now)?;
        self.others.update(keys, |_| {
            Some(Others {
                until: now,
                ..others
            })
        });
        Some(others.until.since(now))
    }

    /// Whether another process has recently wanted the lock on `keys`.
    pub(super) fn is_contended(&self, keys: &[String], now: Moment) -> bool {
        let met = self.others.get(keys).and_then(|others| others.met);
        met.is_some_and(|met| now.since(met) < MEMORY)
    }

    pub(super) fn won(&self, keys: &[String]) {
        self.others
            .update(keys, |old| old.map(|old| Others { turns: 0, ..old }));
    }
}
