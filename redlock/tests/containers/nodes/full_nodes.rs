//! Newer servers also serve held leases at `maxmemory`.

use crate::support::full_node::serves_held_leases_when_full;
use crate::support::in_container;

#[tokio::test]
async fn held_leases_are_renewed_and_released_on_redis_8_at_maxmemory() {
    serves_held_leases_when_full(&in_container("redis:8", "redis-server").await).await;
}

#[tokio::test]
async fn held_leases_are_renewed_and_released_on_valkey_9_at_maxmemory() {
    serves_held_leases_when_full(&in_container("valkey/valkey:9", "valkey-server").await).await;
}
