//! A node that has lost keys does not vote, and one that has lost none is not held up.

use std::assert_matches;

use futures_util::future::join_all;
use redlock::{Builder, Cause, LockError, Redlock, RestartGuard};
use testkit::{PATIENCE, RedisBuilder, RedisServer, Reply, eventually};

use crate::support::accidents::{assert_no_accident_gives_a_second_holder, set_policy};
use crate::support::managed::{rewriting_proxy, sharded_database};
use crate::support::users::{rules_of_the_guide, user};
use crate::support::{LONG_TTL, NODE_TIMEOUT, SECOND, command, is_redis_6, lock_keys, warm_up};

const MARKER: &str = "redlock:fence:marker:0";

/// Returns a builder whose restart guard lasts about two seconds.
fn builder(url: &str) -> Builder {
    let builder = Redlock::builder().nodes([url]).ttl(SECOND).max_ttl(SECOND);
    builder.node_timeout(NODE_TIMEOUT).wait(PATIENCE)
}

fn client(url: &str) -> Redlock {
    builder(url).build().unwrap()
}

/// Starts a server, and returns when its uptime is longer than the restart guard of [`builder`].
async fn aged_server() -> RedisServer {
    aged(RedisServer::builder()).await
}

async fn aged(settings: RedisBuilder) -> RedisServer {
    let server = settings.start().await.unwrap();
    let observer = builder(&server.url()).observer().build().unwrap();
    // The clocks agree only to within the time of a response, so leave a second to spare.
    assert!(observer.ready(PATIENCE).await);
    tokio::time::sleep(SECOND).await;
    server
}

async fn locks_at_once(redlock: &Redlock) {
    let guard = redlock.try_lock("app:job").await.unwrap();
    guard.release().await.unwrap();
}

async fn marker(server: &RedisServer) -> Reply {
    command(server, &["GET", MARKER]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn no_flush_eviction_restart_or_failover_gives_a_second_holder() {
    assert_no_accident_gives_a_second_holder().await;
}

#[tokio::test]
async fn a_server_that_has_never_run_set_grants_its_first_lock_at_once() {
    let narrow = rules_of_the_guide()
        .join(" ")
        .replace("~*", "~app:* ~redlock:*");
    let cases = [rules_of_the_guide().join(" "), narrow].map(async |rules| {
        let server = aged_server().await;
        assert_eq!(marker(&server).await, Reply::Nil, "observers write none");
        let url = user(&server, &Vec::from_iter(rules.split(' '))).await;
        locks_at_once(&client(&url)).await;
        let first = marker(&server).await;
        assert!(first.text().unwrap().contains("run_id:"), "{first:?}");
        assert_eq!(
            command(&server, &["ACL", "LOG"]).await,
            Reply::List(Vec::new())
        );

        command(&server, &["CONFIG", "RESETSTAT"]).await;
        command(&server, &["SCRIPT", "FLUSH"]).await;
        locks_at_once(&client(&url)).await;
        assert_eq!(marker(&server).await, first);
    });
    join_all(cases).await;
}

#[tokio::test]
async fn looking_at_an_unused_server_does_not_delay_its_first_lock() {
    let server = aged_server().await;
    command(&server, &["HSET", "data", "of", "another program"]).await;
    let observer = builder(&server.url()).observer().build().unwrap();
    assert_eq!(observer.inspect("app:job").await.holder(), None);
    assert_eq!(observer.list("").await.unwrap().locks, []);
    let preflight = observer.preflight().await;
    assert!(preflight.has_quorum(), "{preflight}");
    locks_at_once(&client(&server.url())).await;
}

#[tokio::test]
async fn a_server_that_has_run_set_pauses_its_first_lock_once() {
    let server = aged_server().await;
    // Another library's lock, which is lost without a trace in the statistics of flushes.
    command(&server, &["SET", "job", "theirs", "NX", "PX", "1000"]).await;
    command(&server, &["DEL", "job"]).await;
    let redlock = client(&server.url());
    let error = redlock.try_lock("job").await.unwrap_err();
    assert!(error.to_string().contains("may have lost keys"), "{error}");
    redlock.lock("job").await.unwrap().release().await.unwrap();
    locks_at_once(&client(&server.url())).await;
}

#[tokio::test]
async fn locks_go_on_while_a_neighbour_flushes_or_swaps_other_databases() {
    let server = aged_server().await;
    let url = server.url() + "/3";
    let connected = client(&url);
    locks_at_once(&connected).await;
    for accident in ["FLUSHDB", "SWAPDB 0 1", "SWAPDB 0 1"] {
        command(&server, &Vec::from_iter(accident.split(' '))).await;
        // The neighbour's own locks replace the marker in its database.
        warm_up(&client(&server.url())).await;
        locks_at_once(&connected).await;
        locks_at_once(&client(&url)).await;
    }
}

#[tokio::test]
async fn a_database_that_is_swapped_with_another_ones_locks_does_not_vote() {
    let server = aged_server().await;
    locks_at_once(&client(&server.url())).await;
    let neighbour = client(&(server.url() + "/1"));
    neighbour
        .lock("job")
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
    command(&server, &["SWAPDB", "0", "1"]).await;
    let error = client(&server.url()).try_lock("job").await.unwrap_err();
    assert!(error.to_string().contains("may have lost keys"), "{error}");
    assert!(
        error.retry_after().is_some_and(|left| left > SECOND),
        "{error}"
    );
}

#[tokio::test]
async fn a_database_that_is_swapped_back_does_not_vote() {
    let server = aged_server().await;
    let url = user(&server, &rules_of_the_guide()).await;
    locks_at_once(&client(&url)).await;
    for _ in 0..3 {
        command(&server, &["SWAPDB", "0", "1"]).await;
        let redlock = client(&url);
        let error = redlock.try_lock("job").await.unwrap_err();
        assert!(error.to_string().contains("may have lost keys"), "{error}");
        redlock.lock("job").await.unwrap().release().await.unwrap();
        locks_at_once(&client(&url)).await;
    }
}

#[tokio::test]
async fn users_with_and_without_info_settle_on_one_marker() {
    let server = aged_server().await;
    let without_info = user(&server, &["~*", "&*", "+@all", "-info"]).await;
    let urls = [without_info, server.url()];
    let clients = urls.each_ref().map(|url| client(url));
    for redlock in clients.iter().chain(&clients) {
        redlock.lock("job").await.unwrap().release().await.unwrap();
    }
    let settled = marker(&server).await;
    for (url, connected) in urls.iter().zip(&clients) {
        locks_at_once(&client(url)).await;
        assert!(connected.preflight().await.has_quorum());
    }
    assert_eq!(marker(&server).await, settled);
    let warnings = clients[0].preflight().await.warnings.join("\n");
    assert!(
        warnings.contains("INFO is not permitted in scripts") && warnings.contains("snapshot"),
        "{warnings}"
    );
}

#[tokio::test]
async fn after_a_flush_a_rival_with_a_shorter_max_ttl_waits_for_the_holders_lease() {
    let cases = ["+info", "-info"].map(async |info| {
        let server = aged_server().await;
        let url = user(&server, &["~*", "&*", "+@all", info]).await;
        let holder = builder(&server.url()).ttl(12 * SECOND).max_ttl(12 * SECOND);
        let holder = holder.restart_guard(RestartGuard::Off).build().unwrap();
        // The holder has just reported its `max_ttl`, and does so again only after 5 s.
        let held = holder.lock("job").renew(false).await.unwrap();
        command(&server, &["FLUSHALL"]).await;
        let _second = client(&url).lock("job").await.unwrap();
        assert!(!held.is_valid(), "two holders with {info}");
    });
    join_all(cases).await;
}

#[tokio::test]
async fn preflight_names_each_fact_that_a_servers_info_lacks() {
    const CASES: [(&str, &str); 2] = [
        ("master_replid2", "master_replid9"),
        ("evicted_keys", "evicted_kids"),
    ];
    let server = aged_server().await;
    for change in CASES.chunks(1) {
        let proxy = rewriting_proxy(&server, change).await;
        let observer = builder(&format!("redis://{}", proxy.addr())).observer();
        let preflight = observer.build().unwrap().preflight().await;
        let [warning] = &preflight.warnings[..] else {
            panic!("{preflight}")
        };
        let words = format!("INFO has no {}", change[0].0);
        assert!(warning.contains(&words), "{warning}");
    }
}

/// A marker's ttl grows if the node's clock is set back.
#[tokio::test]
async fn a_marker_from_the_future_or_a_damaged_one_costs_one_restart_guard() {
    let cases = [
        &["PEXPIRE", MARKER, "99999999999"][..],
        &["PERSIST", MARKER],
        &[
            "EVAL",
            "redis.call('DEL', KEYS[1]) redis.call('HSET', KEYS[1], 1, 1)",
            "1",
            MARKER,
        ],
    ];
    let cases = cases.map(async |damage| {
        let server = aged_server().await;
        locks_at_once(&client(&server.url())).await;
        let first = marker(&server).await;
        command(&server, damage).await;
        client(&server.url())
            .lock("job")
            .await
            .unwrap()
            .release()
            .await
            .unwrap();
        assert_ne!(marker(&server).await, first, "{damage:?}");
        locks_at_once(&client(&server.url())).await;
    });
    join_all(cases).await;
}

#[tokio::test]
async fn a_full_node_gets_its_marker_and_votes_as_soon_as_it_has_room() {
    let server = aged(RedisServer::builder().arg("--maxmemory").arg("1")).await;
    let redlock = client(&server.url());
    let error = redlock.try_lock("job").await.unwrap_err();
    assert!(error.to_string().contains("OOM"), "{error}");
    assert_ne!(marker(&server).await, Reply::Nil);
    command(&server, &["CONFIG", "SET", "maxmemory", "0"]).await;
    locks_at_once(&redlock).await;
}

#[tokio::test]
async fn a_node_that_cannot_write_its_marker_reports_why_and_votes_only_after_the_guard() {
    let server = aged_server().await;
    // Scripts of Redis 6.2 ignore `min-replicas-to-write`.
    if is_redis_6(&server).await {
        return;
    }
    let redlock = client(&server.url());
    locks_at_once(&redlock).await;
    command(&server, &["DEL", MARKER]).await;
    command(&server, &["CONFIG", "SET", "min-replicas-to-write", "1"]).await;
    let error = redlock.try_lock("job").await.unwrap_err();
    assert!(error.to_string().contains("NOREPLICAS"), "{error}");

    // Only the client knows that there was a marker, and a new connection must not forget it.
    command(&server, &["CLIENT", "KILL", "TYPE", "normal"]).await;
    warm_up(&redlock).await;
    assert_eq!(redlock.node_status()[0].1, Some(Cause::NotReady));
    command(&server, &["CONFIG", "SET", "min-replicas-to-write", "0"]).await;
    eventually(async || marker(&server).await != Reply::Nil).await;
    let left = command(&server, &["PTTL", MARKER]).await.int().unwrap();
    assert!(
        left > 94_608_000_000 - 2_500,
        "the marker is backdated: {left}"
    );
    redlock.lock("job").await.unwrap().release().await.unwrap();
}

#[tokio::test]
async fn renewals_and_releases_survive_a_call_with_a_stale_marker() {
    let server = RedisServer::start().await.unwrap();
    set_policy(&server, "volatile-ttl").await;
    // The leases outlive the keys that are evicted, and the restart guard is much shorter.
    let builder = builder(&server.url())
        .ttl(12 * LONG_TTL)
        .max_ttl(12 * LONG_TTL);
    let redlock = builder
        .restart_guard(RestartGuard::For(2 * SECOND))
        .build()
        .unwrap();
    let kept = redlock.lock("kept").await.unwrap();
    let released = redlock.lock("released").await.unwrap();
    server.evict().await.unwrap();
    let attempts =
        join_all((0..20).map(|number| redlock.try_lock(format!("new:{number}")).into_future()));
    let (attempts, renewal, release) =
        tokio::join!(attempts, kept.extend(12 * LONG_TTL), released.release());
    for attempt in attempts {
        assert_matches!(attempt, Err(LockError::Unavailable { .. }));
    }
    renewal.unwrap();
    release.unwrap();
    assert_eq!(lock_keys(&[server]).await, ["kept"]);
}

#[tokio::test]
async fn locks_work_with_a_warning_where_the_marker_is_forbidden_or_in_another_slot() {
    let (server, (_shard, proxy)) = tokio::join!(aged_server(), sharded_database());
    let keys = "~app:* ~redlock-* ~redlock:max_ttl ~redlock:fence:{* ~redlock:fence:[ft]* &* +@all";
    let restricted = user(&server, &Vec::from_iter(keys.split(' '))).await;
    for (url, words) in [
        (restricted, "allow `~redlock:*`"),
        (format!("redis://{}", proxy.addr()), "has hash slots"),
    ] {
        let redlock = client(&url);
        redlock
            .lock("app:job")
            .await
            .unwrap()
            .release()
            .await
            .unwrap();
        let preflight = redlock.preflight().await;
        assert!(preflight.has_quorum(), "{preflight}");
        assert!(preflight.warnings.join("\n").contains(words), "{preflight}");
    }
}

#[tokio::test]
async fn a_client_without_a_restart_guard_sends_no_marker_but_an_observers_preflight_does() {
    let server = aged_server().await;
    let unguarded = builder(&server.url()).restart_guard(RestartGuard::Off);
    let unguarded = unguarded.build().unwrap();
    locks_at_once(&unguarded).await;
    assert!(unguarded.preflight().await.has_quorum());
    assert_eq!(marker(&server).await, Reply::Nil);

    command(&server, &["FLUSHALL"]).await;
    let observer = builder(&server.url()).observer().build().unwrap();
    let preflight = observer.preflight().await;
    assert!(!preflight.has_quorum(), "{preflight}");
    assert!(
        preflight.to_string().contains("may have lost keys"),
        "{preflight}"
    );
}
