//! Servers from environment variables.

use testkit::{FaultError, RedisServer, Reply, SqlServer, StartError};

#[tokio::test]
async fn an_external_redis_given_by_url_is_used_but_never_killed() {
    let real = RedisServer::builder()
        .arg("--requirepass")
        .arg("secret")
        .start()
        .await
        .unwrap();
    let url = format!("redis://:secret@127.0.0.1:{}/3", real.port());
    let named = RedisServer::named(&url).unwrap();
    assert_eq!(named.url(), url);
    assert_eq!(
        named.command(&["SET", "k", "v"]).await.unwrap(),
        Reply::from("OK")
    );
    assert!(
        real.keys("*").await.is_empty(),
        "it went to another database"
    );
    assert_eq!(named.keys("*").await, ["k"]);
    assert!(matches!(
        named.kill().await,
        Err(FaultError::NotOurs { .. })
    ));
    drop(named);
    assert_eq!(real.command(&["PING"]).await.unwrap(), Reply::from("PONG"));
}

#[tokio::test]
async fn an_external_database_given_by_url_is_used_but_never_restarted() {
    let real = SqlServer::start().await.unwrap();
    let sql = "CREATE USER u@'127.0.0.1' IDENTIFIED BY 'secret'";
    real.query("", sql).await.unwrap();
    real.query("", "GRANT ALL ON *.* TO u@'127.0.0.1'")
        .await
        .unwrap();
    let url = format!("mysql://u:secret@127.0.0.1:{}/test", real.port());
    let named = SqlServer::named(&url).unwrap();
    named.create_database("other").await.unwrap();
    assert_eq!(
        named.url("other"),
        format!("mysql://u:secret@127.0.0.1:{}/other", real.port())
    );
    let rows = named
        .query("other", "SELECT CURRENT_USER(), NULL")
        .await
        .unwrap();
    assert_eq!(rows, [[Some("u@127.0.0.1".to_owned()), None]]);
    assert!(matches!(
        named.restart().await,
        Err(FaultError::NotOurs { .. })
    ));
    drop(named);
    assert!(real.query("other", "SELECT 1").await.is_ok());
}

#[test]
fn an_invalid_url_for_an_external_test_server_is_rejected() {
    for url in ["", "localhost:6379", "http://127.0.0.1"] {
        assert!(
            matches!(RedisServer::named(url), Err(StartError::Named { .. })),
            "{url}"
        );
        assert!(
            matches!(SqlServer::named(url), Err(StartError::Named { .. })),
            "{url}"
        );
    }
}
