//! The oldest supported server. `cargo xtask test --long` provides a program or an image.

use testkit::RedisServer;

use crate::support::agreement::compare;
use crate::support::full_node::serves_held_leases_when_full;
use crate::support::users::{each_rule_of_the_guide, restricted_users};
use crate::support::{command, keeps_the_rules};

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
async fn it_passes_the_tests_of_a_node() {
    keeps_the_rules(&start().await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn it_answers_like_a_simulated_node() {
    compare(start().await).await;
}

#[tokio::test]
async fn the_user_of_the_guide_with_each_permission_missing_in_turn() {
    each_rule_of_the_guide(&start().await).await;
}

#[tokio::test]
async fn users_who_may_only_read_or_only_use_some_keys() {
    restricted_users(&start().await).await;
}

#[tokio::test]
async fn a_full_server_serves_held_leases_and_says_that_it_is_full() {
    serves_held_leases_when_full(&start().await).await;
}
