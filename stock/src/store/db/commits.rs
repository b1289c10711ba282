//! Tracks what this process's transactions reveal about the database: whether commits finish,
//! whether it has free space, and when it may have lost commits.

use std::sync::Arc;
use std::time::Duration;

use redlock::internals::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

/// How long a successful commit counts as evidence that commits are finishing.
const HEALTHY_STATUS_TTL: Duration = Duration::from_mins(1);

/// How long a failed write counts as evidence that the disk is full. This is longer than the
/// alert's delay, so that a single failed order raises the alert.
const DISK_FULL_STATUS_TTL: Duration = Duration::from_mins(2);

/// Tracks the commits of one store. Clones share the same state.
#[derive(Debug, Clone, Default)]
pub(in crate::store) struct CommitTracker(Arc<SharedTracker>);

#[derive(Debug, Default)]
struct SharedTracker {
    state: Mutex<TrackerState>,
    slow: Notify,
}

#[derive(Debug, Default)]
struct TrackerState {
    health: CommitHealth,
    /// Whether a trial has shown that the database accepts writes, and it has rejected none since.
    is_known_writable: bool,
}

/// Whether commits finish.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum CommitHealth {
    /// Nothing has been committed yet, or a transaction is slow.
    #[default]
    Unknown,
    /// A commit has finished at this time.
    Finished(Instant),
    /// The latest trial commit did not finish.
    Hanging,
    /// A write ran out of space at this time. A small write such as a trial commit may still fit,
    /// so only a commit with a log entry clears this state immediately.
    Full(Instant),
}

impl CommitTracker {
    /// Records a successful commit that wrote a log entry.
    pub(super) fn note_commit(&self) {
        self.0.state.lock().health = CommitHealth::Finished(Instant::now());
    }

    /// Records that a transaction has been waiting a long time for a response. It may be waiting
    /// for its own commit, or be stuck behind one that hangs.
    pub(super) fn note_slow_transaction(&self) {
        let mut state = self.0.state.lock();
        if let CommitHealth::Finished(_) = state.health {
            state.health = CommitHealth::Unknown;
        }
        self.0.slow.notify_one();
    }

    /// Notes that a write has failed for lack of space.
    pub(in crate::store) fn note_disk_full(&self) {
        self.0.state.lock().health = CommitHealth::Full(Instant::now());
    }

    /// Notes that the database has rejected a write because it is read-only.
    pub(super) fn note_read_only(&self) {
        self.0.state.lock().is_known_writable = false;
    }

    /// Whether a trial commit is needed to find out if commits are finishing.
    pub(in crate::store) fn needs_trial_commit(&self) -> bool {
        match self.0.state.lock().health {
            CommitHealth::Finished(at) => at.elapsed() >= HEALTHY_STATUS_TTL,
            CommitHealth::Full(at) => at.elapsed() >= DISK_FULL_STATUS_TTL,
            CommitHealth::Unknown | CommitHealth::Hanging => true,
        }
    }

    pub(in crate::store) fn note_finished_trial(&self) {
        let mut state = self.0.state.lock();
        // A real write may have run out of space during the trial.
        if !matches!(state.health, CommitHealth::Full(at) if at.elapsed() < DISK_FULL_STATUS_TTL) {
            state.health = CommitHealth::Finished(Instant::now());
        }
    }

    pub(in crate::store) fn note_hanging_trial(&self) {
        self.0.state.lock().health = CommitHealth::Hanging;
    }

    /// Whether the latest trial did not finish, and no commit has finished since.
    pub(in crate::store) fn are_hanging(&self) -> bool {
        self.0.state.lock().health == CommitHealth::Hanging
    }

    /// Notes that another instance has committed a change for this one.
    pub(in crate::store) fn note_that_disk_has_space(&self) {
        let mut state = self.0.state.lock();
        if let CommitHealth::Full(_) = state.health {
            state.health = CommitHealth::Finished(Instant::now());
        }
    }

    /// Whether a write has run out of space, and none has succeeded since.
    pub(in crate::store) fn is_disk_full(&self) -> bool {
        matches!(self.0.state.lock().health, CommitHealth::Full(_))
    }

    pub(in crate::store) fn note_writable(&self) {
        self.0.state.lock().is_known_writable = true;
    }

    pub(in crate::store) fn is_known_writable(&self) -> bool {
        self.0.state.lock().is_known_writable
    }

    /// Resolves when a transaction has been slow since the previous call.
    pub(in crate::store) async fn wait_for_slow_transaction(&self) {
        self.0.slow.notified().await;
    }
}

/// Notifies subscribers when the database may have lost commits, so that caches are cleared. All
/// clones notify the same subscribers.
#[derive(Debug, Clone, Default)]
pub(in crate::store) struct DataLossSignal {
    sender: watch::Sender<()>,
    /// The server of the latest connection.
    server: Arc<Mutex<Option<String>>>,
}

impl DataLossSignal {
    pub(in crate::store) fn report(&self) {
        self.sender.send_replace(());
    }

    pub(in crate::store) fn subscribe(&self) -> watch::Receiver<()> {
        self.sender.subscribe()
    }

    /// Records which server a new connection reached, and reports possible data loss if the server
    /// has changed. The new server may lack the latest commits, and a cache knows about commits
    /// before the change feed does.
    pub(super) fn report_if_server_changed(&self, name: String) {
        let mut server = self.server.lock();
        if server.as_ref().is_some_and(|previous| *previous != name) {
            self.report();
        }
        *server = Some(name);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use tokio::time::advance;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn a_trial_commit_is_due_a_minute_after_the_latest_trial_or_real_commit() {
        let commits = CommitTracker::default();
        assert!(commits.needs_trial_commit());
        commits.note_finished_trial();
        advance(59 * SECOND).await;
        assert!(!commits.needs_trial_commit());
        commits.note_commit();
        advance(59 * SECOND).await;
        assert!(!commits.needs_trial_commit());
        advance(SECOND).await;
        assert!(commits.needs_trial_commit());
    }

    #[tokio::test(start_paused = true)]
    async fn after_a_slow_transaction_trial_commits_are_due_until_a_commit_finishes() {
        let commits = CommitTracker::default();
        commits.note_commit();
        assert!(commits.wait_for_slow_transaction().now_or_never().is_none());
        commits.note_slow_transaction();
        assert!(commits.wait_for_slow_transaction().now_or_never().is_some());
        assert!(commits.needs_trial_commit() && !commits.are_hanging());
        commits.note_hanging_trial();
        commits.note_slow_transaction();
        assert!(commits.needs_trial_commit() && commits.are_hanging());
        commits.note_commit();
        assert!(!commits.needs_trial_commit() && !commits.are_hanging());
    }

    #[tokio::test(start_paused = true)]
    async fn a_full_disk_counts_until_a_real_commit_or_a_trial_two_minutes_later() {
        let commits = CommitTracker::default();
        commits.note_disk_full();
        commits.note_slow_transaction();
        commits.note_finished_trial();
        advance(119 * SECOND).await;
        assert!(commits.is_disk_full() && !commits.needs_trial_commit());
        advance(SECOND).await;
        assert!(commits.is_disk_full() && commits.needs_trial_commit());
        commits.note_finished_trial();
        assert!(!commits.is_disk_full());
        commits.note_disk_full();
        commits.note_commit();
        assert!(!commits.is_disk_full());
    }
}
