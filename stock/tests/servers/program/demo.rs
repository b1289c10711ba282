//! `stock demo` on real servers.

use testkit::{RedisServer, SqlDatabase};

use crate::support::demo::{assert_only_the_first_oversold, assert_says, demo, stdout_and_stderr};

#[tokio::test]
async fn the_demo_on_five_redis_nodes_and_mariadb_oversells_only_when_unprotected() {
    let (nodes, database) = tokio::join!(RedisServer::fleet(5), SqlDatabase::shared());
    let (nodes, database) = (nodes.unwrap(), database.unwrap());
    let urls: Vec<_> = nodes.iter().map(RedisServer::url).collect();
    let variables = [
        ("REDLOCK_NODES", &*urls.join(",")),
        ("DATABASE_URL", &*database.url()),
        ("REDLOCK_RESTART_GUARD", "off"),
    ];
    let output = demo(&["--seconds", "3"], &variables).await;
    assert_only_the_first_oversold(&output);
    assert_says(&output, &["A lock on 5 nodes", "DEMO-"]);
}

#[tokio::test]
async fn the_demo_reports_lock_nodes_that_are_down_and_fails_without_a_quorum() {
    let nodes = RedisServer::fleet(2).await.unwrap();
    let (down, up) = (
        "redis://127.0.0.1:1",
        [nodes[0].url(), nodes[1].url()].join(","),
    );
    let one_is_down = format!("{down},{up}");
    let variables = [
        ("REDLOCK_NODES", &*one_is_down),
        ("REDLOCK_RESTART_GUARD", "off"),
    ];
    let output = demo(&["--seconds", "2"], &variables).await;
    assert_only_the_first_oversold(&output);
    assert_says(&output, &["Warning: redis://127.0.0.1:1"]);

    let variables = [("REDLOCK_NODES", down), ("REDLOCK_RESTART_GUARD", "off")];
    let output = demo(&["--seconds", "2"], &variables).await;
    assert_eq!(
        output.status.code(),
        Some(1),
        "{}",
        stdout_and_stderr(&output)
    );
    assert_says(&output, &["no quorum of lock nodes", down]);
}
