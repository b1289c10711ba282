//! The oldest supported server. `cargo xtask test --long` provides a program or an image.

use testkit::RedisServer;

use crate::support::agreement::compare;
use crate::support::full_node::serves_held_leases_when_full;
use crate::support::list_agreement::compare_lists;
use crate::support::shard_accidents::{Accident, Setup, assert_no_second_holder};
use crate::support::users::{check_documented_acl_rules, check_restricted_users};
use crate::support::{assert_works_as_node, command};

async fn start() -> RedisServer {
    let builder = RedisServer::builder().image("redis:6.2", "redis-server");
    let server = match std::env::var("TESTKIT_REDIS_6_2") {
        Ok(program) => builder.program(program).start().await,
        Err(_) => builder.start_container().await,
    };
    let server = server.expect("TESTKIT_REDIS_6_2 names the program, or the image is there");
    let info = command(&server, &["INFO", "server"]).await;
    assert!(info.text().unwrap().contains("redis_version:6.2."));
    server
}

#[tokio::test]
async fn redis_6_2_passes_the_node_conformance_suite() {
    assert_works_as_node(&start().await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn redis_6_2_responds_like_a_simulated_node() {
    compare(start().await).await;
}

#[tokio::test]
async fn redis_6_2_keeps_the_same_lists_of_waiters_as_a_simulated_node() {
    compare_lists(&start().await).await;
}

#[tokio::test]
async fn on_redis_6_2_each_missing_acl_permission_has_the_expected_effect() {
    check_documented_acl_rules(&start().await).await;
}

#[tokio::test]
async fn on_redis_6_2_restricted_acl_users_can_lock_or_get_a_permission_error() {
    check_restricted_users(&start().await).await;
}

#[tokio::test]
async fn redis_6_2_out_of_memory_serves_held_leases_and_reports_that_it_is_full() {
    serves_held_leases_when_full(&start().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_flush_or_failover_of_a_shard_with_redis_6_2_gives_a_second_holder() {
    // The servers of a cluster do not find each other in containers.
    let Ok(program) = std::env::var("TESTKIT_REDIS_6_2") else {
        return;
    };
    let accidents = [Accident::Flush, Accident::LossyFailover];
    let builder = RedisServer::builder().program(program);
    assert_no_second_holder(builder, Setup::ThreeShards, &accidents).await;
}
