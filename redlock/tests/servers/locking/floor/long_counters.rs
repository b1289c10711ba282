//! Which clients and nodes keep counters for 24 hours, and what `preflight` says of them.

use std::time::Instant;

use redlock::Redlock;
use testkit::{PATIENCE, RedisCluster, RedisServer, eventually};

use super::TTL;
use crate::support::cli::{assert_status, json, output, script, stdout};
use crate::support::counters::{
    FLOOR, HOUR, assert_long_counter_ttl, assert_short_counter_ttl, counter_life, time_of_day,
    token_of,
};
use crate::support::managed::sharded_database;
use crate::support::users::{rules_of_the_guide, run_with_url, user};
use crate::support::{builder_for, command, commands_run, unguarded};

/// A key rule that allows locks, their counters and `redlock:max_ttl`, but not the floor.
const NARROW: &str = "~app:* ~redlock:fence:{* ~redlock:max_ttl";

fn manager(url: &str) -> Redlock {
    unguarded().nodes([url]).key_prefix("app:").build().unwrap()
}

/// Creates the user of the manual with another rule for keys. Returns its URL.
async fn user_with_keys(server: &RedisServer, keys: &str) -> String {
    let rules = rules_of_the_guide().join(" ").replace("~*", keys);
    user(server, &Vec::from_iter(rules.split(' '))).await
}

async fn note_of(redlock: &Redlock) -> String {
    let mut preflight = redlock.preflight().await;
    preflight.nodes.remove(0).long_counters.unwrap_or_default()
}

#[tokio::test]
async fn the_documented_acl_user_gets_short_lived_counters_with_either_key_pattern() {
    for keys in ["~*", "~app:* ~redlock:*"] {
        let server = RedisServer::start().await.unwrap();
        let redlock = manager(&user_with_keys(&server, keys).await);
        token_of(&redlock, "job").await;
        assert_short_counter_ttl(&server, "app:job", TTL).await;
        assert_eq!(note_of(&redlock).await, "", "{keys}");
    }
}

#[tokio::test]
async fn a_user_denied_the_token_floor_key_gets_long_lived_counters_and_a_note() {
    let server = RedisServer::start().await.unwrap();
    let redlock = manager(&user_with_keys(&server, NARROW).await);
    token_of(&redlock, "job").await;
    assert_long_counter_ttl(&server, "app:job").await;
    let note = note_of(&redlock).await;
    assert!(note.contains("allow `~redlock:*`"), "{note}");
}

#[tokio::test]
async fn locks_work_while_the_token_floor_key_is_denied_and_use_it_again_afterwards() {
    let server = RedisServer::start().await.unwrap();
    let redlock = manager(&user_with_keys(&server, "~*").await);
    let guard = redlock.lock("held").await.unwrap();
    let mut narrowing = vec!["ACL", "SETUSER", "locks", "resetkeys"];
    narrowing.extend(NARROW.split(' '));
    command(&server, &narrowing).await;
    guard.extend(TTL).await.unwrap();
    assert_long_counter_ttl(&server, "app:held").await;
    drop(redlock.try_lock("new").await.unwrap());

    command(&server, &["ACL", "SETUSER", "locks", "allkeys"]).await;
    eventually(async || {
        token_of(&redlock, "later").await;
        counter_life(&server, "app:later").await < HOUR
    })
    .await;
}

#[tokio::test]
async fn counters_become_short_lived_once_a_denied_evalsha_is_allowed() {
    let server = RedisServer::start().await.unwrap();
    let redlock = manager(&user(&server, &["~*", "&*", "+@all", "-evalsha"]).await);
    redlock.try_lock("job").await.unwrap_err();
    command(&server, &["ACL", "SETUSER", "locks", "+evalsha"]).await;
    token_of(&redlock, "job").await;
    assert_short_counter_ttl(&server, "app:job", TTL).await;
}

#[tokio::test]
async fn denied_lock_requests_recheck_token_floor_access_at_most_once_a_second() {
    let server = RedisServer::start().await.unwrap();
    let redlock = manager(&user_with_keys(&server, "~app:allowed ~redlock:*").await);
    token_of(&redlock, "allowed").await;
    // Each check begins with `SCRIPT LOAD`, which Redis 6.2 counts as `script`.
    let checks =
        async || commands_run(&server, "script|load").await + commands_run(&server, "script").await;
    let (before, start) = (checks().await, Instant::now());
    for _ in 0..30 {
        redlock.try_lock("forbidden").await.unwrap_err();
        // The attempt's release must not share a call with the next attempt.
        assert!(redlock.close(PATIENCE).await);
    }
    let checks = checks().await - before;
    assert!(checks <= 1 + start.elapsed().as_secs(), "{checks} checks");
}

#[tokio::test]
async fn a_user_denied_info_gets_long_lived_counters_and_tokens_above_the_floor() {
    let server = RedisServer::start().await.unwrap();
    let ahead = time_of_day() + 3_600_000_000;
    command(&server, &["SET", FLOOR, &format!("{ahead} {ahead}")]).await;
    let redlock = manager(&user(&server, &["~*", "&*", "+@all", "-info"]).await);
    assert_eq!(token_of(&redlock, "job").await, ahead + 1);
    assert_long_counter_ttl(&server, "app:job").await;
    let note = note_of(&redlock).await;
    assert!(note.contains("cannot read the server's clock"), "{note}");
}

#[tokio::test]
async fn sharded_servers_keep_long_lived_counters_and_get_a_preflight_note() {
    let (sharded, proxy) = sharded_database().await;
    let shard = RedisCluster::single_shard().await.unwrap();
    let whole = RedisCluster::single_shard().await.unwrap();
    for (server, url) in [
        (&sharded, format!("redis://{}", proxy.addr())),
        (&shard, shard.url()),
        (&whole, format!("redis+cluster://{}", whole.addr())),
    ] {
        let redlock = manager(&url);
        token_of(&redlock, "job").await;
        assert_long_counter_ttl(server, "app:job").await;
        assert_eq!(server.keys(FLOOR).await, [""; 0]);
        let note = note_of(&redlock).await;
        assert!(note.contains("hash slots"), "{url}: {note}");
    }
}

#[tokio::test]
async fn the_preflight_note_on_long_lived_counters_names_the_fix_and_passes_strict() {
    let servers = [RedisCluster::single_shard().await.unwrap()];
    let url = servers[0].url();
    let strict = run_with_url(&url, &["preflight", "--strict"]).await;
    assert_status(&strict, 0);
    let said = stdout(&strict);
    assert!(
        said.contains("note: ") && said.contains("remember_tokens"),
        "{said}"
    );
    let object = json(&servers, &["preflight"], 0).await;
    assert!(object["nodes"][0]["long_counters"].is_string(), "{object}");
    let remedied = run_with_url(&url, &["preflight", "--remember-tokens", "10m"]).await;
    assert_eq!(stdout(&remedied), "the only node votes\n");
}

#[tokio::test]
async fn run_and_remember_tokens_use_long_lived_counters_and_tokens_above_the_floor() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let ahead = time_of_day() + 3_600_000_000;
    let stored = format!("{ahead} {ahead}");
    command(&servers[0], &["SET", FLOOR, &stored]).await;
    let run = output(script(&servers, &[], "echo $REDLOCK_FENCE")).await;
    assert_eq!(stdout(&run), format!("{}\n", ahead + 1));
    assert_long_counter_ttl(&servers[0], "job").await;

    let redlock = builder_for(&servers)
        .remember_tokens(24 * HOUR)
        .build()
        .unwrap();
    assert_eq!(token_of(&redlock, "other").await, ahead + 1);
    assert_long_counter_ttl(&servers[0], "other").await;
    assert_eq!(
        command(&servers[0], &["GET", FLOOR]).await,
        (&*stored).into()
    );
}
