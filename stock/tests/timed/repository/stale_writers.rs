//! An instance is paused at the worst moments. Another one takes over, first past its lease, and
//! then under a new one. When the paused instance continues, it must not overwrite newer changes,
//! and its own request must still be carried out once.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use stock::internals::repository::StockRepository;
use stock::internals::settings::DEFAULT_LEASE_TTL;
use stock::{Change, Operation, Request, StockKey};
use testkit::RedisServer;

use crate::support::backends::{Backend, locks};
use crate::support::failpoints::{
    BEFORE_CLAIM, BEFORE_COMMIT, NEXT_BATCH, ROW_LOCK_WRITTEN, WRITTEN,
};
use crate::support::pausable::{Pausable, SHORT_SESSIONS, TTL, until_lease_is_over};
use crate::support::records::{self, basket};

/// How long after the end of its lease a paused process may block its record.
const GRACE: Duration = Duration::from_secs(3);

/// The longest delay of other records meanwhile, on a busy machine.
const NO_STALL: Duration = Duration::from_secs(1);

/// Changes another record again and again. Returns the time of the slowest change.
async fn watch(
    repository: Arc<dyn StockRepository>,
    key: StockKey,
    over: Arc<AtomicBool>,
) -> Duration {
    let mut slowest = Duration::ZERO;
    while !over.load(Ordering::SeqCst) {
        let began = Instant::now();
        repository
            .change(Change::new(key, Operation::Lock, records::quantity(1)))
            .await
            .unwrap();
        slowest = slowest.max(began.elapsed());
    }
    slowest
}

pub(crate) async fn a_stopped_holder_harms_nothing(backend: &Backend, moments: &[&str]) {
    stopped_with(backend, moments, 1).await;
}

/// The instance is paused at each of these moments, during a request over this many records.
async fn stopped_with(backend: &Backend, moments: &[&str], records: usize) {
    let nodes = RedisServer::fleet(3).await.unwrap();
    let scene = Scene {
        backend,
        holder: Pausable::start(backend, &nodes, &[SHORT_SESSIONS]).await,
        other: backend.redlocked(&locks(&nodes)),
        nodes,
    };
    for &moment in moments {
        // Only locked rows delay the other instance. It never waits for the lease.
        let limit = match moment {
            BEFORE_CLAIM | NEXT_BATCH => NO_STALL,
            _ => TTL + GRACE,
        };
        scene.others_take_over(moment, records, limit).await;
    }
}

struct Scene<'a> {
    backend: &'a Backend,
    nodes: Vec<RedisServer>,
    holder: Pausable,
    other: Arc<dyn StockRepository>,
}

impl Scene<'_> {
    async fn others_take_over(&self, moment: &str, records: usize, limit: Duration) {
        let other = &self.other;
        let elsewhere = records::make(other.as_ref(), 1_000_000).await;
        let keys = records::make_many(other.as_ref(), records, 1_000).await;
        let buyer = self.holder.lock_until_paused(&keys, moment).await;

        let stopped = Instant::now();
        let over = Arc::new(AtomicBool::new(false));
        let watching = tokio::spawn(watch(other.clone(), elsewhere, over.clone()));
        let changes = keys.iter().map(|key| records::lock(*key, 100));
        other
            .apply(Request::batch(changes.collect()))
            .await
            .unwrap();
        let took = stopped.elapsed();
        assert!(took < limit, "it took {took:?} to take over at {moment}");
        over.store(true, Ordering::SeqCst);
        let slowest = watching.await.unwrap();
        assert!(slowest < NO_STALL, "another record stalled for {slowest:?}");

        // A change of one record now gets a new lease, which makes the paused instance's stale.
        until_lease_is_over(&self.nodes, keys[0]).await;
        other.apply(basket(&keys)).await.unwrap();

        self.holder.resume();
        let locked = buyer.await.unwrap();
        for key in keys {
            let audit = records::reconciled_audit(self.backend.store.as_ref(), key).await;
            assert_eq!(
                audit.record.levels.locked(),
                locked + 101,
                "nothing is lost, nothing is doubled"
            );
            assert_eq!(audit.log.entries, locked + 2);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_holder_paused_before_claiming_its_rows_corrupts_no_stock_on_mariadb() {
    a_stopped_holder_harms_nothing(&Backend::mariadb().await, &[BEFORE_CLAIM]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_holder_paused_between_batches_corrupts_no_stock_on_mariadb() {
    a_stopped_holder_harms_nothing(&Backend::mariadb().await, &[NEXT_BATCH]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_holder_paused_inside_its_transaction_corrupts_no_stock_on_mariadb() {
    a_stopped_holder_harms_nothing(&Backend::mariadb().await, &[WRITTEN, BEFORE_COMMIT]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_paused_during_a_multi_record_request_corrupts_no_stock_on_mariadb() {
    stopped_with(&Backend::mariadb().await, &[BEFORE_CLAIM, WRITTEN], 3).await;
}

/// There is no lease to wait for. The server ends the session as early as with a lease.
#[tokio::test(flavor = "multi_thread")]
async fn a_paused_process_holding_row_locks_blocks_others_only_briefly_on_mariadb() {
    let backend = Backend::mariadb().await;
    let nodes = RedisServer::fleet(1).await.unwrap();
    let scene = Scene {
        backend: &backend,
        holder: Pausable::start(&backend, &nodes, &[("STOCK_REPOSITORY", "row-lock")]).await,
        other: backend.row_lock(),
        nodes,
    };
    scene
        .others_take_over(ROW_LOCK_WRITTEN, 2, DEFAULT_LEASE_TTL + GRACE)
        .await;
}

/// A SQLite file has one writer at a time. So a process may be paused only outside of a
/// transaction.
#[tokio::test(flavor = "multi_thread")]
async fn a_lock_holder_paused_outside_a_transaction_corrupts_no_stock_on_sqlite() {
    a_stopped_holder_harms_nothing(&Backend::sqlite().await, &[BEFORE_CLAIM, NEXT_BATCH]).await;
}
