//! `close` does not wait for a release that cannot arrive.

use std::time::Instant;

use testkit::RedisServer;

use crate::support::{SECOND, connected, lock_keys};

#[tokio::test]
async fn closing_does_not_wait_for_a_dead_node_of_three() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = connected(&servers).await;
    let guard = redlock.lock("order:42").await.unwrap();
    testkit::eventually(|| async { lock_keys(&servers).await.len() == 3 }).await;
    servers[2].kill().await.unwrap();
    drop(guard);
    let asked = Instant::now();
    let closed = redlock.close(5 * SECOND).await;
    println!("{closed} after {:?}", asked.elapsed());
    assert!(closed, "a quorum has the release");
    assert!(asked.elapsed() < 3 * SECOND, "{:?}", asked.elapsed());
    assert_eq!(lock_keys(&servers[..2]).await, Vec::<String>::new());
}
