//! A writer without a lease keeps a row locked. Requests for other rows go on.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use stock::internals::repository::{Engine, StockRepository};
use stock::internals::store::StoreOptions;
use stock::{Request, StockKey};
use testkit::{Mode, PATIENCE, eventually};
use tokio::task::JoinSet;

use crate::support::backends::{Backend, leased, leased_with, sim_locks};
use crate::support::figures::figure;
use crate::support::own_process::own_process;
use crate::support::records::{self, lock};

pub(crate) const COMMITS: &str = "stock_commit_seconds_count{repository=\"redlock\"}";

/// The metric for rows that another writer kept locked.
pub(crate) const ALONE: &str = "stock_alone_total{repository=\"redlock\"}";

/// Changes records again and again, each with its own client. Records the time of the slowest
/// change.
pub(crate) struct Rush {
    slowest: Arc<AtomicU64>,
    over: Arc<AtomicBool>,
    clients: JoinSet<()>,
}

impl Rush {
    pub(crate) fn on(repository: &Engine, keys: &[StockKey]) -> Self {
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
                    repository.change(lock(key, 1)).await.unwrap();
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
    pub(crate) fn slowest(&self) -> Duration {
        Duration::from_millis(self.slowest.swap(0, Ordering::SeqCst))
    }

    pub(crate) async fn end(mut self) {
        self.over.store(true, Ordering::SeqCst);
        while let Some(client) = self.clients.join_next().await {
            client.unwrap();
        }
    }
}

pub(crate) async fn make(repository: &Engine, records: usize) -> Vec<StockKey> {
    let mut keys = Vec::new();
    for _ in 0..records {
        keys.push(records::make(repository, 1_000_000).await);
    }
    keys
}

/// Each attempt takes longer than the pause between two attempts.
#[tokio::test(flavor = "multi_thread")]
async fn attempts_on_a_stuck_row_of_a_distant_database_leave_time_for_other_requests() {
    own_process!();
    stock::internals::metrics::install();
    let backend = Backend::mariadb().await;
    let (proxy, url) = backend.proxy().await;
    let store = leased(&url).await;
    let repository = Engine::group_commit(store, Some(sim_locks())).with_queue_timeout(PATIENCE);
    let keys = make(&repository, 3).await;
    proxy.set(Mode::Delay(Duration::from_millis(10)));
    let mut holder = backend.store.begin().await.unwrap();
    holder.lock_rows(&keys[..1]).await.unwrap();
    let other = async {
        eventually(async || figure(ALONE) > 0).await;
        repository.change(lock(keys[2], 1)).await.unwrap();
    };
    tokio::select! {
        biased;
        stuck = repository.apply(Request::batch(vec![lock(keys[0], 1), lock(keys[1], 1)])) => {
            panic!("the other request has waited for the stuck row: {stuck:?}");
        }
        () = other => {}
    }
}

/// A row probe would keep the connection for 900 ms, again and again.
#[tokio::test(flavor = "multi_thread")]
async fn a_stuck_row_does_not_occupy_the_only_write_connection() {
    own_process!();
    stock::internals::metrics::install();
    let backend = Backend::own_server().await;
    let store = leased_with(
        &backend.url,
        StoreOptions {
            connections: 2,
            ..StoreOptions::default()
        },
    )
    .await;
    let repository =
        Engine::group_commit(store, Some(sim_locks())).with_queue_timeout(2 * PATIENCE);
    let keys = make(&repository, 2).await;
    let mut holder = backend.store.begin().await.unwrap();
    holder.lock_rows(&keys[..1]).await.unwrap();
    let stuck = Rush::on(&repository, &keys[..1]);
    eventually(async || figure(ALONE) > 0).await;
    let row_waits = async || {
        backend
            .server()
            .query("", "SHOW STATUS LIKE 'Innodb_row_lock_waits'")
            .await
            .unwrap()
    };
    let before = row_waits().await;
    let other = Rush::on(&repository, &keys[1..]);
    eventually(async || figure(COMMITS) > 100).await;
    assert_eq!(
        row_waits().await,
        before,
        "the connection has waited for the row again"
    );
    holder.rollback().await;
    tokio::join!(stuck.end(), other.end());
}
