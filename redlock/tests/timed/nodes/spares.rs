//! How many spare connections a client opens to a server that does not respond.

use testkit::RedisServer;

use crate::support::{builder_for, command, commands_run, millis, renewed};

#[tokio::test]
async fn a_node_that_pauses_writes_gets_at_most_two_spare_connections_at_a_time() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = builder_for(&servers).build().unwrap();
    let guard = redlock.lock("job").await.unwrap();
    command(&servers[0], &["CLIENT", "PAUSE", "60000", "WRITE"]).await;
    guard.renew_fast();
    let mut most = 0;
    while guard.validity() > millis(5_500) {
        let clients = command(&servers[0], &["CLIENT", "LIST"]).await;
        let clients = clients.text().unwrap().lines();
        // The test's own connections have run CLIENT last.
        let of_the_manager = clients.filter(|line| !line.contains("cmd=client"));
        most = most.max(of_the_manager.count());
        tokio::time::sleep(millis(50)).await;
    }
    command(&servers[0], &["CLIENT", "UNPAUSE"]).await;
    renewed(&guard).await;
    assert_eq!(most, 3, "the connection and its spares");
    let connections = commands_run(&servers[0], "hello").await;
    assert!(connections <= 9, "{connections}");
}
