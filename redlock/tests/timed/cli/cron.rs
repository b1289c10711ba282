//! A job waits for nodes that may come back.

use testkit::RedisServer;

use crate::support::SECOND;
use crate::support::cli::{assert_status, output, script};

#[tokio::test]
async fn skipping_waits_for_dead_nodes_until_the_wait_is_over() {
    let servers = RedisServer::fleet(3).await.unwrap();
    for server in &servers[1..] {
        server.kill().await.unwrap();
    }
    let started = std::time::Instant::now();
    let out = output(script(
        &servers,
        &["--if-held", "skip", "--wait", "1s"],
        "exit 3",
    ))
    .await;
    assert_status(&out, 69);
    assert!(started.elapsed() >= SECOND, "nodes may come back");
}
