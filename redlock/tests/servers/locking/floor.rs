//! Counters expire after a minute, and the node's floor stands in for them.

mod long_counters;

use std::time::Duration;

use futures_util::future::try_join_all;
use redlock::internals::ask;
use redlock::internals::{Claim, Reply, Request};
use redlock::{FencingToken, RedisNode};
use testkit::{RedisServer, eventually};

use crate::support::counters::{
    FLOOR, HOUR, MINUTE, TIMER, assert_long_counter_ttl, assert_not_ahead,
    assert_short_counter_ttl, counter_life, counters, let_time_pass, time_of_day, token_of,
};
use crate::support::full_node::fill;
use crate::support::sentinels::{three_sentinels_of, url_of};
use crate::support::{builder_for, command, connected, renewed, unguarded};

const TTL: Duration = Duration::from_secs(10);

/// Returns the token that `server` grants a client whose clock stands in 1970.
async fn granted_to_a_slow_client(server: &RedisServer, claim: Claim, span: u32) -> u64 {
    let request = Request::Acquire {
        claim: claim.into(),
        ttl: TTL,
        proposal: FencingToken::new(1).unwrap(),
        span,
    };
    match ask(&RedisNode::open(&server.url()).unwrap(), request).await {
        Ok(Reply::Granted { token }) => token.get(),
        other => panic!("{other:?}"),
    }
}

fn claim(name: &str) -> Claim {
    Claim::new([name.to_owned()].into(), "slow")
}

#[tokio::test]
async fn fencing_counters_of_every_kind_of_lock_expire_a_minute_after_the_lease() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = connected(&servers).await;
    let leases = [
        redlock.lock("alone").await.unwrap(),
        redlock.lock(["one", "two"]).await.unwrap(),
        redlock.lock_shared("read").await.unwrap(),
    ];
    let assert_all_short = async || {
        for name in ["alone", "one", "two", "read"] {
            assert_short_counter_ttl(&servers[0], name, TTL).await;
        }
    };
    assert_all_short().await;
    for lease in &leases {
        lease.extend(TTL).await.unwrap();
    }
    assert_all_short().await;
    try_join_all(leases.map(redlock::Guard::release))
        .await
        .unwrap();
    assert_all_short().await;

    let_time_pass(&servers[0], TTL + MINUTE).await;
    assert_eq!(servers[0].keys("*").await, [FLOOR]);
}

#[tokio::test]
async fn a_lease_handed_between_tasks_leaves_a_short_lived_fencing_counter() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = connected(&servers).await;
    let turns = (0..20).map(async |_| {
        let guard = redlock.lock("job").await?;
        tokio::task::yield_now().await;
        anyhow::Ok(guard.fence().get())
    });
    let tokens = try_join_all(turns).await.unwrap();
    let is_handed_on = |pair: &[u64]| pair[1] == pair[0] + 1;
    assert!(tokens.windows(2).any(is_handed_on), "{tokens:?}");
    assert_short_counter_ttl(&servers[0], "job", TTL).await;
}

#[tokio::test]
async fn lease_restores_and_token_write_backs_leave_short_lived_fencing_counters() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = connected(&servers).await;
    let leases = [
        redlock.lock("written").await.unwrap(),
        redlock.lock_shared("read").await.unwrap(),
    ];
    eventually(async || counters(&servers[0]).await == 2).await;
    command(&servers[0], &["FLUSHALL"]).await;
    eventually(async || counters(&servers[0]).await == 2).await;
    for name in ["written", "read"] {
        assert_short_counter_ttl(&servers[0], name, TTL).await;
    }
    drop(leases);

    servers[2].kill().await.unwrap();
    let ahead = time_of_day() + 900_000;
    let counter = "redlock:fence:{differs}";
    command(&servers[0], &["SET", counter, &ahead.to_string()]).await;
    assert!(token_of(&redlock, "differs").await > ahead);
    for server in &servers[..2] {
        assert_short_counter_ttl(server, "differs", TTL).await;
    }
}

#[tokio::test]
async fn fencing_counters_do_not_pile_up_when_a_new_name_is_locked_each_minute() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = connected(&servers).await;
    for order in 0..10 {
        let before = time_of_day();
        assert!(token_of(&redlock, &format!("order:{order}")).await >= before);
        assert!(counters(&servers[0]).await <= 2, "at order {order}");
        let_time_pass(&servers[0], MINUTE).await;
    }
}

#[tokio::test]
async fn fencing_counters_are_short_lived_on_a_primary_behind_sentinels() {
    let primary = RedisServer::start().await.unwrap();
    let sentinels = three_sentinels_of(&primary).await;
    let builder = unguarded().nodes([url_of(&sentinels)]);
    token_of(&builder.build().unwrap(), "job").await;
    assert_short_counter_ttl(&primary, "job", TTL).await;
}

#[tokio::test]
async fn a_granted_token_range_stays_above_an_expired_fencing_counter() {
    for (is_reader, span) in [(false, 1), (false, 256), (true, 1)] {
        for has_restarted_timer in [false, true] {
            let servers = RedisServer::fleet(1).await.unwrap();
            let redlock = connected(&servers).await;
            let last = token_of(&redlock, "job").await;
            let_time_pass(&servers[0], TTL + MINUTE).await;
            assert_eq!(counters(&servers[0]).await, 0);
            if has_restarted_timer {
                token_of(&redlock, "other").await;
            }
            let claim = if is_reader {
                claim("job").shared()
            } else {
                claim("job")
            };
            let top = granted_to_a_slow_client(&servers[0], claim, span).await;
            assert!(top >= last + u64::from(span), "{top} after {last}");
        }
    }
}

#[tokio::test]
async fn a_stale_restored_counter_does_not_lower_tokens_below_the_nodes_floor() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let last = token_of(&connected(&servers).await, "job").await;
    let_time_pass(&servers[0], TTL + MINUTE).await;
    let earlier = (last - 1_000).to_string();
    command(&servers[0], &["SET", "redlock:fence:{job}", &earlier]).await;
    assert!(granted_to_a_slow_client(&servers[0], claim("job"), 1).await > last);
}

/// A timer has such a time after the node's clock was set back, or after an operator's `PERSIST`.
#[tokio::test]
async fn a_token_floor_timer_with_an_excessive_or_missing_ttl_counts_as_expired() {
    for change in [&["EXPIRE", TIMER, "3600"][..], &["PERSIST", TIMER]] {
        let servers = RedisServer::fleet(1).await.unwrap();
        let redlock = connected(&servers).await;
        let last = token_of(&redlock, "job").await;
        command(&servers[0], change).await;
        token_of(&redlock, "other").await;
        let left = command(&servers[0], &["TTL", TIMER]).await.int().unwrap();
        assert!((0..=50).contains(&left), "{change:?}: {left}");
        assert!(granted_to_a_slow_client(&servers[0], claim("new"), 1).await > last);
    }
}

#[tokio::test]
async fn a_large_fence_floor_does_not_raise_the_tokens_of_other_locks() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = connected(&servers).await;
    let ahead = time_of_day() + 3_600_000_000;
    let guard = redlock.lock("job").fence_floor(ahead).await.unwrap();
    assert_long_counter_ttl(&servers[0], "job").await;
    guard.extend(TTL).await.unwrap();
    assert_long_counter_ttl(&servers[0], "job").await;
    guard.release().await.unwrap();

    let_time_pass(&servers[0], TTL + MINUTE).await;
    assert_not_ahead(token_of(&redlock, "other").await);
    assert!(token_of(&connected(&servers).await, "job").await > ahead + 1);
}

/// A client whose clock is ahead leaves such counters.
#[tokio::test]
async fn counters_ahead_of_the_clock_do_not_raise_the_tokens_of_other_locks() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = connected(&servers).await;
    let start = time_of_day();
    for step in 1..=400 {
        let counter = format!("redlock:fence:{{order:{step}}}");
        let ahead = (start + step * 500_000).to_string();
        command(&servers[0], &["SET", &counter, &ahead]).await;
        token_of(&redlock, &format!("order:{step}")).await;
    }
    let_time_pass(&servers[0], MINUTE).await;
    assert_not_ahead(token_of(&redlock, "other").await);
}

#[tokio::test]
async fn list_shows_a_lock_kept_by_hold_at_least_after_its_release() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = connected(&servers).await;
    let guard = redlock.lock("report").hold_at_least(HOUR).await.unwrap();
    guard.extend(TTL).await.unwrap();
    guard.release().await.unwrap();
    let_time_pass(&servers[0], HOUR - 10 * MINUTE).await;
    let locks = redlock.list("").await.unwrap().locks;
    assert_eq!(Vec::from_iter(locks.iter().map(|it| &*it.name)), ["report"]);
    assert!(counter_life(&servers[0], "report").await <= 11 * MINUTE);
}

#[tokio::test]
async fn a_fencing_counter_outlives_a_lease_of_several_hours() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = builder_for(&servers).max_ttl(3 * HOUR).build().unwrap();
    let _writer = redlock.lock("written").ttl(3 * HOUR).await.unwrap();
    let _reader = redlock.lock_shared("read").ttl(3 * HOUR).await.unwrap();
    // A reader with a shorter lease must not shorten the counter.
    let brief = connected(&servers).await.lock_shared("read").await.unwrap();
    brief.release().await.unwrap();
    for name in ["written", "read"] {
        assert_short_counter_ttl(&servers[0], name, 3 * HOUR).await;
    }
}

#[tokio::test]
async fn renewal_at_maxmemory_keeps_counters_short_lived_and_the_token_floor_unchanged() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = connected(&servers).await;
    let guard = redlock.lock("job").await.unwrap();
    fill(&servers[0]).await;
    command(&servers[0], &["DEL", TIMER]).await;
    let stored = command(&servers[0], &["GET", FLOOR]).await;
    renewed(&guard).await;
    assert_short_counter_ttl(&servers[0], "job", TTL).await;
    assert_eq!(command(&servers[0], &["GET", FLOOR]).await, stored);
    assert_eq!(servers[0].keys(TIMER).await, [""; 0]);
    guard.release().await.unwrap();
}

#[tokio::test]
async fn a_corrupt_token_floor_key_fails_new_locks_but_not_held_leases() {
    for damage in [
        &["SET", FLOOR, "soup"][..],
        &["SET", FLOOR, "17000000000000000 170000000000000"],
        &["HSET", FLOOR, "a", "b"],
    ] {
        let servers = RedisServer::fleet(1).await.unwrap();
        let redlock = connected(&servers).await;
        let guard = redlock.lock("held").await.unwrap();
        command(&servers[0], &["DEL", FLOOR]).await;
        command(&servers[0], damage).await;
        for request in [redlock.try_lock("new"), redlock.try_lock_shared("new")] {
            let error = request.await.unwrap_err().to_string();
            assert!(error.contains(FLOOR), "{damage:?}: {error}");
            assert_eq!(error.contains("WRONGTYPE"), damage[0] == "HSET", "{error}");
        }
        guard.extend(TTL).await.unwrap();
        guard.release().await.unwrap();
    }
}
