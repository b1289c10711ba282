//! Failures of lock nodes: an outage and a lost lease change nothing.

use std::time::Duration;

use redlock::{Redlock, RestartGuard};
use stock::operation::Operation;
use stock::repository::{Redlocked, StockRepository};
use stock::request::{Change, Request, RequestId};
use testkit::RedisServer;

use crate::support::backends::{Backend, locks};
use crate::support::figures::figure;
use crate::support::own_process::own_process;
use crate::support::records;

#[tokio::test(flavor = "multi_thread")]
async fn lock_nodes_that_are_down_are_no_contention() {
    let (nodes, backend) = tokio::join!(RedisServer::fleet(3), Backend::sqlite());
    let nodes = nodes.unwrap();
    let repository = Redlocked::new(backend.leased.clone(), locks(&nodes));
    let key = records::make(&repository, 1_000_000).await;
    repository
        .change(Change::new(key, Operation::Lock, records::quantity(1)))
        .await
        .unwrap();

    nodes[0].kill().await.unwrap();
    let after = repository
        .change(Change::new(key, Operation::Lock, records::quantity(1)))
        .await
        .unwrap();
    assert_eq!(after.version, 2, "a minority may be down");

    nodes[1].kill().await.unwrap();
    // The rest of a lease may still be used, but not for long.
    let mut version = 2;
    let refused = async {
        loop {
            match repository
                .change(Change::new(key, Operation::Lock, records::quantity(1)))
                .await
            {
                Ok(after) => version = after.version,
                Err(error) => break error,
            }
        }
    };
    let error = tokio::time::timeout(Duration::from_secs(10), refused)
        .await
        .expect("the lease is not used for ever");
    assert_eq!(error.code(), "locks_unavailable", "{error:?}");
    assert_eq!(repository.get(key).await.unwrap().version, version);
}

/// Another writer delays the log entry for longer than the lease. The nodes are down, so the lease is neither renewed
/// nor replaced.
#[tokio::test(flavor = "multi_thread")]
async fn a_lease_that_ran_out_before_the_commit_writes_nothing() {
    own_process!();
    stock::metrics::install();
    let (nodes, backend) = tokio::join!(RedisServer::fleet(3), Backend::mariadb());
    let nodes = nodes.unwrap();
    let short = Redlock::builder()
        .nodes(nodes.iter().map(RedisServer::url))
        .ttl(Duration::from_millis(800))
        .restart_guard(RestartGuard::Off)
        .build()
        .unwrap();
    let repository = Redlocked::new(backend.leased.clone(), short).wait(Duration::from_secs(5));
    let (key, other) = (
        records::make(&repository, 10).await,
        records::make(&repository, 10).await,
    );
    let (id, lock) = (RequestId::make(), |key| {
        Change::new(key, Operation::Lock, records::quantity(1))
    });
    let mut holder = backend.store.begin().await.unwrap();
    let row = holder.lock_rows(&[other]).await.unwrap()[0];
    holder
        .append(&[row
            .change(&lock(other), None, None, (&id, 0))
            .unwrap()
            .entry])
        .await
        .unwrap();

    let waiting = tokio::spawn({
        let repository = repository.clone();
        async move { repository.apply(Request::one(lock(key)).id(id)).await }
    });
    for node in &nodes {
        testkit::eventually(Duration::from_secs(10), || async {
            !node.keys("lock:*").await.is_empty()
        })
        .await;
    }
    for node in &nodes {
        node.kill().await.unwrap();
    }
    tokio::time::sleep(Duration::from_secs(1)).await;
    holder.rollback().await;

    let error = waiting.await.unwrap().unwrap_err();
    assert_eq!(error.code(), "locks_unavailable", "{error:?}");
    assert!(
        figure("stock_leases_total{repository=\"redlock\",end=\"lost\"}") > 0,
        "the lease was never lost"
    );
    assert_eq!(
        repository.get(key).await.unwrap().version,
        0,
        "nothing was written"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn no_lock_outlives_its_operation() {
    let (nodes, backend) = tokio::join!(RedisServer::fleet(3), Backend::sqlite());
    let nodes = nodes.unwrap();
    let repository = backend.redlocked(&locks(&nodes));
    let key = records::make(repository.as_ref(), 10).await;
    for units in [1, 100] {
        let _ = repository
            .change(Change::new(key, Operation::Lock, records::quantity(units)))
            .await;
    }
    // A majority has confirmed the release. The last node may get it later.
    testkit::eventually(Duration::from_secs(5), async || {
        let mut left = 0;
        for node in &nodes {
            left += node.keys("lock:*").await.len();
        }
        left == 0
    })
    .await;
}
