//! The sync task, and differences between Redis and the database.

use stock::internals::repository::ResidentConfig;
use stock::internals::repository::{Resident, StockRepository};
use stock::{Change, Operation, Request, RequestId};
use testkit::{PATIENCE, RedisServer, Reply, eventually};

use crate::support::backends::{Backend, locks_on, sim_locks, sim_nodes};
use crate::support::failpoints;
use crate::support::own_process::own_process;
use crate::support::records::{self, lock};
use crate::support::resident::{ORDERS, hash, open, pause_sync};

/// The sync task dies after the database got an order, and before Redis knows it. The next task
/// must not write it again.
#[tokio::test(flavor = "multi_thread")]
async fn no_order_is_written_twice_if_the_sync_task_dies_after_its_commit() {
    own_process!();
    for backend in [Backend::sqlite().await, Backend::mariadb().await] {
        let (redis, nodes) = (RedisServer::start().await.unwrap(), sim_nodes());
        let first = open(&backend, &redis, &locks_on(&nodes)).await;
        let key = records::make(first.as_ref(), 100).await;
        failpoints::plant("resident-before-removal");
        for _ in 0..20 {
            first
                .change(lock(key, 1).order(records::fresh_order()))
                .await
                .unwrap();
        }
        eventually(async || {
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
        failpoints::remove("resident-before-removal");
        let second = open(&backend, &redis, &locks_on(&nodes)).await;
        let after = second.change(lock(key, 1)).await.unwrap();
        assert_eq!(after.levels.locked(), 21);
        second.wait_for_write_back(PATIENCE).await.unwrap();
        let audit = records::reconciled_audit(backend.store.as_ref(), key).await;
        assert_eq!(
            (
                audit.record.version,
                audit.record.levels,
                audit.holds.locked
            ),
            (21, after.levels, 20)
        );
        assert!(second.reconcile(&[key]).await.unwrap()[0].agrees());
    }
}

/// A repeated request gets its first answer from every instance, and another request with its id is
/// a conflict. If Redis has forgotten the id, the database recognises it.
#[tokio::test(flavor = "multi_thread")]
async fn a_retried_resident_order_is_applied_once_even_if_redis_forgot_its_id() {
    let (backend, redis) = (
        Backend::mariadb().await,
        RedisServer::start().await.unwrap(),
    );
    let nodes = sim_nodes();
    let both = [
        open(&backend, &redis, &locks_on(&nodes)).await,
        open(&backend, &redis, &locks_on(&nodes)).await,
    ];
    let key = records::make(both[0].as_ref(), 10).await;
    both[0].change(lock(key, 1)).await.unwrap();
    let request =
        Request::one(lock(key, 5).order(records::fresh_order())).id(RequestId::generate());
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
    let small = Request::one(lock(key, 1)).id(RequestId::generate());
    both[0].apply(small.clone()).await.unwrap();
    both[0].wait_for_write_back(PATIENCE).await.unwrap();
    redis
        .command(&["DEL", "product_stock:resident:requests"])
        .await
        .unwrap();
    both[1].apply(small).await.unwrap();
    both[1].wait_for_write_back(PATIENCE).await.unwrap();
    let record = records::reconciled_audit(backend.store.as_ref(), key)
        .await
        .record;
    assert_eq!((record.version, record.levels.locked()), (3, 7));
    assert_eq!(
        both[0].get(key).await.unwrap(),
        record,
        "its units are available again"
    );
}

/// An instance dies after it has changed the database, and before Redis knows it. Another instance
/// can still sell these units.
#[tokio::test(flavor = "multi_thread")]
async fn units_freed_in_the_database_are_sold_even_if_redis_missed_the_change() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let resident = open(&backend, &redis, &sim_locks()).await;
    let key = records::make(resident.as_ref(), 10).await;
    resident.change(lock(key, 10)).await.unwrap();
    resident.wait_for_write_back(PATIENCE).await.unwrap();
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
        .change(Change::new(key, Operation::Unlock, records::quantity(4)))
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
async fn reconcile_detects_values_changed_by_hand_in_redis_or_the_database() {
    own_process!();
    let (backend, redis) = (
        Backend::mariadb().await,
        RedisServer::start().await.unwrap(),
    );
    let resident = open(&backend, &redis, &sim_locks()).await;
    let key = records::make(resident.as_ref(), 10).await;
    assert_eq!(
        resident.reconcile(&[key]).await.unwrap().pop(),
        None,
        "not resident yet"
    );
    resident.change(lock(key, 2)).await.unwrap();
    resident.wait_for_write_back(PATIENCE).await.unwrap();
    let kept_out = pause_sync(&redis).await;
    resident.change(lock(key, 1)).await.unwrap();
    let agrees = async || {
        let both = resident.reconcile(&[key]).await.unwrap()[0];
        (both.agrees(), format!("{both:?}"))
    };
    let both = resident.reconcile(&[key]).await.unwrap()[0];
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
            .run_sql(&format!(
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
async fn resident_orders_are_written_even_if_the_redis_user_may_not_publish() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let no_channels = ["ACL", "SETUSER", "default", "resetchannels"];
    redis.command(&no_channels).await.unwrap();
    let resident = open(&backend, &redis, &sim_locks()).await;
    let key = records::make(resident.as_ref(), 10).await;
    resident.change(lock(key, 3)).await.unwrap();
    resident.wait_for_write_back(PATIENCE).await.unwrap();
    assert_eq!(resident.get(key).await.unwrap().levels.locked(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn resident_mode_rejects_a_redis_with_an_eviction_policy() {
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
async fn a_full_backlog_rejects_orders_as_overloaded_and_is_written_on_close() {
    own_process!();
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let config = ResidentConfig {
        backlog: 10,
        ..ResidentConfig::new(redis.url())
    };
    let resident = Resident::open(backend.store.clone(), sim_locks(), config)
        .await
        .unwrap();
    let key = records::make(&resident, 100).await;
    let kept_out = pause_sync(&redis).await;
    for _ in 0..10 {
        resident.change(lock(key, 1)).await.unwrap();
    }
    let error = resident.change(lock(key, 1)).await.unwrap_err();
    assert_eq!(error.code(), "overloaded", "{error:?}");
    drop(kept_out);
    resident.close(PATIENCE).await.unwrap();
    assert_eq!(
        records::reconciled_audit(backend.store.as_ref(), key)
            .await
            .record
            .version,
        10
    );
}
