//! The floor beside clients whose clocks are wrong.

use testkit::{PATIENCE, RedisServer};

use crate::support::counters::{
    MINUTE, assert_long_counter_ttl, assert_not_ahead, counters, let_time_pass, time_of_day,
    token_of,
};
use crate::support::{builder_for, connected, own_process, unguarded, with_clock};

/// Locks `job` in a new process whose clock is this many seconds `ahead`. Returns its token and its
/// time of day.
async fn lock_with_clock(servers: &[RedisServer], ahead: i64) -> (u64, u64) {
    let urls: Vec<_> = servers.iter().map(RedisServer::url).collect();
    let mut process = own_process(module_path!(), "process_that_locks_once");
    process
        .env("NODES", urls.join(","))
        .env("LD_PRELOAD", testkit::libfaketime().unwrap())
        .env("FAKETIME_DONT_FAKE_MONOTONIC", "1")
        .env("FAKETIME", format!("{ahead:+}s"));
    let output = tokio::process::Command::from(process)
        .output()
        .await
        .unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    let numbers = printed.lines().find_map(|line| {
        let (token, time) = line.split_once("token ")?.1.split_once(" at ")?;
        Some((token.parse().ok()?, time.parse().ok()?))
    });
    numbers.unwrap_or_else(|| panic!("{output:?}"))
}

#[tokio::test]
#[ignore = "the other tests of this file start it"]
async fn process_that_locks_once() {
    let Ok(nodes) = std::env::var("NODES") else {
        return;
    };
    let redlock = unguarded().nodes([nodes]).build().unwrap();
    let token = token_of(&redlock, "job").await;
    println!("token {token} at {}", time_of_day());
}

#[tokio::test]
async fn fencing_tokens_grow_after_counter_expiry_with_a_client_clock_an_hour_behind() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = connected(&servers).await;
    let mut last = token_of(&redlock, "job").await;
    assert!(redlock.close(PATIENCE).await);
    for _ in 0..2 {
        for server in &servers {
            let_time_pass(server, 2 * MINUTE).await;
            assert_eq!(counters(server).await, 0);
        }
        let (token, time) = lock_with_clock(&servers, -3_600).await;
        assert!(time < last, "its clock is not behind");
        assert!(token > last, "{token} after {last}");
        last = token;
    }
}

#[tokio::test]
async fn a_client_clock_a_year_ahead_does_not_inflate_the_tokens_of_other_locks() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = connected(&servers).await;
    token_of(&redlock, "other").await;
    let (ahead, _) = lock_with_clock(&servers, 365 * 86_400).await;
    assert!(ahead > time_of_day() + 364 * 86_400_000_000);
    assert_long_counter_ttl(&servers[0], "job").await;

    let_time_pass(&servers[0], 2 * MINUTE).await;
    assert_not_ahead(token_of(&redlock, "other").await);
    assert!(token_of(&redlock, "job").await > ahead);
}

#[tokio::test]
async fn preflight_warns_of_a_node_whose_clock_is_behind_and_keeps_counters_longer() {
    let servers = [with_clock(-60).start().await.unwrap()];
    let redlock = builder_for(&servers).build().unwrap();
    token_of(&redlock, "job").await;
    assert_long_counter_ttl(&servers[0], "job").await;
    let preflight = redlock.preflight().await.to_string();
    assert!(preflight.contains("more than 5s ahead"), "{preflight}");
}
