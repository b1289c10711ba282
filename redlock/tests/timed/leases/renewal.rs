//! A renewal that fails is tried again before the deadline.

use std::time::Duration;

use testkit::RedisServer;

use crate::support::{SECOND, millis, with_default_timeout};

#[tokio::test]
async fn a_lease_survives_a_short_outage_of_all_nodes() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = with_default_timeout(&servers).await;
    let guard = redlock.lock("job").ttl(2 * SECOND).await.unwrap();
    for server in &servers {
        server.pause().await.unwrap();
    }
    tokio::time::sleep(millis(1_000)).await;
    for server in &servers {
        server.resume().await.unwrap();
    }
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert!(
        guard.is_valid(),
        "a renewal that failed is tried again before the deadline"
    );
}
