//! The resident repository: the suite on each database, and failures of Redis and of the sync task.

mod behind;
mod copies;
mod epochs;
mod lease;
mod lost;
mod refused;
mod restarts;
mod rules;

use crate::{backends, settled, suite};

use std::sync::Arc;
use std::time::Duration;

use backends::{Backend, locks_on, sim_locks, sim_nodes};
use redlock::Redlock;
use settled::Settled;
use stock::error::RepositoryError;
use stock::operation::{Operation, StockKey};
use stock::repository::resident::ResidentConfig;
use stock::repository::{Resident, StockRepository};
use stock::request::{Change, Request, RequestId};
use stock::store::PageSize;
use testkit::{RedisServer, Reply, eventually};

const SOON: Duration = Duration::from_secs(20);

/// The stream of orders that the database does not have yet.
const ORDERS: &str = "product_stock:resident:orders";

async fn open(backend: &Backend, redis: &RedisServer, locks: &Redlock) -> Arc<Resident> {
    let config = ResidentConfig::new(redis.url());
    Arc::new(
        Resident::open(backend.leased.clone(), locks.clone(), config)
            .await
            .unwrap(),
    )
}

/// A repository that writes orders only when a caller waits for them.
async fn open_lagging(backend: &Backend, redis: &RedisServer) -> Resident {
    let config = ResidentConfig {
        lag: Duration::MAX,
        ..ResidentConfig::new(redis.url())
    };
    Resident::open(backend.leased.clone(), sim_locks(), config)
        .await
        .unwrap()
}

fn lock(key: StockKey, units: u64) -> Change {
    Change::new(key, Operation::Lock, suite::quantity(units))
}

fn hash(key: StockKey) -> String {
    format!(
        "product_stock:resident:{}:{}",
        key.variant_id, key.warehouse_id
    )
}

/// Runs the whole suite with one instance and with three, and then the rush without waiting for the log.
async fn the_suite_holds(backend: &Backend) {
    let (redis, nodes) = (RedisServer::start().await.unwrap(), sim_nodes());
    let mut all = Vec::new();
    for _ in 0..3 {
        all.push(open(backend, &redis, &locks_on(&nodes)).await);
    }
    let settled =
        |resident: &Arc<Resident>| Arc::new(Settled(resident.clone())) as Arc<dyn StockRepository>;
    suite::check(settled(&all[0]), backend.store.clone()).await;
    let together: Vec<_> = all.iter().map(settled).collect();
    suite::together(&together, backend.store.clone()).await;
    let plain: Vec<_> = all
        .iter()
        .map(|resident| resident.clone() as Arc<dyn StockRepository>)
        .collect();
    suite::a_rush_sells_what_there_is(&plain, backend.store.as_ref()).await;
    for row in backend
        .store
        .residents(None, PageSize::default())
        .await
        .unwrap()
        .items
    {
        let both = all[0].reconcile(row.record.key).await.unwrap().unwrap();
        assert!(both.agrees(), "{both:?}");
    }
    assert!(all[0].refused().await.unwrap().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_suite_on_sqlite() {
    the_suite_holds(&Backend::sqlite().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_suite_on_mariadb() {
    the_suite_holds(&Backend::shared().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn container_the_suite_on_mysql() {
    let server = testkit::SqlServer::container_mysql9().await.unwrap();
    the_suite_holds(&Backend::on(server).await).await;
}

/// Other repositories refuse a resident record, and say how to release it. After that, all of them can change it.
#[tokio::test(flavor = "multi_thread")]
async fn others_refuse_a_resident_record_until_it_is_released() {
    for backend in [Backend::sqlite().await, Backend::shared().await] {
        let redis = RedisServer::start().await.unwrap();
        let resident = open(&backend, &redis, &sim_locks()).await;
        let key = suite::make(resident.as_ref(), 10).await;
        let before = Request::one(lock(key, 1)).id(RequestId::make());
        backend.row_lock().apply(before.clone()).await.unwrap();
        resident.change(lock(key, 3)).await.unwrap();
        for other in [backend.row_lock(), backend.redlocked(&sim_locks())] {
            // An earlier request still gets its first answer.
            assert!(other.apply(before.clone()).await.unwrap().replayed);
            let error = other.change(lock(key, 1)).await.unwrap_err();
            assert_eq!(error.code(), "resident", "{error:?}");
            assert!(error.to_string().contains("release"), "{error}");
        }
        assert!(resident.release(key).await.unwrap());
        assert!(!resident.release(key).await.unwrap());
        assert!(redis.keys(&hash(key)).await.is_empty());
        for other in [backend.row_lock(), backend.redlocked(&sim_locks())] {
            other.change(lock(key, 1)).await.unwrap();
        }
        // The record can become resident again, in a new epoch.
        let after = resident.change(lock(key, 1)).await.unwrap();
        assert_eq!(
            (after.version, after.levels.locked()),
            (4, 7),
            "the version is the one that was written last"
        );
        assert_eq!(resident.release_all().await.unwrap(), 1);
        let audit = suite::explained(backend.store.as_ref(), key).await;
        assert_eq!(
            (audit.record.version, audit.record.levels),
            (5, after.levels)
        );
    }
}

/// The record is released again and again while two instances sell it. No order is lost or carried out twice.
#[tokio::test(flavor = "multi_thread")]
async fn a_record_may_move_while_it_is_sold() {
    let (backend, redis) = (Backend::shared().await, RedisServer::start().await.unwrap());
    let nodes = sim_nodes();
    let both = [
        open(&backend, &redis, &locks_on(&nodes)).await,
        open(&backend, &redis, &locks_on(&nodes)).await,
    ];
    let key = suite::make(both[0].as_ref(), 1_000).await;
    let mut buyers = tokio::task::JoinSet::new();
    for number in 0..8 {
        let resident = both[number % 2].clone();
        buyers.spawn(async move {
            for _ in 0..40 {
                let request = Request::one(lock(key, 1)).id(RequestId::make());
                resident.apply(request.clone()).await.unwrap();
                assert!(resident.apply(request).await.unwrap().replayed);
            }
        });
    }
    for round in 0..10 {
        // A buyer on the other instance may make the record resident again first.
        if let Err(error) = both[round % 2].release(key).await {
            assert!(
                matches!(
                    error,
                    RepositoryError::Store(_) | RepositoryError::Overloaded
                ),
                "{error:?}"
            );
        }
    }
    buyers.join_all().await;
    both[0].settle(SOON).await.unwrap();
    let audit = suite::explained(backend.store.as_ref(), key).await;
    assert_eq!(
        (audit.record.version, audit.record.levels.locked()),
        (320, 320)
    );
}

/// A stock-take and mixed baskets release a record while two instances sell it.
#[tokio::test(flavor = "multi_thread")]
async fn records_are_counted_and_mixed_while_they_are_sold() {
    let (backend, redis) = (Backend::shared().await, RedisServer::start().await.unwrap());
    let nodes = sim_nodes();
    let both = [
        open(&backend, &redis, &locks_on(&nodes)).await,
        open(&backend, &redis, &locks_on(&nodes)).await,
    ];
    let key = suite::make(both[0].as_ref(), 1_000).await;
    let mut buyers = tokio::task::JoinSet::new();
    for number in 0..8 {
        let resident = both[number % 2].clone();
        buyers.spawn(async move {
            for _ in 0..40 {
                resident.change(lock(key, 1)).await.unwrap();
            }
        });
    }
    let change = |operation, units| Change::new(key, operation, suite::quantity(units));
    for round in 0..10 {
        both[round % 2]
            .change(change(Operation::Reset, 1_000))
            .await
            .unwrap();
        let basket = vec![
            lock(key, 2),
            change(Operation::Reserve, 2),
            change(Operation::Release, 2),
        ];
        both[round % 2].apply(Request::batch(basket)).await.unwrap();
    }
    buyers.join_all().await;
    both[0].settle(SOON).await.unwrap();
    let audit = suite::explained(backend.store.as_ref(), key).await;
    assert_eq!(
        (audit.record.levels.locked(), audit.record.levels.stock()),
        (320, 1_000)
    );
    assert!(both[0].refused().await.unwrap().is_empty());
}

/// The sync task dies after the database got an order, and before Redis knows it. The next task must not write it
/// again.
#[tokio::test(flavor = "multi_thread")]
async fn a_sync_task_that_ends_too_early_writes_nothing_twice() {
    for backend in [Backend::sqlite().await, Backend::shared().await] {
        let (redis, nodes) = (RedisServer::start().await.unwrap(), sim_nodes());
        let first = open(&backend, &redis, &locks_on(&nodes)).await;
        let key = suite::make(first.as_ref(), 100).await;
        fail::cfg("resident-before-removal", "return").unwrap();
        for _ in 0..20 {
            first
                .change(lock(key, 1).order(suite::fresh_order()))
                .await
                .unwrap();
        }
        eventually(SOON, async || {
            backend
                .store
                .read(key)
                .await
                .unwrap()
                .unwrap()
                .record
                .version
                > 0
        })
        .await;
        assert!(!redis.keys(ORDERS).await.is_empty());
        drop(first);
        fail::remove("resident-before-removal");
        let second = open(&backend, &redis, &locks_on(&nodes)).await;
        let after = second.change(lock(key, 1)).await.unwrap();
        assert_eq!(after.levels.locked(), 21);
        second.settle(SOON).await.unwrap();
        let audit = suite::explained(backend.store.as_ref(), key).await;
        assert_eq!(
            (
                audit.record.version,
                audit.record.levels,
                audit.holds.locked
            ),
            (21, after.levels, 20)
        );
        assert!(second.reconcile(key).await.unwrap().unwrap().agrees());
    }
}

/// A repeated request gets its first answer from every instance, and another request with its id is a conflict. If
/// Redis has forgotten the id, the database recognises it.
#[tokio::test(flavor = "multi_thread")]
async fn a_request_is_known_wherever_it_is() {
    let (backend, redis) = (Backend::shared().await, RedisServer::start().await.unwrap());
    let nodes = sim_nodes();
    let both = [
        open(&backend, &redis, &locks_on(&nodes)).await,
        open(&backend, &redis, &locks_on(&nodes)).await,
    ];
    let key = suite::make(both[0].as_ref(), 10).await;
    both[0].change(lock(key, 1)).await.unwrap();
    let request = Request::one(lock(key, 5).order(suite::fresh_order())).id(RequestId::make());
    let answer = both[0].apply(request.clone()).await.unwrap();
    for resident in [&both[0], &both[1]] {
        let again = resident.apply(request.clone()).await.unwrap();
        assert_eq!(
            (again.replayed, again.records[0].levels),
            (true, answer.records[0].levels)
        );
        let different = Request::one(lock(key, 1)).id(request.request_id.clone());
        assert_eq!(
            resident.apply(different).await.unwrap_err().code(),
            "request_conflict"
        );
    }
    redis
        .command(&["DEL", "product_stock:resident:requests"])
        .await
        .unwrap();
    // Only four units are left, so the order could not be placed again.
    assert!(both[1].apply(request).await.unwrap().replayed);
    let small = Request::one(lock(key, 1)).id(RequestId::make());
    both[0].apply(small.clone()).await.unwrap();
    both[0].settle(SOON).await.unwrap();
    redis
        .command(&["DEL", "product_stock:resident:requests"])
        .await
        .unwrap();
    both[1].apply(small).await.unwrap();
    both[1].settle(SOON).await.unwrap();
    let record = suite::explained(backend.store.as_ref(), key).await.record;
    assert_eq!((record.version, record.levels.locked()), (3, 7));
    assert_eq!(
        both[0].get(key).await.unwrap(),
        record,
        "its units are available again"
    );
}

/// An instance dies after it has changed the database, and before Redis knows it. Another instance can still sell these
/// units.
#[tokio::test(flavor = "multi_thread")]
async fn units_that_redis_does_not_know_of_are_sold() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let resident = open(&backend, &redis, &sim_locks()).await;
    let key = suite::make(resident.as_ref(), 10).await;
    resident.change(lock(key, 10)).await.unwrap();
    resident.settle(SOON).await.unwrap();
    let before = redis
        .command(&[
            "HMGET",
            &hash(key),
            "version",
            "available_stock",
            "locked_stock",
        ])
        .await
        .unwrap();
    resident
        .change(Change::new(key, Operation::Unlock, suite::quantity(4)))
        .await
        .unwrap();
    let Reply::List(before) = before else {
        panic!("{before:?}")
    };
    let [version, available, locked] = [0, 1, 2].map(|n| before[n].text().unwrap());
    let old = [
        "HSET",
        &hash(key),
        "version",
        version,
        "available_stock",
        available,
        "locked_stock",
        locked,
    ];
    redis.command(&old).await.unwrap();
    assert_eq!(resident.get(key).await.unwrap().levels.available(), 0);
    assert_eq!(
        resident.change(lock(key, 4)).await.unwrap().levels.locked(),
        10
    );
    let error = resident.change(lock(key, 1)).await.unwrap_err();
    assert_eq!(error.code(), "insufficient_stock", "{error:?}");
}

/// Finds values that were changed by hand in Redis or in the database.
#[tokio::test(flavor = "multi_thread")]
async fn reconcile_finds_what_was_planted() {
    let (backend, redis) = (Backend::shared().await, RedisServer::start().await.unwrap());
    let resident = open(&backend, &redis, &sim_locks()).await;
    let key = suite::make(resident.as_ref(), 10).await;
    assert_eq!(
        resident.reconcile(key).await.unwrap(),
        None,
        "not resident yet"
    );
    resident.change(lock(key, 2)).await.unwrap();
    resident.settle(SOON).await.unwrap();
    let kept_out = sync_kept_out(&redis).await;
    resident.change(lock(key, 1)).await.unwrap();
    let agrees = async || {
        let both = resident.reconcile(key).await.unwrap().unwrap();
        (both.agrees(), format!("{both:?}"))
    };
    let both = resident.reconcile(key).await.unwrap().unwrap();
    assert!(
        both.agrees() && (both.pending, both.ordered) == (1, 1),
        "{both:?}"
    );
    for (field, value) in [
        ("available_stock", "9"),
        ("version", "3"),
        ("pending", "0"),
        ("epoch", "1"),
    ] {
        let before = redis.command(&["HGET", &hash(key), field]).await.unwrap();
        redis
            .command(&["HSET", &hash(key), field, value])
            .await
            .unwrap();
        let (agrees, both) = agrees().await;
        assert!(!agrees, "{field}: {both}");
        redis
            .command(&["HSET", &hash(key), field, before.text().unwrap()])
            .await
            .unwrap();
    }
    let by_hand = async |units: &str| {
        let set = format!("stock = stock {units}, available_stock = available_stock {units}");
        backend
            .by_hand(&format!(
                "UPDATE product_stocks SET {set} WHERE variant_id = {}",
                key.variant_id
            ))
            .await;
    };
    by_hand("+ 1").await;
    assert!(!agrees().await.0);
    by_hand("- 1").await;
    assert!(agrees().await.0);
    drop(kept_out);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_redis_that_evicts_is_refused() {
    let backend = Backend::sqlite().await;
    let evicting = RedisServer::builder().arg("--maxmemory").arg("100mb");
    let redis = evicting
        .arg("--maxmemory-policy")
        .arg("allkeys-lru")
        .start()
        .await
        .unwrap();
    let config = ResidentConfig::new(redis.url());
    let error = Resident::open(backend.store.clone(), sim_locks(), config)
        .await
        .unwrap_err();
    assert_eq!(error.code(), "resident_unavailable");
    let why = std::error::Error::source(&error).unwrap().to_string();
    assert!(
        why.contains("allkeys-lru") && why.contains("noeviction"),
        "{why}"
    );
}

/// Only a limited number of orders may wait, and closing writes them.
#[tokio::test(flavor = "multi_thread")]
async fn a_full_stream_is_overloaded_and_closing_empties_it() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let config = ResidentConfig {
        backlog: 10,
        ..ResidentConfig::new(redis.url())
    };
    let resident = Resident::open(backend.store.clone(), sim_locks(), config)
        .await
        .unwrap();
    let key = suite::make(&resident, 100).await;
    let kept_out = sync_kept_out(&redis).await;
    for _ in 0..10 {
        resident.change(lock(key, 1)).await.unwrap();
    }
    let error = resident.change(lock(key, 1)).await.unwrap_err();
    assert_eq!(error.code(), "overloaded", "{error:?}");
    drop(kept_out);
    resident.close(SOON).await.unwrap();
    assert_eq!(
        suite::explained(backend.store.as_ref(), key)
            .await
            .record
            .version,
        10
    );
}

/// Blocks the sync tasks while it lives.
struct KeptOut;

impl Drop for KeptOut {
    fn drop(&mut self) {
        fail::remove("resident-kept-out");
    }
}

/// Keeps the sync tasks of this process from writing, when they are idle.
async fn sync_kept_out(redis: &RedisServer) -> KeptOut {
    let is_idle = async || matches!(redis.command(&["XLEN", ORDERS]).await, Ok(Reply::Int(0)));
    eventually(SOON, is_idle).await;
    fail::cfg("resident-kept-out", "return").unwrap();
    KeptOut
}
