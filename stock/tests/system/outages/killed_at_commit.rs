//! The database is killed between COMMIT and its answer. Each request is carried out once, or its
//! outcome is unknown and the request can be repeated.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use stock::internals::repository::RepositoryError;
use stock::{Answer, Change, Operation, Request, RequestId};
use testkit::{Mode, eventually};
use tokio::task::JoinHandle;

use crate::servers::repository::lost_commits::{Apart, REDLOCK, ROW_LOCK};
use crate::support::backends::Backend;
use crate::support::failpoints;
use crate::support::own_process::own_process;
use crate::support::records;

type Outcome = Result<Answer, RepositoryError>;

/// A case of the test.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Case {
    /// Whether COMMIT reaches the database before it is killed.
    committed: bool,
    /// Whether the database stays down until the search for the answer has ended.
    away: bool,
}

pub(crate) const CASES: [Case; 3] = [
    Case {
        committed: true,
        away: false,
    },
    Case {
        committed: false,
        away: false,
    },
    Case {
        committed: true,
        away: true,
    },
];

/// The server is killed just before or after it got COMMIT, so the answer never comes.
pub(crate) async fn killed_between_commit_and_its_answer(apart: &Apart, case: Case) {
    let lock = |key| Change::new(key, Operation::Lock, records::quantity(1));
    let key = records::make(apart.repository.as_ref(), 10).await;
    apart.repository.change(lock(key)).await.unwrap();
    let request = Request::one(lock(key));
    let come = apart.at_commit(if case.committed {
        Mode::BlackHoleReplies
    } else {
        Mode::BlackHoleRequests
    });
    let asked = tokio::spawn({
        let (repository, request) = (apart.repository.clone(), request.clone());
        async move { repository.apply(request).await }
    });
    eventually(async || come.load(Ordering::SeqCst)).await;
    failpoints::remove(apart.moment);
    if case.committed {
        eventually(async || apart.entries(key).await == 2).await;
    }
    let outcome = killed(apart, case, asked).await;
    let id = id_of(&outcome, case);
    assert_eq!(request.request_id, id);
    let was_there = apart.entries(key).await == 2;
    assert!(was_there || outcome.is_err(), "{case:?}: it was answered");
    let again = apart.repository.apply(request).await.unwrap();
    assert_eq!(again.replayed, was_there, "{case:?}: {again:?}");
    assert_eq!(apart.entries(key).await, 2, "{case:?}: once");
}

/// Kills the server, and starts it again at once or later. Returns the outcome of the request.
async fn killed(apart: &Apart, case: Case, asked: JoinHandle<Outcome>) -> Outcome {
    let server = apart.backend.server();
    server.kill().await.unwrap();
    let killed = Instant::now();
    apart.cut();
    if case.away {
        let outcome = asked.await.unwrap();
        server.restart().await.unwrap();
        return outcome;
    }
    server.restart().await.unwrap();
    let is_back = killed.elapsed();
    let outcome = asked.await.unwrap();
    assert!(
        outcome.is_ok() || is_back > Duration::from_secs(3),
        "{case:?}, back after {is_back:?}: {outcome:?}"
    );
    outcome
}

/// The id for repeating the request, if the outcome is unknown.
fn id_of(outcome: &Outcome, case: Case) -> RequestId {
    match outcome {
        Ok(answer) => {
            assert!(!answer.replayed && !case.away, "{case:?}: {answer:?}");
            answer.request_id.clone()
        }
        Err(RepositoryError::OutcomeUnknown { request_id, .. }) => request_id.clone(),
        Err(error) => panic!("{case:?}: {error:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn with_row_locks_a_retried_request_applies_once_if_mariadb_dies_at_commit() {
    own_process!();
    let apart = Apart::new(Backend::own_server().await, ROW_LOCK).await;
    for case in CASES {
        killed_between_commit_and_its_answer(&apart, case).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn with_redlock_a_retried_request_applies_once_if_mariadb_dies_at_commit() {
    own_process!();
    let apart = Apart::new(Backend::own_server().await, REDLOCK).await;
    for case in CASES {
        killed_between_commit_and_its_answer(&apart, case).await;
    }
}
