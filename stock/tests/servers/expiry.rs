//! Expired holds: instances that take turns, lock nodes that are down, and payments at the last
//! moment.

mod effort;
mod failures;
mod obstacles;

use std::sync::Arc;
use std::time::Duration;

use stock::internals::repository::StockRepository;
use stock::{Change, Operation, OrderId, StockKey};
use testkit::{RedisServer, eventually};

use crate::support::backends::{Backend, migrated, sim_locks};
use crate::support::expiry::{expired, fast_expiry, hold};
use crate::support::program::Service;
use crate::support::records::{make, quantity, reconciled_audit};

/// A named lock in the database decides which instance has the turn. It is free when the instance
/// ends.
#[tokio::test(flavor = "multi_thread")]
async fn only_one_instance_at_a_time_runs_the_hold_expiry() {
    let backend = Backend::mariadb().await;
    let other = migrated(&backend.url).await;
    let expiry = fast_expiry(backend.row_lock());
    for ends in [true, false] {
        let turn = other.expiry_lock().await.unwrap().expect("it is free");
        assert_eq!(expiry.pass().await.unwrap(), None);
        if ends {
            turn.release().await;
        } else {
            drop(turn);
        }
        eventually(async || expiry.pass().await.unwrap().is_some()).await;
    }
}

/// Two services share a database. While the test has the turn, neither of them unlocks a hold.
/// Afterwards each hold is unlocked once, by one of them.
async fn two_services_take_turns(backend: &Backend, settings: &[(&str, &str)]) {
    let repository = backend.row_lock();
    let key = make(repository.as_ref(), 100).await;
    let (first, second) = tokio::join!(Service::start(settings), Service::start(settings));
    let services = [first, second];
    // Taken only now, because the server ends a connection after eleven seconds of silence.
    let turn = loop {
        if let Some(turn) = backend.store.expiry_lock().await.unwrap() {
            break turn;
        }
    };
    futures_util::future::join_all((0..20).map(|_| hold(repository.as_ref(), key))).await;
    expired(backend, 20).await;
    for service in &services {
        let elsewhere = service
            .figure("stock_sweeps_total{outcome=\"elsewhere\"}")
            .await;
        let more = async || {
            service
                .figure("stock_sweeps_total{outcome=\"elsewhere\"}")
                .await
                > elsewhere
        };
        eventually(more).await;
    }
    let levels = backend.row_lock().get(key).await.unwrap().levels;
    assert_eq!(
        levels.locked(),
        40,
        "an instance has unlocked them out of turn"
    );
    turn.release().await;
    eventually(async || backend.row_lock().get(key).await.unwrap().levels.locked() == 0).await;
    let ended = async || {
        let figure = "stock_swept_holds_total{outcome=\"expired\"}";
        services[0].figure(figure).await + services[1].figure(figure).await
    };
    // Services count a hold when they get the answer to COMMIT. Other sessions may see the change
    // earlier.
    eventually(async || ended().await >= 20.0).await;
    assert_eq!(
        (
            ended().await,
            reconciled_audit(backend.store.as_ref(), key)
                .await
                .log
                .entries
        ),
        (20.0, 40)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn two_instances_respect_the_expiry_lock_and_unlock_each_hold_once() {
    let (nodes, backend) = tokio::join!(RedisServer::fleet(3), Backend::mariadb());
    let nodes = nodes.unwrap();
    let urls = nodes
        .iter()
        .map(RedisServer::url)
        .collect::<Vec<_>>()
        .join(",");
    for kind in ["redlock", "row-lock"] {
        let settings = [
            ("DATABASE_URL", &*backend.url),
            ("REDLOCK_NODES", &*urls),
            ("REDLOCK_RESTART_GUARD", "off"),
            ("STOCK_REPOSITORY", kind),
        ];
        two_services_take_turns(&backend, &settings).await;
    }
}

/// Expired holds are unlocked even if no lock node answers.
#[tokio::test(flavor = "multi_thread")]
async fn expired_holds_are_unlocked_while_all_lock_nodes_are_down() {
    let backend = Backend::mariadb().await;
    let key = make(backend.row_lock().as_ref(), 100).await;
    for kind in ["row-lock", "redlock"] {
        let nodes = "redis://127.0.0.1:1,redis://127.0.0.1:2,redis://127.0.0.1:3";
        let settings = [
            ("DATABASE_URL", &*backend.url),
            ("STOCK_REPOSITORY", kind),
            ("REDLOCK_NODES", nodes),
        ];
        hold(backend.row_lock().as_ref(), key).await;
        expired(&backend, 1).await;
        let _service = Service::start(&settings).await;
        eventually(async || backend.row_lock().get(key).await.unwrap().levels.locked() == 0).await;
    }
}

/// Two instances unlock holds all the time, and every order pays just when its hold expires. Each
/// order must either pay or lose its units, and never both.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_that_races_with_the_expiry_is_either_applied_or_rejected() {
    let backend = Backend::mariadb().await;
    let repositories = [backend.row_lock(), backend.redlocked(&sim_locks())];
    let [row_lock, redlocked] = repositories.map(|repository| last_moments(&backend, repository));
    tokio::join!(row_lock, redlocked);
}

async fn last_moments(backend: &Backend, repository: Arc<dyn StockRepository>) {
    let key = make(repository.as_ref(), 1_000).await;
    let tasks: Vec<_> = (0..2)
        .map(|_| {
            let expiry = fast_expiry(repository.clone());
            tokio::spawn(async move { match expiry.run().await {} })
        })
        .collect();
    let (mut orders, mut paid) = (0, 0);
    // On a busy machine all payments of a round may be early, or all late. The next round spreads
    // them wider.
    for (first, step) in [(900, 50), (0, 200), (0, 600)] {
        let mut payments = tokio::task::JoinSet::new();
        for number in 0..40 {
            // Orders are placed one by one, so that they do not time out in the queue for a
            // connection.
            let order = hold(repository.as_ref(), key).await;
            payments.spawn(pay_after(
                repository.clone(),
                key,
                order,
                Duration::from_millis(first + number * step),
            ));
            orders += 1;
        }
        paid += payments
            .join_all()
            .await
            .into_iter()
            .filter(|paid| *paid)
            .count() as u64;
        if (1..orders).contains(&paid) {
            break;
        }
    }
    // Unpaid units are available again.
    eventually(|| async { repository.get(key).await.unwrap().levels.locked() == 0 }).await;
    tasks.iter().for_each(tokio::task::JoinHandle::abort);
    let levels = reconciled_audit(backend.store.as_ref(), key)
        .await
        .record
        .levels;
    assert_eq!(
        (levels.available(), levels.reserved()),
        (1_000 - 2 * paid, 2 * paid)
    );
    assert!(
        (1..orders).contains(&paid),
        "{paid} of {orders} paid: the payments were all too early or too late"
    );
}

/// Pays for an order after `delay`. Returns false if its hold has expired.
async fn pay_after(
    repository: Arc<dyn StockRepository>,
    key: StockKey,
    order: OrderId,
    delay: Duration,
) -> bool {
    tokio::time::sleep(delay).await;
    let paid = repository
        .change(Change::new(key, Operation::Reserve, quantity(2)).order(order))
        .await;
    paid.inspect_err(|error| assert_eq!(error.code(), "hold_expired", "{error}"))
        .is_ok()
}
