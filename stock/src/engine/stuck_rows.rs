//! The rows that other transactions keep locked, and when to try them again.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rand::seq::IndexedRandom as _;
use tokio::task::JoinSet;

use crate::domain::operation::StockKey;
use crate::error_chain::chain;
use crate::store::{RowLockWait, Store};

/// The pause between two attempts to lock stuck rows.
const RETRY_DELAY: Duration = Duration::from_millis(10);

/// Rows with the versions that they had when they were found locked.
pub(super) type RowVersions = HashMap<StockKey, u64>;

/// Rows that stay locked, probably by a frozen process.
#[derive(Debug, Default)]
pub(super) struct StuckRows {
    versions: RowVersions,
    retry_at: Option<Instant>,
}

impl StuckRows {
    pub(super) fn contains(&self, key: StockKey) -> bool {
        self.versions.contains_key(&key)
    }

    /// Marks rows as stuck, after a transaction has timed out waiting for them.
    pub(super) fn add(&mut self, rows: RowVersions) {
        self.versions.extend(rows);
    }

    /// Marks a row as no longer stuck, because a [`RowWaiter`] was able to lock it.
    pub(super) fn remove(&mut self, key: StockKey) {
        self.versions.remove(&key);
    }

    /// Returns whether a retry of the stuck rows is due. If so, schedules the next retry.
    pub(super) fn start_retry_if_due(&mut self, now: Instant) -> bool {
        let is_due = !self.versions.is_empty() && self.retry_at.is_none_or(|at| at <= now);
        if is_due {
            self.retry_at = Some(now + RETRY_DELAY);
        }
        is_due
    }

    /// Notes the result of a retry, and returns the rows that are still stuck. A locked row whose
    /// version has changed is only busy, because other transactions still commit to it.
    pub(super) fn finish_retry(
        &mut self,
        tried: &HashSet<StockKey>,
        locked: &RowVersions,
        now: Instant,
    ) -> Vec<StockKey> {
        // Count the delay from the end of this retry. Otherwise slow retries would run back to
        // back, and starve the jobs for other rows.
        self.retry_at = Some(now + RETRY_DELAY);
        self.versions
            .retain(|key, version| !tried.contains(key) || locked.get(key) == Some(version));
        let keys = locked.keys().copied();
        keys.filter(|key| self.contains(*key)).collect()
    }
}

/// Tells a busy row from a stuck row by waiting for its lock in the database, one row at a time. If
/// the lock is granted, no frozen process holds it.
///
/// Versions alone cannot always tell. For example, the buyers of a sold-out item keep its row
/// locked in turn, but all are rejected, so the version stays the same.
pub(super) struct RowWaiter {
    store: Arc<Store>,
    /// The task that waits for a row. It returns the row's key if the database has granted the
    /// lock.
    pub(super) task: JoinSet<Option<StockKey>>,
}

impl RowWaiter {
    pub(super) fn new(store: Arc<Store>) -> Self {
        let task = JoinSet::new();
        Self { store, task }
    }

    /// Spawns a task that waits for the lock of a random row of `stuck`. Does nothing if such a
    /// task exists already. Also does nothing if the store has only one write connection, because
    /// the wait would block all other writes.
    pub(super) fn spawn_wait_for_random_row(&mut self, stuck: &[StockKey]) {
        let may_wait = self.task.is_empty() && self.store.has_several_write_connections();
        if may_wait && let Some(&key) = stuck.choose(&mut rand::rng()) {
            let store = self.store.clone();
            self.task.spawn(async move {
                match store.wait_for_row(key, RowLockWait::Medium).await {
                    Ok(is_free) => is_free.then_some(key),
                    Err(error) => {
                        tracing::debug!(error = %chain(&error), %key, "cannot wait for a locked row");
                        None
                    }
                }
            });
        }
    }

    /// Returns the row that the task was able to lock, if the task has finished since the last
    /// call.
    pub(super) fn take_freed_row(&mut self) -> Option<StockKey> {
        self.task.try_join_next()?.ok()?
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(variant: u64) -> StockKey {
        StockKey::new(variant, 0).unwrap()
    }

    #[test]
    fn a_row_stays_marked_stuck_until_it_is_unlocked_or_its_version_changes() {
        let mut rows = StuckRows::default();
        let [free, busy, stopped, untried] = [1, 2, 3, 4].map(key);
        rows.add([free, busy, stopped, untried].map(|key| (key, 7)).into());
        let locked = [(busy, 8), (stopped, 7)].into();
        let still = rows.finish_retry(&[free, busy, stopped].into(), &locked, Instant::now());
        assert_eq!(still, [stopped]);
        let are_stuck = [free, busy, stopped, untried].map(|key| rows.contains(key));
        assert_eq!(are_stuck, [false, false, true, true]);
    }

    #[test]
    fn the_retry_delay_for_stuck_rows_counts_from_the_end_of_the_last_retry() {
        let mut rows = StuckRows::default();
        let start = Instant::now();
        assert!(!rows.start_retry_if_due(start));
        rows.add([(key(1), 0)].into());
        assert!(rows.start_retry_if_due(start));
        assert!(!rows.start_retry_if_due(start + RETRY_DELAY / 2));
        rows.finish_retry(
            &HashSet::new(),
            &RowVersions::new(),
            start + 3 * RETRY_DELAY,
        );
        assert!(!rows.start_retry_if_due(start + 3 * RETRY_DELAY + RETRY_DELAY / 2));
        assert!(rows.start_retry_if_due(start + 4 * RETRY_DELAY));
    }
}
