//! Shared locks: many readers or one writer.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;

use futures_util::future::join_all;
use redlock::LossReason;
use testkit::{PATIENCE, RedisServer};

use crate::support::cli::{output, redlock, stderr, stdout};
use crate::support::{
    LEFTOVER_LOCK, LONG_TTL, SECOND, command, connected, extended_on, lock_keys, long_lived,
    millis, renewed,
};

#[tokio::test]
async fn readers_keep_every_writer_out_and_writers_every_reader() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let (one, other) = (connected(&servers).await, connected(&servers).await);
    let written = one.lock("catalog").await.unwrap();
    let before = written.fence();
    let refused = other
        .lock_shared("catalog")
        .wait(millis(20))
        .await
        .unwrap_err();
    assert!(refused.is_contended(), "{refused}");
    written.release().await.unwrap();

    let readers = [
        one.lock_shared("catalog").await.unwrap(),
        other.lock_shared("catalog").await.unwrap(),
    ];
    assert!(
        readers
            .iter()
            .all(|reader| reader.fence() > before && reader.is_valid())
    );
    let refused = one.try_lock("catalog").await.unwrap_err();
    assert!(
        refused.to_string().contains("held by readers;"),
        "{refused}"
    );
    let state = one.inspect("catalog").await.state();
    assert_eq!(state.to_string(), "held by readers");
    assert_eq!(state.owner(), Some("redlock:shared"));
    let listed = stdout(&output(redlock(&servers, &["list"])).await);
    assert!(listed.starts_with("catalog: held by readers;"), "{listed}");
    let line = ["run", "catalog", "--wait", "1500ms", "--", "true"];
    let said = stderr(&output(redlock(&servers, &line)).await);
    assert!(
        said.contains("waiting for `catalog`, held by readers\n"),
        "{said}"
    );
    // This is how Redlock clients in other languages set their locks.
    for server in &servers {
        let foreign = server
            .command(&["SET", "catalog", "theirs", "NX", "PX", "1000"])
            .await
            .unwrap();
        assert_eq!(foreign, testkit::Reply::Nil);
    }
    let largest = readers.iter().map(|reader| reader.fence()).max().unwrap();
    for reader in readers {
        reader.release().await.unwrap();
    }
    let writer = other.lock("catalog").await.unwrap();
    assert!(
        writer.fence() > largest,
        "a writer gets a larger token than the readers before it"
    );
    writer.release().await.unwrap();

    for server in &servers {
        command(
            server,
            &["SET", "catalog", LEFTOVER_LOCK, "NX", "PX", "60000"],
        )
        .await;
    }
    let refused = other
        .lock_shared("catalog")
        .wait(millis(20))
        .await
        .unwrap_err();
    assert!(
        refused
            .to_string()
            .contains("held or awaited by a crashed host"),
        "{refused}"
    );
}

#[tokio::test]
async fn shared_locks_are_renewed_and_restored_on_a_node_that_lost_them() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let (one, other) = (connected(&servers).await, connected(&servers).await);
    let readers = [
        one.lock_shared("catalog").await.unwrap(),
        other.lock_shared("catalog").await.unwrap(),
    ];
    join_all(readers.iter().map(renewed)).await;
    for reader in &readers {
        reader.renew_fast();
    }
    extended_on(&servers[0], "catalog").await;
    // One server after the other loses its data, and gets the readers back with the next renewal.
    for server in &servers {
        command(server, &["FLUSHALL"]).await;
        testkit::eventually(|| async {
            server
                .command(&["GET", "catalog"])
                .await
                .unwrap()
                .text()
                .is_some_and(|value| value.lines().count() == 5)
        })
        .await;
    }
    for reader in &readers {
        renewed(reader).await;
    }
    assert!(readers.iter().all(|reader| reader.is_valid()));
    let inspection = one.inspect("catalog").await;
    assert_eq!(inspection.holder().as_deref(), Some("redlock:shared"));
}

#[tokio::test]
async fn a_shared_lock_that_all_nodes_have_lost_is_not_restored() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = long_lived(&servers).await;
    let reader = redlock.lock_shared("catalog").renew(false).await.unwrap();
    testkit::eventually(|| async { lock_keys(&servers).await.len() == 3 }).await;
    for server in &servers {
        command(server, &["DEL", "catalog"]).await;
    }
    reader.extend(LONG_TTL).await.unwrap_err();
    assert_eq!(reader.lost().await, LossReason::Quorum);
    testkit::eventually(|| async { lock_keys(&servers).await.is_empty() }).await;
}

/// Without the writer's mark the readers would never leave the lock free.
#[tokio::test]
async fn a_waiting_writer_is_served_while_readers_come_and_go() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let managers = [long_lived(&servers).await, long_lived(&servers).await];
    let is_served = AtomicBool::new(false);
    let readers = managers.iter().cycle().take(8).map(async |redlock| {
        while !is_served.load(SeqCst) {
            let reader = redlock
                .lock_shared("catalog")
                .wait(20 * SECOND)
                .await
                .unwrap();
            tokio::time::sleep(millis(50)).await;
            drop(reader);
        }
    });
    let writer = async {
        tokio::time::sleep(millis(100)).await;
        let writer = managers[0].lock("catalog").wait(10 * SECOND).await;
        is_served.store(true, SeqCst);
        writer.unwrap().release().await.unwrap();
    };
    tokio::join!(join_all(readers), writer);
    for redlock in managers {
        assert!(redlock.close(PATIENCE).await);
    }
    testkit::eventually(|| async { lock_keys(&servers).await.is_empty() }).await;
}

#[tokio::test]
async fn a_reader_that_meets_a_persisted_shared_lock_sets_no_writers_mark() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let (one, other) = (long_lived(&servers).await, long_lived(&servers).await);
    let _reader = one.lock_shared("catalog").await.unwrap();
    for server in &servers {
        testkit::eventually(async || {
            command(server, &["PERSIST", "catalog"]).await.int() == Some(1)
        })
        .await;
    }
    let waiting = tokio::spawn(other.lock_shared("catalog").wait(SECOND));
    while !waiting.is_finished() {
        assert_eq!(servers[0].keys("redlock:wanted:*").await, [""; 0]);
    }
    let error = waiting.await.unwrap().unwrap_err();
    assert!(error.to_string().contains("never expires"), "{error}");
}
