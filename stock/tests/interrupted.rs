//! Transactions that are interrupted at a known moment: the database is killed between COMMIT and its answer, the
//! answer is lost, or the program panics. Each request is carried out once, or its outcome is unknown and the request
//! can be repeated.

use crate::{backends, suite};

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use backends::{Backend, leased, sim_locks};
use stock::error::RepositoryError;
use stock::operation::{Operation, StockKey};
use stock::repository::{Redlocked, RowLock, StockRepository};
use stock::request::{Change, Request, RequestId};
use stock::store;
use stock::unit_of_work::Answer;
use testkit::{Mode, Proxy, SqlServer, eventually};
use tokio::task::JoinHandle;

const SOON: Duration = Duration::from_secs(30);

type Outcome = Result<Answer, RepositoryError>;

/// The rows are written, and COMMIT is about to be sent.
const ROW_LOCK: &str = "row-lock-written";
const REDLOCK: &str = "redlocked-before-commit";

/// Rows have been read for a new lease.
const CLAIMED: &str = "redlocked-claimed";

/// Calls `act` when this point is first reached. Returns whether it has been called.
fn once_at(moment: &str, act: impl Fn() + Send + Sync + 'static) -> Arc<AtomicBool> {
    let (come, flag) = (
        Arc::new(AtomicBool::new(false)),
        Arc::new(AtomicBool::new(false)),
    );
    let told = come.clone();
    let act = move || {
        if !flag.swap(true, Ordering::SeqCst) {
            act();
            told.store(true, Ordering::SeqCst);
        }
    };
    fail::cfg_callback(moment, act).unwrap();
    come
}

/// A repository that reaches its database through a proxy.
struct Apart {
    backend: Backend,
    proxy: Arc<Proxy>,
    repository: Arc<dyn StockRepository>,
    moment: &'static str,
}

impl Apart {
    async fn new(backend: Backend, moment: &'static str) -> Self {
        let proxy = Arc::new(Proxy::start(backend.server().addr()).await);
        let direct = format!(":{}/", backend.server().port());
        let url = backend
            .url
            .replace(&direct, &format!(":{}/", proxy.addr().port()));
        let repository: Arc<dyn StockRepository> = match moment {
            ROW_LOCK => Arc::new(RowLock::new(
                store::open(&url.parse().unwrap()).await.unwrap(),
            )),
            _ => Arc::new(Redlocked::new(leased(&url).await, sim_locks())),
        };
        Self {
            backend,
            proxy,
            repository,
            moment,
        }
    }

    /// Changes the mode of the proxy when COMMIT is sent.
    fn at_commit(&self, mode: Mode) -> Arc<AtomicBool> {
        let proxy = self.proxy.clone();
        once_at(self.moment, move || proxy.set(mode))
    }

    /// Breaks all connections. New ones work.
    fn cut(&self) {
        self.proxy.reset_connections();
        self.proxy.set(Mode::Forward);
    }

    async fn entries(&self, key: StockKey) -> u64 {
        // The test's own connections were broken too.
        eventually(SOON, async || self.backend.store.read(key).await.is_ok()).await;
        suite::explained(self.backend.store.as_ref(), key)
            .await
            .log
            .entries
    }
}

/// A case of the test.
#[derive(Debug, Clone, Copy)]
struct Case {
    /// Whether COMMIT reaches the database before it is killed.
    committed: bool,
    /// Whether the database stays down until the search for the answer has ended.
    away: bool,
}

const CASES: [Case; 3] = [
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
async fn killed_between_commit_and_its_answer(apart: &Apart, case: Case) {
    let lock = |key| Change::new(key, Operation::Lock, suite::quantity(1));
    let key = suite::make(apart.repository.as_ref(), 10).await;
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
    eventually(SOON, async || come.load(Ordering::SeqCst)).await;
    fail::remove(apart.moment);
    if case.committed {
        eventually(SOON, async || apart.entries(key).await == 2).await;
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
async fn row_lock_with_mariadb_killed_at_commit() {
    let apart = Apart::new(Backend::mariadb().await, ROW_LOCK).await;
    for case in CASES {
        killed_between_commit_and_its_answer(&apart, case).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn redlock_with_mariadb_killed_at_commit() {
    let apart = Apart::new(Backend::mariadb().await, REDLOCK).await;
    for case in CASES {
        killed_between_commit_and_its_answer(&apart, case).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn container_mysql9_killed_at_commit() {
    for moment in [ROW_LOCK, REDLOCK] {
        let apart = Apart::new(
            Backend::on(SqlServer::container_mysql9().await.unwrap()).await,
            moment,
        )
        .await;
        for case in &CASES[..2] {
            killed_between_commit_and_its_answer(&apart, *case).await;
        }
    }
}

/// The answer to COMMIT is lost, and another writer has one of the rows locked. Any other row shows the outcome.
#[tokio::test(flavor = "multi_thread")]
async fn a_locked_row_does_not_hide_the_outcome() {
    let apart = Apart::new(Backend::mariadb().await, REDLOCK).await;
    let mut keys = [
        suite::make(apart.repository.as_ref(), 10).await,
        suite::make(apart.repository.as_ref(), 10).await,
    ];
    keys.sort_unstable();
    for (round, held) in (1..).zip(keys) {
        let changes = keys.map(|key| Change::new(key, Operation::Lock, suite::quantity(1)));
        let come = apart.at_commit(Mode::BlackHoleReplies);
        let asked = tokio::spawn({
            let repository = apart.repository.clone();
            async move { repository.apply(Request::batch(changes.into())).await }
        });
        eventually(SOON, async || come.load(Ordering::SeqCst)).await;
        fail::remove(apart.moment);
        eventually(SOON, async || apart.entries(held).await == round).await;
        let mut holder = apart.backend.store.begin().await.unwrap();
        holder.lock_rows(&[held]).await.unwrap();
        apart.cut();
        let answer = asked.await.unwrap().unwrap();
        assert!(!answer.replayed);
        holder.rollback().await;
        for key in keys {
            assert_eq!(apart.entries(key).await, round);
        }
    }
}

/// A transaction is rolled back at COMMIT. Before its instance looks for the outcome, another instance carries out one
/// of its requests, and writes the same log entries. With a single thread, both requests share the transaction.
#[tokio::test]
async fn a_request_that_was_repeated_elsewhere_does_not_prove_the_commit_of_others() {
    let apart = Apart::new(Backend::mariadb().await, REDLOCK).await;
    let mut keys = Vec::new();
    for _ in 0..4 {
        keys.push(suite::make(apart.repository.as_ref(), 10).await);
    }
    keys.sort_unstable();
    let lock = |key: &StockKey| Change::new(*key, Operation::Lock, suite::quantity(1));
    let [repeated, other] =
        [&keys[..2], &keys[2..]].map(|keys| Request::batch(keys.iter().map(lock).collect()));
    let come = apart.at_commit(Mode::BlackHole);
    let repeat = async {
        eventually(SOON, async || come.load(Ordering::SeqCst)).await;
        apart.proxy.reset_connections();
        apart
            .backend
            .row_lock()
            .apply(repeated.clone())
            .await
            .unwrap();
        apart.cut();
    };
    let (first, second, ()) = tokio::join!(
        apart.repository.apply(repeated.clone()),
        apart.repository.apply(other.clone()),
        repeat
    );
    // On a busy machine, the search for the outcome may end before the proxy forwards again.
    for (outcome, request) in [(first, repeated), (second, other)] {
        if let Err(error) = outcome {
            assert_eq!(error.code(), "outcome_unknown", "{error:?}");
            apart.backend.row_lock().apply(request).await.unwrap();
        }
    }
    for key in keys {
        assert_eq!(apart.entries(key).await, 1, "{key}");
    }
}

/// InnoDB shows a commit to other sessions a moment before it is on disk. So the answer to a repeated request waits for
/// another commit, which reaches the disk later.
#[tokio::test(flavor = "multi_thread")]
async fn a_repeat_is_answered_after_a_commit_of_its_own() {
    let backend = Backend::mariadb().await;
    for repository in [backend.row_lock(), backend.redlocked(&sim_locks())] {
        let key = suite::make(repository.as_ref(), 10).await;
        let request = Request::one(Change::new(key, Operation::Lock, suite::quantity(1)))
            .id(RequestId::make());
        let first = repository.apply(request.clone()).await.unwrap();
        let commits = commits(&backend).await;
        let updated = updated_at(&backend, key).await;
        let again = repository.apply(request).await.unwrap();
        assert_eq!(
            again,
            Answer {
                replayed: true,
                ..first
            }
        );
        assert!(
            self::commits(&backend).await > commits,
            "nothing was committed"
        );
        assert!(
            updated_at(&backend, key).await > updated,
            "what was committed was nothing"
        );
        let audit = suite::explained(backend.store.as_ref(), key).await;
        assert_eq!((audit.record.version, audit.log.entries), (1, 1));
        // A refusal does not depend on any commit.
        let commits = self::commits(&backend).await;
        repository
            .change(Change::new(key, Operation::Lock, suite::quantity(10)))
            .await
            .unwrap_err();
        assert_eq!(self::commits(&backend).await, commits);
    }
}

async fn commits(backend: &Backend) -> u64 {
    let rows = backend
        .server()
        .query("", "SHOW GLOBAL STATUS LIKE 'Com_commit'")
        .await
        .unwrap();
    rows[0][1].as_ref().unwrap().parse().unwrap()
}

async fn updated_at(backend: &Backend, key: StockKey) -> i64 {
    let sql = "SELECT TIMESTAMPDIFF(MICROSECOND, '1970-01-01', updated_at) FROM product_stocks WHERE variant_id = ";
    backend.by_hand(&format!("{sql}{}", key.variant_id)).await[0].unwrap()
}

/// A transaction that panics affects only its own requests. There are only two permits, so a lost one would be noticed.
#[tokio::test(flavor = "multi_thread")]
async fn a_panic_in_a_transaction_ends_that_transaction() {
    let backend = Backend::sqlite().await;
    let repository = backend.redlocked(&sim_locks());
    let keys = [
        suite::make(repository.as_ref(), 100).await,
        suite::make(repository.as_ref(), 100).await,
    ];
    let lock = |key| Change::new(key, Operation::Lock, suite::quantity(1));
    for changes in [
        vec![lock(keys[0])],
        vec![lock(keys[0]), lock(keys[1])],
        vec![lock(keys[1])],
    ] {
        once_at(CLAIMED, || panic!("as it was told to"));
        let outcome =
            tokio::time::timeout(SOON, repository.apply(Request::batch(changes.clone()))).await;
        let error = outcome.expect("it is answered").unwrap_err();
        assert_eq!(error.code(), "outcome_unknown", "{error:?}");
        let outcome = tokio::time::timeout(SOON, repository.apply(Request::batch(changes))).await;
        outcome.expect("its records go on").unwrap();
    }
    for key in keys {
        assert_eq!(
            suite::explained(backend.store.as_ref(), key)
                .await
                .log
                .entries,
            2
        );
    }
}
