//! The deadlines of requests that have met locked rows, and the result of a wait for a stuck row.

use redlock::SimNode;
use tempfile::TempDir;
use tokio::sync::oneshot;

use super::*;
use crate::domain::operation::{Operation, Quantity, StockKey};
use crate::domain::request::{Change, Request};
use crate::engine::{Job, JobResult};
use crate::metrics::RepositoryMetrics;
use crate::store;

const MINUTE: Duration = Duration::from_mins(1);

/// Returns a loop that does not run, and the folder of its database.
async fn commit_loop() -> (CommitLoop, TempDir) {
    let folder = TempDir::new().unwrap();
    let url = format!("sqlite:{}", folder.path().join("stock.db").display());
    let store = store::open(&url.parse().unwrap()).await.unwrap();
    let redlock = Redlock::builder()
        .node(SimNode::new("node"))
        .build()
        .unwrap();
    let runner = Arc::new(TransactionRunner::new(
        store,
        RepositoryMetrics::new("test"),
    ));
    let (_, arrivals) = mpsc::unbounded_channel();
    (CommitLoop::new(runner, Some(redlock), arrivals), folder)
}

fn key(variant: u64) -> StockKey {
    StockKey::new(variant, 0).unwrap()
}

/// Returns a request for records 1 and 2, and the receiver of its response.
fn basket(wait: Duration) -> (QueuedJob, oneshot::Receiver<JobResult>) {
    let changes =
        [1, 2].map(|variant| Change::new(key(variant), Operation::Lock, Quantity::new(1).unwrap()));
    QueuedJob::new(Job::new(Request::batch(changes.into())), wait)
}

fn selection(jobs: Vec<QueuedJob>, lock_wait: RowLockWait) -> SelectedJobs {
    SelectedJobs {
        jobs,
        leases: Leases::new(),
        lock_wait,
    }
}

#[tokio::test]
async fn a_request_past_its_deadline_is_rejected_at_once_if_its_rows_are_locked() {
    let (mut commit_loop, _folder) = commit_loop().await;
    let (late, mut response) = basket(Duration::ZERO);
    let outcome = JobOutcome::RowsLocked(vec![(key(1), 0)]);
    commit_loop.finish_transaction(selection(vec![late], RowLockWait::Short), vec![outcome]);
    assert_eq!(
        response
            .try_recv()
            .unwrap()
            .unwrap_err()
            .into_repository_error()
            .code(),
        "store_conflict"
    );
    assert!(commit_loop.waiting.is_empty());
}

#[tokio::test]
async fn a_retry_waits_longer_for_row_locks_only_if_its_batch_has_no_overdue_request() {
    for (wait, expected) in [
        (MINUTE, RowLockWait::Medium),
        (Duration::ZERO, RowLockWait::Short),
    ] {
        let (mut commit_loop, _folder) = commit_loop().await;
        let ((mut retry, _first_response), (other, _second_response)) =
            (basket(MINUTE), basket(wait));
        retry.met_locked_rows = true;
        commit_loop.waiting.extend([retry, other]);
        let selection = commit_loop.select_jobs(Instant::now());
        assert_eq!((selection.jobs.len(), selection.lock_wait), (2, expected));
    }
}

#[tokio::test]
async fn a_row_is_no_longer_marked_stuck_once_a_wait_for_its_lock_succeeds() {
    for lock_wait in [RowLockWait::None, RowLockWait::Short, RowLockWait::Medium] {
        let (mut commit_loop, _folder) = commit_loop().await;
        commit_loop.stuck_rows.add([(key(1), 0)].into());
        let waiter = commit_loop.row_waiter.task.spawn(async { Some(key(1)) });
        while !waiter.is_finished() {
            tokio::task::yield_now().await;
        }
        commit_loop.finish_transaction(selection(Vec::new(), lock_wait), Vec::new());
        assert!(!commit_loop.stuck_rows.contains(key(1)), "{lock_wait:?}");
    }
}
