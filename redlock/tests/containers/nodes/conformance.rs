//! Common Redis and Valkey versions pass the tests of nodes.

use crate::support::{in_container, keeps_the_rules};

#[tokio::test]
async fn redis_7_passes_the_node_conformance_suite() {
    keeps_the_rules(&in_container("redis:7", "redis-server").await).await;
}

#[tokio::test]
async fn redis_8_passes_the_node_conformance_suite() {
    keeps_the_rules(&in_container("redis:8", "redis-server").await).await;
}

#[tokio::test]
async fn valkey_9_passes_the_node_conformance_suite() {
    keeps_the_rules(&in_container("valkey/valkey:9", "valkey-server").await).await;
}
