//! Newer servers also serve held leases at `maxmemory`.

use crate::support::full_node::serves_held_leases_when_full;
use crate::support::in_container;

#[tokio::test]
async fn redis_8() {
    serves_held_leases_when_full(&in_container("redis:8", "redis-server").await).await;
}

#[tokio::test]
async fn valkey_9() {
    serves_held_leases_when_full(&in_container("valkey/valkey:9", "valkey-server").await).await;
}
