//! Failures of lock nodes: the sale goes on under row locks.

use std::time::Duration;

use redlock::{Redlock, RestartGuard};
use sqlx::{Connection as _, Executor as _, MySqlConnection};
use stock::internals::repository::{Engine, StockRepository};
use stock::{Change, Operation, Request};
use testkit::{PATIENCE, RedisServer, Restart, eventually};

use crate::support::backends::{Backend, lock_builder, locks};
use crate::support::figures::figure;
use crate::support::own_process::own_process;
use crate::support::records;

#[tokio::test(flavor = "multi_thread")]
async fn changes_continue_without_a_quorum_and_take_leases_again_when_it_returns() {
    let (nodes, backend) = tokio::join!(RedisServer::fleet(3), Backend::sqlite());
    let nodes = nodes.unwrap();
    let repository = Engine::group_commit(backend.leased.clone(), Some(locks(&nodes)));
    let key = records::make(&repository, 1_000_000).await;
    let has_lease = async || {
        let request = Request::one(records::lock(key, 1));
        let id = repository.apply(request).await.unwrap().request_id;
        let entries = backend.store.find_requests(&[id]).await.unwrap();
        entries[0].fence.is_some()
    };
    nodes[0].kill().await.unwrap();
    eventually(has_lease).await;
    nodes[1].kill().await.unwrap();
    // The rest of a lease may still be used.
    eventually(async || !has_lease().await).await;
    nodes[1].restart(Restart::Empty).await.unwrap();
    eventually(has_lease).await;
    records::reconciled_audit(&backend.store, key).await;
}

/// A backup delays the log entry for longer than the lease. The nodes are down, so the lease is
/// neither renewed nor replaced.
#[tokio::test(flavor = "multi_thread")]
async fn a_change_whose_lease_expired_before_commit_is_logged_without_a_fencing_token() {
    own_process!();
    stock::internals::metrics::install();
    let (nodes, backend) = tokio::join!(RedisServer::fleet(3), Backend::mariadb());
    let nodes = nodes.unwrap();
    let short = Redlock::builder()
        .nodes(nodes.iter().map(RedisServer::url))
        .ttl(Duration::from_millis(800))
        .restart_guard(RestartGuard::Off)
        .build()
        .unwrap();
    let repository =
        Engine::group_commit(backend.leased.clone(), Some(short)).with_queue_timeout(PATIENCE);
    let key = records::make(&repository, 10).await;
    let lock = Change::new(key, Operation::Lock, records::quantity(1));
    let mut backup = MySqlConnection::connect(&backend.url).await.unwrap();
    let lock_log = "LOCK TABLES product_stock_logs READ";
    backup.execute(lock_log).await.unwrap();

    let waiting = tokio::spawn({
        let repository = repository.clone();
        async move { repository.apply(Request::one(lock)).await }
    });
    // The transaction has begun under its lease. A poll of the nodes could miss so short a lease.
    let blocked = "SELECT id FROM information_schema.processlist \
                   WHERE db = DATABASE() AND state LIKE 'Waiting for table%'";
    eventually(async || !backend.run_sql(blocked).await.is_empty()).await;
    for node in &nodes {
        node.kill().await.unwrap();
    }
    tokio::time::sleep(Duration::from_secs(1)).await;
    backup.execute("UNLOCK TABLES").await.unwrap();

    let id = waiting.await.unwrap().unwrap().request_id;
    assert!(
        figure("stock_leases_total{repository=\"redlock\",end=\"lost\"}") > 0,
        "the lease was never lost"
    );
    let entries = backend.store.find_requests(&[id]).await.unwrap();
    let logged: Vec<_> = entries.iter().map(|it| (it.version, it.fence)).collect();
    assert_eq!(logged, [(1, None)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_lease_stays_on_the_lock_nodes_after_an_applied_or_rejected_change() {
    let (nodes, backend) = tokio::join!(RedisServer::fleet(3), Backend::sqlite());
    let nodes = nodes.unwrap();
    // With so long a ttl, only a release can remove a key in time.
    let ttl = 10 * PATIENCE;
    let lasting = lock_builder().nodes(nodes.iter().map(RedisServer::url));
    let repository = backend.redlocked(&lasting.ttl(ttl).max_ttl(ttl).build().unwrap());
    let count_keys = async |pattern: &str| {
        let mut found = 0;
        for node in &nodes {
            found += node.keys(pattern).await.len();
        }
        found
    };
    for (units, outcome) in [(1, Ok(1)), (100, Err("insufficient_stock"))] {
        let key = records::make(repository.as_ref(), 10).await;
        let changed = repository.change(records::lock(key, units)).await;
        let changed = changed.map(|record| record.levels.locked());
        assert_eq!(changed.map_err(|error| error.code().name()), outcome);
        // A lease leaves the counter of its fencing tokens behind.
        let counters = count_keys(&format!("redlock:*{}*", key.lock_key())).await;
        assert!(counters >= 2, "locking {units} took no lease");
        // A majority has confirmed the release. The last node may get it later.
        eventually(async || count_keys("lock:*").await == 0).await;
    }
}
