//! MySQL 9 in a container, with the same faults as a child process.

use std::time::Duration;
use testkit::{FaultError, SqlServer, StartError};
use tokio::time::timeout;

use super::listed;

#[tokio::test]
async fn a_mysql9_container_keeps_its_data_and_port_through_pause_kill_and_restart() {
    let server = SqlServer::container_mysql9().await.unwrap();
    let port = server.port();
    let ours = format!("name=testkit-{}-{port}", std::process::id());
    let ports = listed(&ours, "{{.Ports}}");
    let published: Vec<_> = ports
        .split(", ")
        .filter(|port| port.contains("->"))
        .collect();
    assert_eq!(published, [format!("127.0.0.1:{port}->3306/tcp")]);
    let direct = server.direct_url("test").await.unwrap();
    assert!(direct.contains(":3306/"), "{direct}");
    let version = server.query("test", "SELECT VERSION()").await.unwrap();
    assert!(
        version[0][0].as_ref().unwrap().starts_with("9."),
        "{version:?}"
    );
    server
        .query("test", "CREATE TABLE t (a INT PRIMARY KEY)")
        .await
        .unwrap();
    server
        .query("test", "INSERT INTO t VALUES (1)")
        .await
        .unwrap();

    server.pause().await.unwrap();
    let answer = timeout(
        Duration::from_millis(500),
        server.query("test", "SELECT a FROM t"),
    )
    .await;
    assert!(answer.is_err(), "a paused server answered");
    server.resume().await.unwrap();
    assert_eq!(
        server.query("test", "SELECT a FROM t").await.unwrap(),
        [[Some("1".to_owned())]]
    );

    server.kill().await.unwrap();
    assert!(matches!(server.pause().await, Err(FaultError::NotRunning)));
    assert!(
        server.query("test", "SELECT a FROM t").await.is_err(),
        "a killed server answered"
    );
    server.restart().await.unwrap();
    assert_eq!(
        server.query("test", "SELECT a FROM t").await.unwrap(),
        [[Some("1".to_owned())]]
    );
    server.pause().await.unwrap();
    server.restart().await.unwrap();
    assert_eq!(
        server.query("test", "SELECT a FROM t").await.unwrap(),
        [[Some("1".to_owned())]]
    );
    assert_eq!(server.port(), port);

    // A paused container must be removed too.
    server.pause().await.unwrap();
    drop(server);
    assert_eq!(listed(&ours, "{{.ID}}"), "");
}

#[tokio::test]
async fn the_error_of_an_sql_container_that_exits_at_startup_includes_its_log() {
    let error = SqlServer::builder()
        .arg("--no-such-option")
        .start_container()
        .await
        .unwrap_err();
    assert!(
        matches!(&error, StartError::Exited { log, .. } if log.contains("no-such-option")),
        "{error}"
    );
}
