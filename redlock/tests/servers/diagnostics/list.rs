//! `list` on real servers.

use redlock::{Cause, ListError, Listing};
use testkit::{RedisServer, eventually};

use crate::support::{command, commands_run, connected, lock_keys, unguarded};

/// Makes 5,000 counters of orders that were locked once, and as many of carts.
const COUNTERS: &str = "for i = 1, 5000 do for _, kind in ipairs({'order', 'cart'}) do
    redis.call('SET', 'redlock:fence:{' .. kind .. ':' .. ARGV[1] .. '-' .. i .. '}', 1) end end return 1";

fn names(listing: &Listing) -> Vec<&str> {
    listing
        .locks
        .iter()
        .map(|lock| lock.name.as_str())
        .collect()
}

#[tokio::test]
async fn list_scans_for_held_locks_among_100_000_counters_even_with_a_node_down() {
    let servers = RedisServer::fleet(3).await.unwrap();
    for server in &servers {
        for part in 0..10 {
            command(server, &["EVAL", COUNTERS, "0", &part.to_string()]).await;
        }
    }
    let (holder, redlock) = (connected(&servers).await, connected(&servers).await);
    let _guards = [
        holder.lock("order:3-17").owner("job 17").await.unwrap(),
        holder.lock_shared("order:new").await.unwrap(),
        holder.lock("cart:1").await.unwrap(),
    ];
    eventually(|| async { lock_keys(&servers).await.len() == 9 }).await;
    command(&servers[0], &["CONFIG", "RESETSTAT"]).await;

    let listing = redlock.list("order:").await.unwrap();
    assert_eq!(names(&listing), ["order:3-17", "order:new"]);
    assert_eq!(listing.locks[0].owner, "job 17");
    assert_eq!(listing.locks[1].owner, "redlock:shared");
    assert_eq!(listing.failures, []);
    assert_eq!(commands_run(&servers[0], "keys").await, 0);
    assert!(commands_run(&servers[0], "scan").await >= 100);

    servers[0].kill().await.unwrap();
    let listing = redlock.list("order:").await.unwrap();
    assert_eq!(names(&listing), ["order:3-17", "order:new"]);
    assert_eq!(listing.failures.len(), 1);
    assert_eq!(listing.failures[0].node, servers[0].url());
}

#[tokio::test]
async fn list_matches_its_prefix_literally_and_handles_names_with_braces() {
    let server = RedisServer::start().await.unwrap();
    let builder = unguarded().nodes([server.url()]).key_prefix("[app]*");
    let redlock = builder.build().unwrap();
    let all = ["*", "?b", "a", "a\\b", "a}b", "{a}", "{a}:1", "{}", "é"];
    let _guard = redlock.lock(all).await.unwrap();
    assert_eq!(names(&redlock.list("").await.unwrap()), all);
    for prefix in ["*", "?", "a\\", "{a}", "é", "b"] {
        let expected: Vec<_> = all
            .into_iter()
            .filter(|it| it.starts_with(prefix))
            .collect();
        assert_eq!(names(&redlock.list(prefix).await.unwrap()), expected);
    }
}

#[tokio::test]
async fn list_omits_application_data_and_locks_of_other_libraries() {
    let server = RedisServer::start().await.unwrap();
    let redlock = connected(std::slice::from_ref(&server)).await;
    redlock
        .lock("report")
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
    command(&server, &["SET", "report", "private"]).await;
    command(&server, &["SET", "foreign", "c0ffee", "PX", "60000"]).await;
    assert_eq!(redlock.list("").await.unwrap(), Listing::default());
}

#[tokio::test]
async fn list_fails_with_an_auth_error_when_the_user_may_not_run_scan() {
    let server = RedisServer::start().await.unwrap();
    let user = [
        "ACL", "SETUSER", "locks", "on", ">secret", "~*", "&*", "+@all", "-scan",
    ];
    command(&server, &user).await;
    let url = format!("redis://locks:secret@{}", server.addr());
    let redlock = unguarded().nodes([url]).build().unwrap();
    let error = redlock.list("").await.unwrap_err();
    let ListError::Unavailable { nodes, .. } = &error else {
        panic!("{error:?}")
    };
    assert_eq!(nodes[0].cause, Cause::Auth);
    assert!(nodes[0].detail.contains("scan"), "{error}");
}
