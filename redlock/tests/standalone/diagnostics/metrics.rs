//! The metrics, as a recorder sees them.

use metrics_util::debugging::DebuggingRecorder;
use redlock::{LockError, Redlock, RestartGuard, SimNode};

use crate::support::metrics::metric_counts;
use crate::support::{SECOND, millis};

async fn everything() {
    let nodes: Vec<_> = (0..3)
        .map(|number| SimNode::new(format!("node-{number}")))
        .collect();
    let builder = nodes
        .iter()
        .cloned()
        .fold(Redlock::builder(), redlock::Builder::node);
    let redlock = builder
        .ttl(SECOND)
        .restart_guard(RestartGuard::Off)
        .build()
        .unwrap();
    let guard = redlock.lock("a").await.unwrap();
    assert!(matches!(
        redlock.try_lock("a").await,
        Err(LockError::Contended { .. })
    ));
    // The next holder sees waiting tasks behind it, and hands the lease over.
    let mut waiting = Vec::new();
    for _ in 0..2 {
        waiting.push(tokio::spawn(redlock.lock("a").into_future()));
        tokio::time::sleep(millis(10)).await;
    }
    guard.release().await.unwrap();
    waiting
        .remove(0)
        .await
        .unwrap()
        .unwrap()
        .release()
        .await
        .unwrap();
    let guard = waiting.remove(0).await.unwrap().unwrap();
    // The lease is renewed, healed on a node that has lost it, and then lost because no node has
    // it.
    tokio::time::sleep(SECOND).await;
    nodes[0].stop();
    nodes[0].start(false);
    tokio::time::sleep(SECOND).await;
    nodes.iter().for_each(|node| {
        node.stop();
        node.start(false);
    });
    guard.lost().await;
    redlock.lock("b").renew(false).await.unwrap().lost().await;
    redlock
        .lock("c")
        .max_hold(millis(100))
        .await
        .unwrap()
        .lost()
        .await;
}

#[test]
fn metrics_count_lock_attempts_handovers_renewals_and_losses() {
    let recorder = DebuggingRecorder::new();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .start_paused(true)
        .build()
        .unwrap();
    ::metrics::with_local_recorder(&recorder, || runtime.block_on(everything()));
    let seen = metric_counts(&recorder.snapshotter());
    let at = |name: &str| seen.get(name).copied().unwrap_or_default();
    for (name, count) in [
        ("redlock_attempts_total won", 4),
        ("redlock_attempts_total contended", 1),
        ("redlock_round_seconds", 5),
        ("redlock_wait_seconds", 5),
        ("redlock_handovers_total", 1),
        ("redlock_held_seconds", 5),
        ("redlock_validity_left_seconds", 2),
        ("redlock_lost_total quorum", 1),
        ("redlock_lost_total deadline", 1),
        ("redlock_lost_total max_hold", 1),
        ("redlock_heals_total", 1),
    ] {
        assert_eq!(at(name), count, "{name}: {seen:#?}");
    }
    assert!(
        at("redlock_votes_total yes") >= 2 && at("redlock_renewals_total extended") >= 2,
        "{seen:#?}"
    );
    assert_eq!(at("redlock_renewals_total lost"), 1, "{seen:#?}");
}

#[test]
fn the_heal_metric_does_not_count_a_heal_that_the_node_rejects() {
    let recorder = DebuggingRecorder::new();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .start_paused(true)
        .build()
        .unwrap();
    let taken_for_a_while = async {
        let [a, b, c] = ["a", "b", "c"].map(redlock::SimNode::new);
        let only_c = || crate::support::unguarded().node(c.clone());
        let other = only_c().build().unwrap();
        let obstacle = other.lock("job").await.unwrap();
        let redlock = only_c().node(a).node(b).build().unwrap();
        let _guard = redlock.lock("job").await.unwrap();
        tokio::time::sleep(10 * SECOND).await;
        drop(obstacle);
        tokio::time::sleep(10 * SECOND).await;
    };
    ::metrics::with_local_recorder(&recorder, || runtime.block_on(taken_for_a_while));
    assert_eq!(
        metric_counts(&recorder.snapshotter())["redlock_heals_total"],
        1
    );
}

#[test]
fn the_request_metric_counts_each_lock_request_once_with_its_outcome() {
    let recorder = DebuggingRecorder::new();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .start_paused(true)
        .build()
        .unwrap();
    let requests = async {
        let node = SimNode::new("a");
        let builder = crate::support::unguarded().node(node.clone());
        let redlock = builder.build().unwrap();
        let _guard = redlock.lock("job").await.unwrap();
        // These tasks wait behind the holder, and so never make an attempt.
        let waiters = (0..3).map(|_| redlock.lock("job").wait(SECOND));
        let waited = futures_util::future::join_all(waiters).await;
        assert!(waited.iter().all(Result::is_err));
        redlock.try_lock("job").await.unwrap_err();
        let impatient = tokio::time::timeout(SECOND, redlock.lock_any(["job"]));
        impatient.await.unwrap_err();
        redlock.lock("").await.unwrap_err();
        redlock.lock("other").ttl(millis(0)).await.unwrap_err();
        node.stop();
        redlock.lock("other").wait(SECOND).await.unwrap_err();
    };
    ::metrics::with_local_recorder(&recorder, || runtime.block_on(requests));
    let seen = metric_counts(&recorder.snapshotter());
    for (outcome, count) in [
        ("acquired", 1),
        ("contended", 4),
        ("cancelled", 1),
        ("invalid", 2),
        ("unavailable", 1),
    ] {
        let name = format!("redlock_requests_total {outcome}");
        assert_eq!(seen.get(&name), Some(&count), "{outcome}: {seen:#?}");
    }
}
