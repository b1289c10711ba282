//! Common Redis and Valkey versions pass the tests of nodes.

use crate::support::{in_container, keeps_the_rules};

#[tokio::test]
async fn redis_7() {
    keeps_the_rules(&in_container("redis:7", "redis-server").await).await;
}

#[tokio::test]
async fn redis_8() {
    keeps_the_rules(&in_container("redis:8", "redis-server").await).await;
}

#[tokio::test]
async fn valkey_9() {
    keeps_the_rules(&in_container("valkey/valkey:9", "valkey-server").await).await;
}
