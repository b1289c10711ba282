//! Waiting for a lock: what it costs the nodes, and how it ends.

use std::assert_matches;
use std::time::Duration;

use redlock::{Cause, LockError, NodeState};
use testkit::RedisServer;

use crate::support::queue::queued;
use crate::support::{
    SECOND, builder_for, command, commands_run, connected, long_lived, millis, scripts_run,
    warm_up, with_default_timeout,
};

#[tokio::test]
async fn a_queued_waiter_that_times_out_during_an_outage_reports_the_outage() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = with_default_timeout(&servers).await;
    for server in &servers {
        server.kill().await.unwrap();
    }
    let _before = queued(&redlock, "order:42").await;
    let error = redlock
        .lock("order:42")
        .wait(millis(500))
        .await
        .unwrap_err();
    let LockError::TimedOut { last, .. } = error else {
        panic!("{error}")
    };
    let LockError::Unavailable { nodes, .. } = *last else {
        panic!("{last}")
    };
    assert!(
        nodes
            .iter()
            .all(|node| matches!(node.cause, Cause::Refused | Cause::Timeout)),
        "{nodes:?}"
    );
}

#[tokio::test]
async fn the_client_unsubscribes_from_release_notices_when_its_last_waiter_leaves() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let (redlock, other) = (connected(&servers).await, connected(&servers).await);
    let listeners = || async {
        let told = command(
            &servers[0],
            &["PUBSUB", "NUMSUB", "redlock:released:order:42"],
        )
        .await;
        format!("{told:?}")
    };
    let before = listeners().await;
    let guard = redlock.lock("order:42").await.unwrap();
    let waiter = queued(&other, "order:42").await;
    testkit::eventually(|| async { listeners().await != before }).await;
    waiter.abort();
    let _ = waiter.await;
    testkit::eventually(|| async { listeners().await == before }).await;
    assert_matches!(
        redlock.inspect("order:42").await.nodes[0].state,
        NodeState::Held { .. }
    );
    drop(guard);
}

/// A server confirms each channel of a subscription separately. If the client took a surplus
/// confirmation for the response to its next call, each later call would get the response to an
/// earlier one, such as a grant.
#[tokio::test]
async fn waiting_for_several_names_does_not_shift_the_responses_to_other_requests() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let (holder, waiter) = (connected(&servers).await, connected(&servers).await);
    let names: Vec<_> = (0..50).map(|number| format!("sku:{number}")).collect();
    let _held = holder.lock(&names).await.unwrap();
    let _taken = holder.lock("taken").await.unwrap();
    let waits = async {
        for _ in 0..20 {
            let error = waiter.lock(&names).wait(millis(20)).await.unwrap_err();
            assert!(!error.to_string().contains("unexpected"), "{error}");
        }
    };
    let others = async {
        loop {
            waiter
                .try_lock("free")
                .await
                .unwrap()
                .release()
                .await
                .unwrap();
            let error = waiter.try_lock("taken").await.unwrap_err();
            assert!(error.is_contended(), "{error}");
        }
    };
    tokio::select! {
        () = waits => {}
        () = others => {}
    }
}

/// A node that refused has nothing to release. A node that has not answered yet may get a release.
#[tokio::test]
async fn a_contended_attempt_sends_no_release_to_the_nodes_that_rejected_it() {
    const ATTEMPTS: u64 = 50;
    let servers = RedisServer::fleet(3).await.unwrap();
    let (holder, other) = (long_lived(&servers).await, long_lived(&servers).await);
    let _guard = holder.lock("order:42").renew(false).await.unwrap();
    testkit::eventually(|| async { crate::support::lock_keys(&servers).await.len() == 3 }).await;
    let all = async || {
        let mut run = 0;
        for server in &servers {
            run += scripts_run(server).await;
        }
        run
    };
    let before = all().await;
    for _ in 0..ATTEMPTS {
        let refused = other.try_lock("order:42").await;
        assert_matches!(refused, Err(LockError::Contended { .. }));
        // The requests are apart from each other, so they do not travel together.
        tokio::time::sleep(millis(10)).await;
    }
    let run = all().await - before;
    assert!(
        run <= 4 * ATTEMPTS,
        "{run} commands for {ATTEMPTS} refused locks on three nodes"
    );
}

#[tokio::test]
async fn a_lock_request_with_a_zero_wait_still_makes_one_attempt() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let (redlock, other) = (connected(&servers).await, connected(&servers).await);
    let held = other.lock("job").await.unwrap();
    let refused = redlock.lock("job").wait(Duration::ZERO).await;
    assert_matches!(refused, Err(LockError::TimedOut { .. }));
    held.release().await.unwrap();
    // The lock is contended, and this release is still in flight when the next request comes.
    drop(redlock.lock("job").await.unwrap());
    drop(redlock.lock("job").wait(Duration::ZERO).await.unwrap());
}

#[tokio::test]
async fn a_waiter_subscribed_to_release_notices_polls_about_once_a_second() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let holder = builder_for(&servers)
        .ttl(60 * SECOND)
        .max_ttl(60 * SECOND)
        .build()
        .unwrap();
    warm_up(&holder).await;
    let other = connected(&servers).await;
    let guard = holder.lock("order:42").renew(false).await.unwrap();
    let waiting = tokio::spawn(other.lock("order:42").wait(None).into_future());
    for _ in 0..5 {
        // A rejected attempt runs `PTTL` for the floor's timer, the list and the holder's lease.
        let before = commands_run(&servers[0], "pttl").await;
        tokio::time::sleep(4 * SECOND).await;
        let run = (commands_run(&servers[0], "pttl").await - before) / 3;
        println!("{run} polls in four seconds");
        if run <= 6 {
            drop(guard);
            drop(waiting.await.unwrap().unwrap());
            return;
        }
    }
    let heard = command(
        &servers[0],
        &["PUBSUB", "NUMSUB", "redlock:released:order:42"],
    )
    .await;
    panic!("its polls never became rare; subscribed: {heard:?}");
}
