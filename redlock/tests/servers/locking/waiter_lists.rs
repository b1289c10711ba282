//! The lists of waiters on real servers.

use redlock::Redlock;
use testkit::{RedisServer, Reply, eventually};

use crate::support::cli::assert_status;
use crate::support::users::{rules_of_the_guide, run_with_url, user};
use crate::support::{command, connected, unguarded};

const LIST: &str = "redlock:waiters:{job}";
const PLACE_LEN: usize = 28;

async fn listed(server: &RedisServer) -> usize {
    let list = command(server, &["GET", LIST]).await;
    list.text().map_or(0, |list| list.len() / PLACE_LEN)
}

fn manager(urls: &[String]) -> Redlock {
    unguarded().nodes(urls).wait(None).build().unwrap()
}

#[tokio::test]
async fn managers_with_the_permissions_of_the_manual_line_up_and_leave_no_list() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let mut urls = Vec::new();
    for server in &servers {
        urls.push(user(server, &rules_of_the_guide()).await);
    }
    let guard = manager(&urls).lock("job").await.unwrap();
    let mut waiters = Vec::new();
    for count in 1..=4 {
        waiters.push(tokio::spawn(manager(&urls).lock("job")));
        for server in &servers {
            eventually(async || listed(server).await == count).await;
        }
    }
    let first = waiters.remove(0);
    for cancelled in waiters {
        cancelled.abort();
    }
    for server in &servers {
        eventually(async || listed(server).await == 1).await;
    }
    drop(guard);
    first.await.unwrap().unwrap().release().await.unwrap();
    for server in &servers {
        eventually(async || listed(server).await == 0).await;
        let denied = command(server, &["ACL", "LOG"]).await;
        assert!(!format!("{denied:?}").contains("waiters"), "{denied:?}");
    }
}

#[tokio::test]
async fn waiters_get_the_lock_if_the_list_is_forbidden_or_damaged() {
    let eternal = format!("{}999w", "0".repeat(24));
    let faults: [&[&str]; 5] = [
        &[
            "ACL",
            "SETUSER",
            "default",
            "resetkeys",
            "~job",
            "~warm-up",
            "~redlock:[^w]*",
        ],
        &["HSET", LIST, "field", "value"],
        &["SET", LIST, "text", "PX", "600000"],
        &["SET", LIST, &"!".repeat(PLACE_LEN), "PX", "600000"],
        &["SET", LIST, &eternal],
    ];
    for fault in faults {
        let servers = RedisServer::fleet(1).await.unwrap();
        command(&servers[0], fault).await;
        let (one, other) = (connected(&servers).await, connected(&servers).await);
        let guard = one.lock("job").await.unwrap();
        let waiting = tokio::spawn(other.lock("job"));
        let subscribed = Reply::List(vec!["redlock:released:job".into(), Reply::Int(1)]);
        let count = ["PUBSUB", "NUMSUB", "redlock:released:job"];
        eventually(async || command(&servers[0], &count).await == subscribed).await;
        guard.release().await.unwrap();
        waiting.await.unwrap().unwrap().release().await.unwrap();
        one.lock("job").await.unwrap().release().await.unwrap();
    }
}

#[tokio::test]
async fn a_full_list_keeps_its_oldest_places() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let _guard = connected(&servers).await.lock("job").await.unwrap();
    let from_the_future = |id| format!("{}{id:08}100w", "9".repeat(16));
    let full: String = (0..256).map(from_the_future).collect();
    command(&servers[0], &["SET", LIST, &full, "PX", "600000"]).await;
    let _waiting = tokio::spawn(connected(&servers).await.lock("job"));
    let is_listed = async || {
        let list = command(&servers[0], &["GET", LIST]).await;
        let list = list.text().unwrap_or_default();
        list.get(PLACE_LEN..) == Some(&full[..255 * PLACE_LEN])
    };
    eventually(is_listed).await;
}

/// Only a request that gives way cuts the ttl of the list, which then ends with its dead waiter.
#[tokio::test]
async fn the_command_gives_way_to_an_older_waiter_although_the_lock_is_free() {
    let server = RedisServer::start().await.unwrap();
    let dead_waiter = format!("{}100w", "0".repeat(24));
    command(&server, &["SET", LIST, &dead_waiter, "PX", "600000"]).await;
    let output = run_with_url(&server.url(), &["run", "job", "--", "true"]).await;
    assert_status(&output, 0);
    assert_eq!(listed(&server).await, 0);
}
