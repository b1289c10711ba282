//! Records move between Redis and the database.

use std::assert_matches;
use std::time::Duration;

use stock::internals::repository::RepositoryError;
use stock::internals::repository::ResidentConfig;
use stock::internals::repository::{Resident, StockRepository};
use stock::{Change, Operation, Request, RequestId};
use testkit::{PATIENCE, RedisServer, eventually};

use crate::support::backends::{Backend, locks_on, sim_locks, sim_nodes};
use crate::support::records::{self, lock};
use crate::support::resident::{hash, open};

/// Other repositories refuse a resident record, and say how to release it. After that, all of them
/// can change it.
#[tokio::test(flavor = "multi_thread")]
async fn other_repositories_reject_changes_to_a_resident_record_until_its_release() {
    for backend in [Backend::sqlite().await, Backend::mariadb().await] {
        let redis = RedisServer::start().await.unwrap();
        let resident = open(&backend, &redis, &sim_locks()).await;
        let key = records::make(resident.as_ref(), 10).await;
        let before = Request::one(lock(key, 1)).id(RequestId::generate());
        backend.row_lock().apply(before.clone()).await.unwrap();
        resident.change(lock(key, 3)).await.unwrap();
        for other in [backend.row_lock(), backend.redlocked(&sim_locks())] {
            // An earlier request still gets its first answer.
            assert!(other.apply(before.clone()).await.unwrap().replayed);
            let error = other.change(lock(key, 1)).await.unwrap_err();
            assert_eq!(error.code(), "resident", "{error:?}");
            assert!(error.to_string().contains("release"), "{error}");
        }
        assert_eq!(resident.release(&[key]).await.unwrap(), 1);
        assert_eq!(resident.release(&[key]).await.unwrap(), 0);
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
        assert_eq!(resident.release(&[key]).await.unwrap(), 1);
        let audit = records::reconciled_audit(backend.store.as_ref(), key).await;
        assert_eq!(
            (audit.record.version, audit.record.levels),
            (5, after.levels)
        );
    }
}

/// The record is released again and again while two instances sell it. No order is lost or carried
/// out twice.
#[tokio::test(flavor = "multi_thread")]
async fn releasing_a_resident_record_during_a_sale_loses_and_duplicates_no_order() {
    let (backend, redis) = (
        Backend::mariadb().await,
        RedisServer::start().await.unwrap(),
    );
    let nodes = sim_nodes();
    let both = [
        open(&backend, &redis, &locks_on(&nodes)).await,
        open(&backend, &redis, &locks_on(&nodes)).await,
    ];
    let key = records::make(both[0].as_ref(), 1_000).await;
    let mut buyers = tokio::task::JoinSet::new();
    for number in 0..8 {
        let resident = both[number % 2].clone();
        buyers.spawn(async move {
            for _ in 0..40 {
                let request = Request::one(lock(key, 1)).id(RequestId::generate());
                resident.apply(request.clone()).await.unwrap();
                assert!(resident.apply(request).await.unwrap().replayed);
            }
        });
    }
    for round in 0..10 {
        // A buyer on the other instance may make the record resident again first.
        if let Err(error) = both[round % 2].release(&[key]).await {
            assert_matches!(
                error,
                RepositoryError::Store(_) | RepositoryError::Overloaded
            );
        }
    }
    buyers.join_all().await;
    both[0].wait_for_write_back(PATIENCE).await.unwrap();
    let audit = records::reconciled_audit(backend.store.as_ref(), key).await;
    assert_eq!(
        (audit.record.version, audit.record.levels.locked()),
        (320, 320)
    );
}

/// A stock-take and mixed baskets release a record while two instances sell it.
#[tokio::test(flavor = "multi_thread")]
async fn stock_takes_and_mixed_batches_during_a_sale_lose_no_resident_order() {
    let (backend, redis) = (
        Backend::mariadb().await,
        RedisServer::start().await.unwrap(),
    );
    let nodes = sim_nodes();
    let both = [
        open(&backend, &redis, &locks_on(&nodes)).await,
        open(&backend, &redis, &locks_on(&nodes)).await,
    ];
    let key = records::make(both[0].as_ref(), 1_000).await;
    let mut buyers = tokio::task::JoinSet::new();
    for number in 0..8 {
        let resident = both[number % 2].clone();
        buyers.spawn(async move {
            for _ in 0..40 {
                resident.change(lock(key, 1)).await.unwrap();
            }
        });
    }
    let change = |operation, units| Change::new(key, operation, records::quantity(units));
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
    both[0].wait_for_write_back(PATIENCE).await.unwrap();
    let audit = records::reconciled_audit(backend.store.as_ref(), key).await;
    assert_eq!(
        (audit.record.levels.locked(), audit.record.levels.stock()),
        (320, 1_000)
    );
    assert!(both[0].rejected_orders().await.unwrap().is_empty());
}

/// A stock-take waits so long for its lease that its mark expires, and a buyer makes the record
/// resident again.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_is_accepted_during_a_slow_stock_take_can_be_paid() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let nodes = sim_nodes();
    let config = ResidentConfig {
        lag: Duration::MAX,
        ..ResidentConfig::new(redis.url())
    };
    let resident = Resident::open(backend.leased.clone(), locks_on(&nodes), config);
    let resident = resident.await.unwrap();
    let key = records::make(&resident, 10).await;
    resident.change(lock(key, 1)).await.unwrap();
    resident.wait_for_write_back(PATIENCE).await.unwrap();
    let other_client = locks_on(&nodes);
    let lease = other_client.lock(key.lock_key()).await.unwrap();

    let order = records::fresh_order();
    let buy = async {
        let is_released = async || {
            let row = backend.store.read(key).await.unwrap().unwrap();
            row.resident_epoch.is_none()
        };
        eventually(is_released).await;
        let is_bought = async || {
            // The mark of the stock-take expires. It may be renewed before the buyer comes.
            redis.command(&["DEL", &hash(key)]).await.unwrap();
            let request = Request::one(lock(key, 2).order(order.clone()));
            let request = request.id(RequestId::new("bought").unwrap());
            let bought = tokio::time::timeout(Duration::from_secs(1), resident.apply(request));
            bought.await.is_ok_and(|bought| bought.is_ok())
        };
        eventually(is_bought).await;
        drop(lease);
    };
    let count = resident.change(Change::new(key, Operation::Reset, records::quantity(20)));
    let (counted, ()) = tokio::join!(count, buy);
    assert_eq!(counted.unwrap().levels.locked(), 3);

    let pay = Change::new(key, Operation::Reserve, records::quantity(2)).order(order);
    let levels = resident.change(pay).await.unwrap().levels;
    assert_eq!((levels.available(), levels.reserved()), (17, 2));
}
