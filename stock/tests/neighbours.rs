//! A writer without a lease has rows locked, for example a paused instance with row locks. Only requests for these rows
//! wait.

use crate::{backends, figures, suite};

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use backends::{Backend, leased, leased_with, sim_locks};
use figures::figure;
use stock::operation::{Operation, StockKey};
use stock::repository::{Redlocked, StockRepository};
use stock::request::{Change, Request};
use stock::store::Access;
use testkit::{Mode, Proxy, SqlServer, eventually};
use tokio::task::JoinSet;

/// The longest delay of a batch that meets the first locked row. MySQL waits for a row for at least a second, and
/// checks its clock once a second.
const FIRST: Duration = Duration::from_millis(2_500);

/// The longest delay when such a writer is known.
const LATER: Duration = Duration::from_millis(700);

const COMMITS: &str = "stock_commit_seconds_count{repository=\"redlock\"}";

/// The metric for rows that another writer kept locked.
const ALONE: &str = "stock_alone_total{repository=\"redlock\"}";

const SOON: Duration = Duration::from_secs(20);

fn lock(key: StockKey) -> Change {
    Change::new(key, Operation::Lock, suite::quantity(1))
}

/// Changes records again and again, each with its own client. Records the time of the slowest change.
struct Rush {
    slowest: Arc<AtomicU64>,
    over: Arc<AtomicBool>,
    clients: JoinSet<()>,
}

impl Rush {
    fn on(repository: &Redlocked, keys: &[StockKey]) -> Self {
        let (slowest, over) = (
            Arc::new(AtomicU64::new(0)),
            Arc::new(AtomicBool::new(false)),
        );
        let mut clients = JoinSet::new();
        for &key in keys {
            let (repository, slowest, over) = (repository.clone(), slowest.clone(), over.clone());
            clients.spawn(async move {
                while !over.load(Ordering::SeqCst) {
                    let began = Instant::now();
                    repository.change(lock(key)).await.unwrap();
                    slowest.fetch_max(
                        u64::try_from(began.elapsed().as_millis()).unwrap(),
                        Ordering::SeqCst,
                    );
                }
            });
        }
        Self {
            slowest,
            over,
            clients,
        }
    }

    /// The time of the slowest change since the last call.
    fn slowest(&self) -> Duration {
        Duration::from_millis(self.slowest.swap(0, Ordering::SeqCst))
    }

    async fn end(mut self) {
        self.over.store(true, Ordering::SeqCst);
        while let Some(client) = self.clients.join_next().await {
            client.unwrap();
        }
    }
}

async fn make(repository: &Redlocked, records: usize) -> Vec<StockKey> {
    let mut keys = Vec::new();
    for _ in 0..records {
        keys.push(suite::make(repository, 1_000_000).await);
    }
    keys
}

/// The instance knows these rows from earlier changes. One row after the other is locked by another writer.
async fn known_rows_that_get_stuck_delay_themselves_only(backend: &Backend) {
    stock::metrics::install();
    let repository = Redlocked::new(backend.leased.clone(), sim_locks());
    let (stuck, free) = (make(&repository, 3).await, make(&repository, 6).await);
    let (waiting, going) = (Rush::on(&repository, &stuck), Rush::on(&repository, &free));
    eventually(SOON, async || figure(COMMITS) > 20).await;
    going.slowest();
    let (mut holders, began) = (Vec::new(), Instant::now());
    for (number, key) in (1..).zip(&stuck) {
        let mut holder = backend.store.begin().await.unwrap();
        assert_eq!(holder.lock_rows(&[*key]).await.unwrap().len(), 1);
        holders.push(holder);
        eventually(SOON, async || figure(ALONE) >= number).await;
        // Delayed requests are answered by now.
        tokio::time::sleep(Duration::from_millis(300)).await;
        let slowest = going.slowest();
        let bound = if number == 1 { FIRST } else { LATER };
        assert!(
            slowest < bound,
            "stuck row {number} of {} held up others for {slowest:?}",
            stuck.len()
        );
    }
    // A paused process keeps its rows for longer than a few timeouts.
    while began.elapsed() < Duration::from_secs(7) {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let slowest = going.slowest();
    assert!(
        slowest < LATER,
        "rows that stay stuck held up others for {slowest:?}"
    );
    for holder in holders {
        holder.rollback().await;
    }
    waiting.end().await;
    going.end().await;
    for key in stuck.iter().chain(&free) {
        suite::explained(backend.store.as_ref(), *key).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn alone_known_rows_that_get_stuck_on_mariadb() {
    known_rows_that_get_stuck_delay_themselves_only(&Backend::mariadb().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn alone_container_known_rows_that_get_stuck_on_mysql9() {
    let backend = Backend::on(SqlServer::container_mysql9().await.unwrap()).await;
    known_rows_that_get_stuck_delay_themselves_only(&backend).await;
}

/// There are more locked rows than permits. Requests for other rows must not need one.
#[tokio::test(flavor = "multi_thread")]
async fn alone_many_stuck_rows_do_not_fill_every_place() {
    let backend = Backend::mariadb().await;
    stock::metrics::install();
    let repository = Redlocked::new(backend.leased.clone(), sim_locks());
    let mut stuck = make(&repository, 40).await;
    stuck.sort_unstable();
    let mut holder = backend.store.begin().await.unwrap();
    assert_eq!(holder.lock_rows(&stuck).await.unwrap().len(), stuck.len());
    let mut waiting = JoinSet::new();
    for key in stuck.clone() {
        let repository = repository.clone();
        waiting.spawn(async move { repository.change(lock(key)).await });
    }
    eventually(SOON, async || figure(ALONE) >= stuck.len() as u64).await;

    let began = Instant::now();
    let missing = repository
        .change(lock(suite::fresh_key()))
        .await
        .unwrap_err();
    assert_eq!(missing.code(), "not_found", "{missing:?}");
    let took = began.elapsed();
    assert!(took < Duration::from_millis(1_500), "it took {took:?}");
    // A row that was locked when a request came, and free right after that. It is retried after the rows that wait
    // already, twelve of them a second.
    let briefly = suite::make(&repository, 10).await;
    let mut other = backend.store.begin().await.unwrap();
    other.lock_rows(&[briefly]).await.unwrap();
    let changed = tokio::spawn({
        let repository = repository.clone();
        async move { repository.change(lock(briefly)).await }
    });
    eventually(SOON, async || figure(ALONE) > stuck.len() as u64).await;
    other.rollback().await;
    changed.await.unwrap().unwrap();
    let took = began.elapsed();
    assert!(took < Duration::from_secs(5), "it took {took:?}");

    holder.rollback().await;
    while let Some(answer) = waiting.join_next().await {
        answer.unwrap().unwrap();
    }
    for key in stuck {
        assert_eq!(
            suite::explained(backend.store.as_ref(), key)
                .await
                .log
                .entries,
            1
        );
    }
}

/// Each attempt takes longer than the pause between two attempts.
#[tokio::test(flavor = "multi_thread")]
async fn attempts_on_a_stuck_row_of_a_distant_database_leave_time_for_other_requests() {
    stock::metrics::install();
    let backend = Backend::mariadb().await;
    let address = backend.server().addr();
    let proxy = Proxy::start(address).await;
    let store = leased(
        &backend
            .url
            .replace(&address.to_string(), &proxy.addr().to_string()),
    )
    .await;
    let repository = Redlocked::new(store, sim_locks()).wait(SOON);
    let keys = make(&repository, 3).await;
    proxy.set(Mode::Delay(Duration::from_millis(10)));
    let mut holder = backend.store.begin().await.unwrap();
    holder.lock_rows(&keys[..1]).await.unwrap();
    let other = async {
        eventually(SOON, async || figure(ALONE) > 0).await;
        repository.change(lock(keys[2])).await.unwrap();
    };
    tokio::select! {
        biased;
        stuck = repository.apply(Request::batch(vec![lock(keys[0]), lock(keys[1])])) => {
            panic!("the other request has waited for the stuck row: {stuck:?}");
        }
        () = other => {}
    }
}

/// A row probe would keep the connection for 900 ms, again and again.
#[tokio::test(flavor = "multi_thread")]
async fn a_stuck_row_does_not_occupy_the_only_write_connection() {
    stock::metrics::install();
    let backend = Backend::mariadb().await;
    let store = leased_with(
        &backend.url,
        Access {
            connections: 2,
            ..Access::default()
        },
    )
    .await;
    let repository = Redlocked::new(store, sim_locks()).wait(2 * SOON);
    let keys = make(&repository, 2).await;
    let mut holder = backend.store.begin().await.unwrap();
    holder.lock_rows(&keys[..1]).await.unwrap();
    let stuck = Rush::on(&repository, &keys[..1]);
    eventually(SOON, async || figure(ALONE) > 0).await;
    let row_waits = async || {
        backend
            .server()
            .query("", "SHOW STATUS LIKE 'Innodb_row_lock_waits'")
            .await
            .unwrap()
    };
    let before = row_waits().await;
    let other = Rush::on(&repository, &keys[1..]);
    eventually(SOON, async || figure(COMMITS) > 100).await;
    assert_eq!(
        row_waits().await,
        before,
        "the connection has waited for the row again"
    );
    holder.rollback().await;
    tokio::join!(stuck.end(), other.end());
}
