//! The answer to COMMIT is lost. Each request is carried out once, or its outcome is unknown and
//! the request can be repeated.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use stock::internals::repository::{Engine, StockRepository};
use stock::internals::store;
use stock::{Answer, Change, Operation, Request, RequestId, StockKey};
use testkit::{Mode, Proxy, eventually};

use crate::support::backends::{Backend, leased, sim_locks};
use crate::support::failpoints::{self, once_at};
use crate::support::own_process::own_process;
use crate::support::records;

/// The rows are written, and COMMIT is about to be sent.
pub(crate) const ROW_LOCK: &str = "row-lock-written";

pub(crate) const REDLOCK: &str = "redlocked-before-commit";

/// A repository that reaches its database through a proxy.
pub(crate) struct Apart {
    pub(crate) backend: Backend,
    pub(crate) proxy: Arc<Proxy>,
    pub(crate) repository: Arc<dyn StockRepository>,
    pub(crate) moment: &'static str,
}

impl Apart {
    pub(crate) async fn new(backend: Backend, moment: &'static str) -> Self {
        let (proxy, url) = backend.proxy().await;
        let proxy = Arc::new(proxy);
        let repository: Arc<dyn StockRepository> = match moment {
            ROW_LOCK => Arc::new(Engine::row_lock(
                store::open(&url.parse().unwrap()).await.unwrap(),
            )),
            _ => Arc::new(Engine::group_commit(leased(&url).await, Some(sim_locks()))),
        };
        Self {
            backend,
            proxy,
            repository,
            moment,
        }
    }

    /// Changes the mode of the proxy when COMMIT is sent.
    pub(crate) fn at_commit(&self, mode: Mode) -> Arc<AtomicBool> {
        let proxy = self.proxy.clone();
        once_at(self.moment, move || proxy.set(mode))
    }

    /// Breaks all connections. New ones work.
    pub(crate) fn cut(&self) {
        self.proxy.reset_connections();
        self.proxy.set(Mode::Forward);
    }

    pub(crate) async fn entries(&self, key: StockKey) -> u64 {
        // The test's own connections were broken too.
        eventually(async || self.backend.store.read(key).await.is_ok()).await;
        records::reconciled_audit(self.backend.store.as_ref(), key)
            .await
            .log
            .entries
    }
}

/// The answer to COMMIT is lost, and another writer has one of the rows locked. Any other row shows
/// the outcome.
#[tokio::test(flavor = "multi_thread")]
async fn the_outcome_of_a_lost_commit_reply_is_found_despite_a_locked_row() {
    own_process!();
    let apart = Apart::new(Backend::mariadb().await, REDLOCK).await;
    let mut keys = [
        records::make(apart.repository.as_ref(), 10).await,
        records::make(apart.repository.as_ref(), 10).await,
    ];
    keys.sort_unstable();
    for (round, held) in (1..).zip(keys) {
        let changes = keys.map(|key| Change::new(key, Operation::Lock, records::quantity(1)));
        let come = apart.at_commit(Mode::BlackHoleReplies);
        let asked = tokio::spawn({
            let repository = apart.repository.clone();
            async move { repository.apply(Request::batch(changes.into())).await }
        });
        eventually(async || come.load(Ordering::SeqCst)).await;
        failpoints::remove(apart.moment);
        eventually(async || apart.entries(held).await == round).await;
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

/// A transaction is rolled back at COMMIT. Before its instance looks for the outcome, another
/// instance carries out one of its requests, and writes the same log entries. With a single thread,
/// both requests share the transaction.
#[tokio::test]
async fn a_retry_on_another_instance_does_not_make_a_lost_batch_look_committed() {
    own_process!();
    let apart = Apart::new(Backend::mariadb().await, REDLOCK).await;
    let mut keys = Vec::new();
    for _ in 0..4 {
        keys.push(records::make(apart.repository.as_ref(), 10).await);
    }
    keys.sort_unstable();
    let lock = |key: &StockKey| Change::new(*key, Operation::Lock, records::quantity(1));
    let [repeated, other] =
        [&keys[..2], &keys[2..]].map(|keys| Request::batch(keys.iter().map(lock).collect()));
    let come = apart.at_commit(Mode::BlackHole);
    let repeat = async {
        eventually(async || come.load(Ordering::SeqCst)).await;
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

/// InnoDB shows a commit to other sessions a moment before it is on disk. So the answer to a
/// repeated request waits for another commit, which reaches the disk later.
#[tokio::test(flavor = "multi_thread")]
async fn a_retry_commits_before_responding_so_that_the_original_is_durable() {
    let backend = Backend::own_server().await;
    for repository in [backend.row_lock(), backend.redlocked(&sim_locks())] {
        let key = records::make(repository.as_ref(), 10).await;
        let request = Request::one(Change::new(key, Operation::Lock, records::quantity(1)))
            .id(RequestId::generate());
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
        let audit = records::reconciled_audit(backend.store.as_ref(), key).await;
        assert_eq!((audit.record.version, audit.log.entries), (1, 1));
        // A refusal does not depend on any commit.
        let commits = self::commits(&backend).await;
        repository
            .change(Change::new(key, Operation::Lock, records::quantity(10)))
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
    backend.run_sql(&format!("{sql}{}", key.variant_id)).await[0].unwrap()
}
