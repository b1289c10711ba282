//! An error names the holder of a lock and the time to try again, so that a service can answer with
//! 409 or 503.

use redlock::{LockError, RestartGuard};
use testkit::RedisServer;

use crate::support::{SECOND, builder_for, command, connected, long_lived, millis};

/// The holder in an error. If the waiting time was over, the last error counts.
fn holder(error: &LockError) -> Option<&str> {
    match error {
        LockError::Contended { holder, .. } => holder.as_deref(),
        LockError::TimedOut { last, .. } => holder(last),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn a_contention_error_names_the_holder_and_its_remaining_lease_time() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let one = builder_for(&servers)
        .owner("10.0.0.7:8080")
        .build()
        .unwrap();
    let other = connected(&servers).await;
    let guard = one.lock("leader").await.unwrap();
    testkit::eventually(|| async { other.inspect("leader").await.holder().is_some() }).await;
    assert_eq!(
        other.inspect("leader").await.holder().as_deref(),
        Some("10.0.0.7:8080")
    );
    // The holder is in the same process, in another one, and has several names.
    for (request, shown) in [
        (
            one.lock("leader").wait(millis(20)),
            "this process (10.0.0.7:8080)",
        ),
        (other.lock("leader").wait(millis(200)), "10.0.0.7:8080"),
        (other.try_lock("leader"), "10.0.0.7:8080"),
        (other.try_lock(["leader", "zebra"]), "10.0.0.7:8080"),
    ] {
        let error = request.await.unwrap_err();
        assert!(error.is_contended(), "{error:?}");
        assert!(
            error
                .retry_after()
                .is_some_and(|time| time > SECOND && time <= 10 * SECOND),
            "{error:?}"
        );
        assert_eq!(holder(&error), Some("10.0.0.7:8080"), "{error:?}");
        let expected = format!("is held by {shown}; its lease runs another ");
        assert!(error.to_string().contains(&expected), "{error}");
    }
    guard.release().await.unwrap();
    assert_eq!(other.inspect("leader").await.holder(), None);
}

#[tokio::test]
async fn the_holder_is_unknown_while_no_client_has_a_quorum() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = long_lived(&servers).await;
    for (server, value) in servers.iter().zip(["x", "y", "z"]) {
        command(server, &["SET", "order:42", value, "PX", "600000"]).await;
    }
    let error = redlock.try_lock("order:42").await.unwrap_err();
    assert!(
        error.is_contended() && holder(&error).is_none(),
        "{error:?}"
    );
    assert!(
        error.to_string().contains("held by another client"),
        "{error}"
    );
    assert_eq!(redlock.inspect("order:42").await.holder(), None);
    command(&servers[1], &["SET", "order:42", "x", "PX", "600000"]).await;
    assert_eq!(
        redlock.inspect("order:42").await.holder().as_deref(),
        Some("x"),
        "a foreign value is shown whole"
    );
}

#[tokio::test]
async fn outages_are_not_contention_and_only_quarantined_nodes_give_a_retry_time() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let guarded = builder_for(&servers)
        .restart_guard(RestartGuard::MaxTtl)
        .build()
        .unwrap();
    let error = guarded.lock("order:42").wait(millis(10)).await.unwrap_err();
    assert!(!error.is_contended(), "{error:?}");
    assert!(
        error.retry_after().is_some_and(|time| time <= 12 * SECOND),
        "{error:?}"
    );
    assert!(
        error
            .to_string()
            .contains("started recently, does not vote for another"),
        "{error}"
    );
    let redlock = connected(&servers).await;
    for server in &servers[1..] {
        server.kill().await.unwrap();
    }
    let error = redlock.try_lock("order:42").await.unwrap_err();
    assert!(
        !error.is_contended() && error.retry_after().is_none(),
        "{error:?}"
    );
    let error = redlock.try_lock("").await.unwrap_err();
    assert!(
        !error.is_contended() && error.retry_after().is_none(),
        "{error:?}"
    );
}
