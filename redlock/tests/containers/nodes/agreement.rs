//! Valkey and a simulated node give the same answers.

use crate::support::agreement::compare;
use crate::support::in_container;
use crate::support::list_agreement::compare_lists;

/// Valkey now has its own implementation of scripts.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_simulated_node_gives_the_same_replies_as_valkey_9() {
    compare(in_container("valkey/valkey:9", "valkey-server").await).await;
}

#[tokio::test]
async fn the_simulated_node_keeps_the_same_lists_of_waiters_as_redis_8_and_valkey_9() {
    compare_lists(&in_container("redis:8", "redis-server").await).await;
    compare_lists(&in_container("valkey/valkey:9", "valkey-server").await).await;
}
