//! The lease of the sync task is released as soon as its instance cannot use it.

use std::time::Duration;

use stock::internals::repository::StockRepository;
use testkit::{PATIENCE, RedisServer, eventually_within};

use crate::servers::resident::lease::is_free;
use crate::support::backends::{Backend, locks_on, sim_nodes};
use crate::support::failpoints;
use crate::support::own_process::own_process;
use crate::support::records::{self, lock};
use crate::support::resident::open;

/// A lease lasts ten seconds and is renewed. Other instances do not have to wait for its end.
#[tokio::test(flavor = "multi_thread")]
async fn a_sync_task_that_fails_releases_its_lease() {
    own_process!();
    let (backend, redis, nodes) = (
        Backend::sqlite().await,
        RedisServer::start().await.unwrap(),
        sim_nodes(),
    );
    let resident = open(&backend, &redis, &locks_on(&nodes)).await;
    let key = records::make(resident.as_ref(), 10).await;
    resident.change(lock(key, 1)).await.unwrap();
    resident.wait_for_write_back(PATIENCE).await.unwrap();
    assert!(
        !is_free(&locks_on(&nodes)).await,
        "it keeps the lease while all is well"
    );
    failpoints::plant("resident-before-removal");
    resident.change(lock(key, 1)).await.unwrap();
    let others = locks_on(&nodes);
    eventually_within(Duration::from_secs(3), async || is_free(&others).await).await;
    failpoints::remove("resident-before-removal");
    resident.wait_for_write_back(PATIENCE).await.unwrap();
    assert_eq!(
        records::reconciled_audit(backend.store.as_ref(), key)
            .await
            .record
            .version,
        2
    );
}
