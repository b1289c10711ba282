//! Tokens always grow, with any quorum of nodes and any counters.

use std::assert_matches;

use redlock::{Cause, FencingToken, LockError, Redlock};
use testkit::{PATIENCE, RedisServer, Restart};

use crate::support::counters::counter_life;
use crate::support::{
    SECOND, builder_for, command, connected, lock_keys, long_lived, millis, scripts_run, warm_up,
    with_default_timeout,
};

const ACQUISITIONS: usize = 1_400;
const HANDLES: usize = 4;

/// Two lock managers take turns. Every `turn` acquisitions, two other nodes hang. Before that,
/// `prepare` gets the last token and a node that keeps running.
async fn tokens_under_rotation(
    servers: &[RedisServer],
    turn: usize,
    prepare: impl AsyncFn(&RedisServer, Option<FencingToken>),
) -> Vec<FencingToken> {
    let handles = four_handles(servers).await;
    let mut tokens = Vec::with_capacity(ACQUISITIONS);
    let mut hung: [usize; 2] = [0, 1];
    for acquisition in 0..ACQUISITIONS {
        if acquisition % turn == 0 {
            for node in hung {
                servers[node].resume().await.unwrap();
            }
            let turn = acquisition / turn;
            hung = [turn % 5, (turn + 1 + turn / 5 % 4) % 5];
            let running = (0..5).find(|node| !hung.contains(node)).unwrap();
            prepare(&servers[running], tokens.last().copied()).await;
            for node in hung {
                servers[node].pause().await.unwrap();
            }
        }
        let guard = handles[acquisition % HANDLES]
            .lock("order:42")
            .wait(30 * SECOND)
            .await
            .unwrap();
        tokens.push(guard.fence());
        guard.release().await.unwrap();
    }
    for node in hung {
        servers[node].resume().await.unwrap();
    }
    for handle in &handles {
        assert!(handle.close(PATIENCE).await);
    }
    tokens
}

fn assert_growing(tokens: &[FencingToken]) {
    assert_eq!(tokens.len(), ACQUISITIONS);
    for pair in tokens.windows(2) {
        assert!(pair[0] < pair[1], "{} is not below {}", pair[0], pair[1]);
    }
}

async fn four_handles(servers: &[RedisServer]) -> Vec<Redlock> {
    let mut handles = Vec::new();
    for _ in 0..HANDLES {
        handles.push(with_default_timeout(servers).await);
    }
    handles
}

#[tokio::test]
async fn tokens_grow_while_a_rotating_pair_of_nodes_hangs() {
    let servers = RedisServer::fleet(5).await.unwrap();
    assert_growing(&tokens_under_rotation(&servers, 50, async |_, _| ()).await);
    // `close` does not wait for a node that has just resumed if its release must be retried. The
    // limit is well below the ttl of 10 s, so that the last keys cannot expire instead.
    let is_clean = async || lock_keys(&servers).await.is_empty();
    testkit::eventually_within(5 * SECOND, is_clean).await;
}

/// First all counters are years ahead of the clock and of each other. Then, again and again, one
/// node's counter is raised far above the others, and this node hangs for the next manager.
#[tokio::test]
async fn fencing_tokens_grow_even_when_the_nodes_counters_are_far_apart() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let counter = "redlock:fence:{order:42}";
    for (node, server) in servers.iter().enumerate() {
        let ahead = (3_000_000_000_000_000 + node as u64 * 500_000_000_000_000).to_string();
        command(server, &["SET", counter, &ahead]).await;
    }
    let tokens = tokens_under_rotation(&servers, 1, async |server, last| {
        if let Some(last) = last {
            let ahead = (last.get() + 1_000_000_000).to_string();
            command(server, &["SET", counter, &ahead]).await;
        }
    });
    let tokens = tokens.await;
    assert_growing(&tokens);
    assert!(
        tokens[0].get() > 4_000_000_000_000_000,
        "a quorum has one of the three largest"
    );
}

/// Without the write-back of the largest token, a quorum without the node that granted it would go
/// backwards.
#[tokio::test]
async fn fencing_tokens_keep_growing_after_the_node_with_the_highest_counter_dies() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = connected(&servers).await;
    command(
        &servers[0],
        &["SET", "redlock:fence:{job}", "5000000000000000"],
    )
    .await;
    servers[2].kill().await.unwrap();
    let guard = redlock.lock("job").await.unwrap();
    assert_eq!(guard.fence().get(), 5_000_000_000_000_001);
    guard.release().await.unwrap();
    servers[2].restart(Restart::Empty).await.unwrap();
    warm_up(&redlock).await;
    servers[0].kill().await.unwrap();
    // Another process does not know the last token.
    let other = builder_for(&servers).build().unwrap();
    let guard = other.lock("job").await.unwrap();
    assert!(
        guard.fence().get() > 5_000_000_000_000_001,
        "{}",
        guard.fence()
    );
}

#[tokio::test]
async fn a_multi_key_lock_gets_one_token_above_the_counters_of_all_its_keys() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = connected(&servers).await;
    for server in &servers {
        command(
            server,
            &["SET", "redlock:fence:user:{7}", "4000000000000000"],
        )
        .await;
    }
    let guard = redlock.lock(["user:{7}", "plain"]).await.unwrap();
    let token = guard.fence();
    assert_eq!(token.get(), 4_000_000_000_000_001);
    guard.release().await.unwrap();
    let guard = redlock.lock("plain").await.unwrap();
    assert!(guard.fence() > token, "its counter has moved too");
    assert!(redlock.close(PATIENCE).await);
    for key in ["redlock:fence:user:{7}", "redlock:fence:{plain}"] {
        let left = command(&servers[0], &["TTL", key]).await.int().unwrap();
        assert!(left > 23 * 3600, "{key} expires with its last use: {left}");
    }
}

#[tokio::test]
async fn a_corrupt_fencing_counter_is_reported_as_an_error_of_its_node() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = long_lived(&servers).await;
    let counter = "redlock:fence:{job}";
    for garbage in [
        "soup",
        "",
        "-5",
        "1.5",
        "9007199254740991",
        "99999999999999999999",
    ] {
        for server in &servers {
            command(server, &["SET", counter, garbage]).await;
        }
        let error = redlock.try_lock("job").await.unwrap_err();
        let LockError::Unavailable { nodes, .. } = &error else {
            panic!("{garbage}: {error:?}")
        };
        assert!(
            nodes.iter().all(|node| node.cause == Cause::Protocol),
            "{garbage}: {error}"
        );
        assert!(nodes[0].detail.contains(counter), "{garbage}: {error}");
        testkit::eventually(|| async { lock_keys(&servers).await.is_empty() }).await;
    }
    for server in &servers {
        command(server, &["DEL", counter]).await;
        command(server, &["HSET", counter, "a", "b"]).await;
    }
    assert!(
        redlock.try_lock("job").await.is_err(),
        "a hash is no counter"
    );
    for server in &servers {
        command(server, &["SET", counter, "9007199254740990"]).await;
    }
    let guard = redlock.lock("job").await.unwrap();
    assert_eq!(
        guard.fence().get(),
        (1 << 53) - 1,
        "the last token there is"
    );
}

/// A client's clock was once years ahead. Its token was stored, and then the counters were lost.
#[tokio::test]
async fn fence_floor_lifts_tokens_above_a_stored_token_after_the_nodes_lose_data() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let redlock = connected(&servers).await;
    for server in &servers[..3] {
        command(server, &["SET", "redlock:fence:{job}", "7000000000000000"]).await;
    }
    let stored = redlock.lock("job").await.unwrap().fence();
    assert!(stored.get() > 7_000_000_000_000_000);
    for server in &servers {
        server.restart(Restart::Empty).await.unwrap();
    }
    let other = connected(&servers).await;
    let guard = other.lock("job").await.unwrap();
    assert!(guard.fence() < stored, "only the data knows it now");
    guard.release().await.unwrap();
    let guard = other.lock("job").fence_floor(stored).await.unwrap();
    assert!(guard.fence() > stored);
    let last = guard.fence();
    guard.release().await.unwrap();
    let guard = other.lock("job").await.unwrap();
    assert!(guard.fence() > last, "and it goes on from there");
    guard.release().await.unwrap();

    let refused = other
        .lock("job")
        .fence_floor(FencingToken::new((1 << 53) - 1).unwrap())
        .await;
    assert_matches!(refused, Err(LockError::InvalidFenceFloor { .. }));
    let refused = other.lock("job").fence_floor(u64::MAX).await;
    assert_matches!(refused, Err(LockError::InvalidFenceFloor { .. }));
}

#[tokio::test]
async fn a_lock_and_its_release_cost_one_command_each_at_most() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let started = std::time::Instant::now();
    let redlock = connected(&servers).await;
    redlock
        .lock("order:42")
        .renew(false)
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
    assert!(redlock.close(PATIENCE).await);
    let mut before = Vec::new();
    for server in &servers {
        before.push(scripts_run(server).await);
    }
    for _ in 0..100 {
        let guard = redlock.lock("order:42").renew(false).await.unwrap();
        guard.release().await.unwrap();
    }
    assert!(redlock.close(PATIENCE).await);
    for (server, before) in servers.iter().zip(before) {
        let sent = scripts_run(server).await - before;
        // Every five seconds, a client tells the node its `max_ttl`.
        let told = started.elapsed().as_secs() / 5;
        // A release that waits for the node may travel with the next acquire.
        assert!(
            (1..=200 + told).contains(&sent),
            "100 locks, 100 releases in {sent} commands"
        );
        let all = command(server, &["INFO", "commandstats"]).await;
        let all = all.text().unwrap();
        assert!(!all.contains("cmdstat_eval:"), "{all}");
    }
}

async fn counters_agree(servers: &[RedisServer]) -> bool {
    let mut counters = Vec::new();
    for server in servers {
        counters.push(
            command(server, &["GET", "redlock:fence:{job}"])
                .await
                .text()
                .map(str::to_owned),
        );
    }
    counters.windows(2).all(|pair| pair[0] == pair[1])
}

/// If counters differ, one more command is needed, but only once.
#[tokio::test]
async fn differing_fencing_counters_cost_no_extra_command_after_their_write_back() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = connected(&servers).await;
    command(
        &servers[0],
        &["SET", "redlock:fence:{job}", "5000000000000000"],
    )
    .await;
    // If the node with the large counter answers last, its token is not needed, and is not written
    // back.
    testkit::eventually(|| async {
        redlock.lock("job").await.unwrap().release().await.unwrap();
        assert!(redlock.close(PATIENCE).await);
        counters_agree(&servers).await
    })
    .await;
    // Every five seconds, a client also tells the node its `max_ttl`. So one of two locks may have
    // a third command.
    let mut sent = Vec::new();
    for _ in 0..2 {
        let before = scripts_run(&servers[1]).await;
        redlock.lock("job").await.unwrap().release().await.unwrap();
        assert!(redlock.close(PATIENCE).await);
        sent.push(scripts_run(&servers[1]).await - before);
    }
    assert!(sent.contains(&2), "they agree again: {sent:?} commands");
}

#[tokio::test]
async fn remember_tokens_sets_the_counter_ttl_on_each_acquire_and_extend() {
    let server = RedisServer::start().await.unwrap();
    let (servers, hour) = (std::slice::from_ref(&server), 3600 * SECOND);
    let brief = builder_for(servers).remember_tokens(hour).build().unwrap();
    let used = async |what: &str| {
        let left = counter_life(&server, "job").await;
        assert!(
            (hour - 60 * SECOND..=hour).contains(&left),
            "{what}: {left:?}"
        );
        command(&server, &["DEL", "redlock:fence:{job}"]).await;
    };
    let guard = brief.lock("job").await.unwrap();
    used("acquired").await;
    guard.extend(5 * SECOND).await.unwrap();
    used("extended").await;
    drop(guard);
    // A lock with several names uses another kind of call.
    let both = brief.lock(["job", "other"]).await.unwrap();
    used("acquired together").await;
    both.extend(5 * SECOND).await.unwrap();
    used("extended together").await;
}

#[tokio::test]
async fn an_oversized_fence_floor_and_a_zero_max_hold_are_rejected() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = connected(&servers).await;
    for floor in [(1_u64 << 53) - 2, redlock::MAX_FENCE_FLOOR + 1] {
        let refused = redlock.lock("job").fence_floor(floor).await;
        assert_matches!(refused, Err(LockError::InvalidFenceFloor { .. }));
    }
    let refused = redlock.lock("job").max_hold(millis(0)).await;
    assert_matches!(refused, Err(LockError::InvalidMaxHold));
    let endless = builder_for(&servers)
        .node_timeout(std::time::Duration::MAX)
        .wait(None)
        .build()
        .unwrap();
    assert!(endless.preflight().await.has_quorum());
    endless
        .lock("job")
        .max_hold(std::time::Duration::MAX)
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
}
