//! Common Redis and Valkey versions pass the tests of nodes.

use crate::support::{assert_works_as_node, in_container};

#[tokio::test]
async fn redis_7_passes_the_node_conformance_suite() {
    assert_works_as_node(&in_container("redis:7", "redis-server").await).await;
}

#[tokio::test]
async fn redis_8_passes_the_node_conformance_suite() {
    assert_works_as_node(&in_container("redis:8", "redis-server").await).await;
}

#[tokio::test]
async fn valkey_9_passes_the_node_conformance_suite() {
    assert_works_as_node(&in_container("valkey/valkey:9", "valkey-server").await).await;
}
