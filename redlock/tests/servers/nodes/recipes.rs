//! The recipes of the guide and the programs of the comparison work.

use std::cell::RefCell;

use testkit::{RedisServer, Reply, eventually};

use crate::support::cli::Notes;
use crate::support::recipes::passwords::rotating_node;
use crate::support::recipes::sentinel::sentinel_node;
use crate::support::recipes::{with_redlock, with_rslock};
use crate::support::topologies::Sentinel;
use crate::support::{SECOND, command, lock_keys, over, unguarded};

#[tokio::test]
async fn a_held_lock_survives_a_new_password_and_the_loss_of_all_connections() {
    let (servers, notes) = (RedisServer::fleet(3).await.unwrap(), Notes::new());
    std::fs::write(notes.path("password"), "first\n").unwrap();
    let mut builder = unguarded();
    for server in &servers {
        let user = [
            "ACL", "SETUSER", "locks", "on", ">first", "~*", "&*", "+@all",
        ];
        command(server, &user).await;
        let url = format!("redis://locks@{}", server.addr());
        builder = builder.node(rotating_node(&url, notes.path("password")).unwrap());
    }
    let ttl = 60 * SECOND;
    let redlock = builder.ttl(ttl).max_ttl(ttl).build().unwrap();
    let guard = redlock.lock("import").await.unwrap();
    eventually(30 * SECOND, || async {
        lock_keys(&servers).await.len() == 3
    })
    .await;

    std::fs::write(notes.path("password"), "second\n").unwrap();
    for server in &servers {
        command(server, &["ACL", "SETUSER", "locks", "resetpass", ">second"]).await;
    }
    let cut = servers
        .iter()
        .map(|server| command(server, &["CLIENT", "KILL", "USER", "locks"]));
    for killed in futures_util::future::join_all(cut).await {
        assert_eq!(killed.int(), Some(1));
    }

    eventually(30 * SECOND, || async { guard.extend(ttl).await.is_ok() }).await;
    let other = over(&servers).build().unwrap();
    assert!(other.try_lock("import").await.unwrap_err().is_contended());
    guard.release().await.unwrap();
}

#[tokio::test]
async fn a_node_behind_sentinel_follows_a_failover() {
    let master = RedisServer::start().await.unwrap();
    let replica = RedisServer::start().await.unwrap();
    let port = master.port().to_string();
    command(&master, &["CONFIG", "SET", "repl-diskless-sync-delay", "0"]).await;
    command(&replica, &["REPLICAOF", "127.0.0.1", &port]).await;
    eventually(60 * SECOND, || async {
        let info = command(&replica, &["INFO", "replication"]).await;
        info.text().unwrap().contains("master_link_status:up")
    })
    .await;
    let sentinel = Sentinel::start(&format!("sentinel monitor locks 127.0.0.1 {port} 1")).await;
    let node = sentinel_node(vec![sentinel.url()], "locks").unwrap();
    let redlock = unguarded().node(node).wait(60 * SECOND).build().unwrap();
    let first = redlock.lock("before").await.unwrap();
    assert_eq!(master.keys("before").await, ["before"]);
    first.release().await.unwrap();

    // The Sentinel refuses until it has met the replica.
    eventually(90 * SECOND, || async {
        sentinel.command(&["SENTINEL", "FAILOVER", "locks"]).await == Reply::from("OK")
    })
    .await;
    // When it promotes the replica, the Sentinel closes the connections of all clients, also this one.
    eventually(90 * SECOND, || async {
        let info = replica.command(&["INFO", "replication"]).await;
        info.is_ok_and(|info| info.text().unwrap().contains("role:master"))
    })
    .await;
    master.kill().await.unwrap();

    let _second = redlock.lock("after").await.unwrap();
    assert_eq!(replica.keys("after").await, ["after"]);
}

#[tokio::test]
async fn both_programs_of_the_comparison_write_their_pages_under_the_lock() {
    let server = RedisServer::start().await.unwrap();
    let pages = RefCell::new(Vec::new());
    let write = async |page| {
        assert_eq!(server.keys("import").await, ["import"]);
        pages.borrow_mut().push(page);
    };
    let fenced = async |page, token: i64| {
        assert!(token > 0);
        write(page).await;
    };
    with_redlock::import(vec![server.url()], fenced)
        .await
        .unwrap();
    with_rslock::import(vec![server.url()], &write)
        .await
        .unwrap();
    assert_eq!(*pages.borrow(), [0, 1, 2, 0, 1, 2]);
}
