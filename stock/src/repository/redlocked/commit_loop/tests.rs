//! The deadlines of requests that have met locked rows, and the result of a row probe.

use redlock::SimNode;
use tempfile::TempDir;
use tokio::sync::oneshot;

use super::*;
use crate::domain::operation::{Operation, Quantity};
use crate::domain::request::{Change, Request};
use crate::repository::redlocked::queued_request::AnswerOrError;
use crate::store;

const MINUTE: Duration = Duration::from_secs(60);

/// Returns a loop that does not run, and the folder of its database.
async fn commit_loop() -> (CommitLoop, TempDir) {
    let folder = TempDir::new().unwrap();
    let url = format!("sqlite:{}", folder.path().join("stock.db").display());
    let store = store::open(&url.parse().unwrap()).await.unwrap();
    let redlock = Redlock::builder()
        .node(SimNode::new("node"))
        .build()
        .unwrap();
    (
        CommitLoop::new(
            store,
            redlock,
            Meters::new("test"),
            mpsc::unbounded_channel().1,
        ),
        folder,
    )
}

fn key(variant: u64) -> StockKey {
    StockKey::new(variant, 0).unwrap()
}

/// Returns a request for records 1 and 2, and the receiver of its answer.
fn basket(wait: Duration) -> (QueuedRequest, oneshot::Receiver<AnswerOrError>) {
    let changes =
        [1, 2].map(|variant| Change::new(key(variant), Operation::Lock, Quantity::new(1).unwrap()));
    QueuedRequest::new(Request::batch(changes.into()), wait)
}

fn selection(requests: Vec<QueuedRequest>, lock_wait: LockWait) -> Selection {
    Selection {
        requests,
        leases: HashMap::new(),
        lock_wait,
    }
}

#[tokio::test]
async fn a_late_request_that_met_locked_rows_is_refused_before_the_next_transaction() {
    let (mut commit_loop, _folder) = commit_loop().await;
    let (mut late, mut answer) = basket(Duration::ZERO);
    late.batch.outcome = Some(Outcome::RowsLocked(vec![(key(1), 0)]));
    commit_loop.finish(selection(vec![late], LockWait::Short));
    assert_eq!(
        answer.try_recv().unwrap().unwrap_err().code(),
        "store_conflict"
    );
    assert!(commit_loop.queue.is_empty());
}

#[tokio::test]
async fn a_retry_waits_longer_for_rows_only_if_no_request_of_its_batch_is_late() {
    for (wait, expected) in [
        (MINUTE, LockWait::Medium),
        (Duration::ZERO, LockWait::Short),
    ] {
        let (mut commit_loop, _folder) = commit_loop().await;
        let ((mut retry, _first_answer), (other, _second_answer)) = (basket(MINUTE), basket(wait));
        retry.met_locked_rows = true;
        commit_loop.queue.extend([retry, other]);
        let selection = commit_loop.select(Instant::now());
        assert_eq!(
            (selection.requests.len(), selection.lock_wait),
            (2, expected)
        );
    }
}

#[tokio::test]
async fn a_successful_row_probe_clears_the_locked_row_after_any_transaction() {
    for lock_wait in [LockWait::None, LockWait::Short, LockWait::Medium] {
        let (mut commit_loop, _folder) = commit_loop().await;
        commit_loop.stuck_rows.add([(key(1), 0)].into());
        let probe = commit_loop.probe.spawn(async { Some(key(1)) });
        while !probe.is_finished() {
            tokio::task::yield_now().await;
        }
        commit_loop.finish(selection(Vec::new(), lock_wait));
        assert!(!commit_loop.stuck_rows.contains(key(1)), "{lock_wait:?}");
    }
}
