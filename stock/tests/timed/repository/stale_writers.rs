//! A process with a lease is paused until the lease is over, at the worst moments. It continues
//! when another process has taken over. It must not overwrite newer changes, and its own request
//! must still be carried out once.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use stock::domain::operation::{Operation, StockKey};
use stock::domain::request::{Change, Request};
use stock::internals::repository::StockRepository;
use stock::internals::settings::DEFAULT_LEASE_TTL;
use testkit::RedisServer;

use crate::support::backends::Backend;
use crate::support::failpoints::{
    BEFORE_CLAIM, BEFORE_COMMIT, NEXT_BATCH, ROW_LOCK_WRITTEN, WRITTEN,
};
use crate::support::records;
use crate::support::worker::{self, TTL, Worker, urls};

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

pub(crate) async fn a_stopped_holder_harms_nothing(backend: &Backend, moment: &str) {
    stopped_with(backend, moment, 1).await;
}

/// The process is paused during a request over this many records.
async fn stopped_with(backend: &Backend, moment: &str, records: usize) {
    let nodes = RedisServer::fleet(3).await.unwrap();
    let nodes = urls(&nodes);
    let other = worker::repository(&backend.url, &nodes).await;
    let holder = Worker::start(&backend.url, &nodes, None).await;
    others_take_over(
        backend,
        holder,
        Arc::new(other.clone()),
        (moment, records),
        TTL,
    )
    .await;
    other.close().await;
}

async fn others_take_over(
    backend: &Backend,
    holder: Worker,
    other: Arc<dyn StockRepository>,
    (moment, records): (&str, usize),
    lease: Duration,
) {
    let (mut keys, elsewhere) = (Vec::new(), records::make(other.as_ref(), 1_000_000).await);
    for _ in 0..records {
        keys.push(records::make(other.as_ref(), 1_000).await);
    }
    holder.lock(&keys, moment, 500).await;
    holder.stopped().await;

    let stopped = Instant::now();
    let over = Arc::new(AtomicBool::new(false));
    let watching = tokio::spawn(watch(other.clone(), elsewhere, over.clone()));
    let changes = keys
        .iter()
        .map(|key| Change::new(*key, Operation::Lock, records::quantity(100)))
        .collect();
    other.apply(Request::batch(changes)).await.unwrap();
    let took = stopped.elapsed();
    assert!(took < lease + GRACE, "it took {took:?} to take over");
    over.store(true, Ordering::SeqCst);
    let slowest = watching.await.unwrap();
    assert!(slowest < NO_STALL, "another record stalled for {slowest:?}");

    holder.resume();
    let locked = holder.locked().await;
    for key in keys {
        let audit = records::reconciled_audit(backend.store.as_ref(), key).await;
        assert_eq!(
            audit.record.levels.locked(),
            locked + 100,
            "nothing is lost, nothing is doubled"
        );
        assert_eq!(audit.log.entries, locked + 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_holder_paused_before_claiming_its_rows_corrupts_no_stock_on_mariadb() {
    a_stopped_holder_harms_nothing(&Backend::mariadb().await, BEFORE_CLAIM).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_holder_paused_between_batches_corrupts_no_stock_on_mariadb() {
    a_stopped_holder_harms_nothing(&Backend::mariadb().await, NEXT_BATCH).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_holder_paused_inside_its_transaction_corrupts_no_stock_on_mariadb() {
    let backend = Backend::mariadb().await;
    a_stopped_holder_harms_nothing(&backend, WRITTEN).await;
    a_stopped_holder_harms_nothing(&backend, BEFORE_COMMIT).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_paused_during_a_multi_record_request_corrupts_no_stock_on_mariadb() {
    let backend = Backend::mariadb().await;
    for moment in [BEFORE_CLAIM, WRITTEN] {
        stopped_with(&backend, moment, 3).await;
    }
}

/// There is no lease to wait for. The server ends the session as early as with a lease.
#[tokio::test(flavor = "multi_thread")]
async fn a_paused_process_holding_row_locks_blocks_others_only_briefly_on_mariadb() {
    let backend = Backend::mariadb().await;
    let holder = Worker::with_row_locks(&backend.url).await;
    others_take_over(
        &backend,
        holder,
        backend.row_lock(),
        (ROW_LOCK_WRITTEN, 2),
        DEFAULT_LEASE_TTL,
    )
    .await;
}

/// A SQLite file has one writer at a time. So a process may be paused only outside of a
/// transaction.
#[tokio::test(flavor = "multi_thread")]
async fn a_lock_holder_paused_outside_a_transaction_corrupts_no_stock_on_sqlite() {
    let backend = Backend::sqlite().await;
    for moment in [BEFORE_CLAIM, NEXT_BATCH] {
        a_stopped_holder_harms_nothing(&backend, moment).await;
    }
}
