//! A job waits for nodes that may come back.

use testkit::RedisServer;

use crate::support::SECOND;
use crate::support::cli::{assert_status, output, script};

#[tokio::test]
async fn if_held_skip_still_waits_for_dead_nodes_and_then_exits_as_unavailable() {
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
