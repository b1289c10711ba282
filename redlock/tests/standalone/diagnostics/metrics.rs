//! The metrics, as a recorder sees them.

use std::assert_matches;

use redlock::{LockError, Redlock, RestartGuard, SimNode};
use tokio::time::sleep;
use tracing::Level;

use crate::support::metrics::{metrics_of, with_gauge};
use crate::support::{SECOND, logs, millis};

async fn everything() {
    let nodes: Vec<_> = (0..3)
        .map(|number| SimNode::new(format!("node-{number}")))
        .collect();
    let builder = Redlock::builder().nodes(&nodes);
    let redlock = builder
        .ttl(SECOND)
        .restart_guard(RestartGuard::Off)
        .build()
        .unwrap();
    let guard = redlock.lock("a").await.unwrap();
    assert_matches!(
        redlock.try_lock("a").await,
        Err(LockError::Contended { .. })
    );
    // The next holder sees waiting tasks behind it, and hands the lease over.
    let mut waiting = Vec::new();
    for _ in 0..2 {
        waiting.push(tokio::spawn(redlock.lock("a").into_future()));
        sleep(millis(10)).await;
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
    sleep(SECOND).await;
    nodes[0].stop();
    nodes[0].start(false);
    sleep(SECOND).await;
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
    let seen = metrics_of(everything());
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
    let taken_for_a_while = async {
        let [a, b, c] = ["a", "b", "c"].map(redlock::SimNode::new);
        let only_c = || crate::support::unguarded().node(c.clone());
        let other = only_c().build().unwrap();
        let obstacle = other.lock("job").await.unwrap();
        let redlock = only_c().node(a).node(b).build().unwrap();
        let _guard = redlock.lock("job").await.unwrap();
        sleep(10 * SECOND).await;
        drop(obstacle);
        sleep(10 * SECOND).await;
    };
    let seen = metrics_of(taken_for_a_while);
    assert_eq!(seen["redlock_heals_total"], 1);
}

#[test]
fn the_request_metric_counts_each_lock_request_once_with_its_outcome() {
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
    let seen = metrics_of(requests);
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

/// An error would make the caller repeat work that has committed.
#[test]
fn work_that_finishes_under_a_valid_lease_returns_its_value_and_a_flush_is_only_reported() {
    logs::keep();
    let seen = metrics_of(async {
        let node = SimNode::new("a");
        let redlock = Redlock::builder().node(node.clone()).build().unwrap();
        let deposit = redlock.lock("flushed-account").run(async |_| {
            node.flush();
            sleep(millis(400)).await;
            "committed"
        });
        assert_eq!(deposit.await.unwrap(), "committed");
    });
    assert_eq!(seen["redlock_lost_total quorum"], 1);
    let lines = logs::about("flushed-account");
    assert_matches!(&lines[..], [(Level::WARN, line)] if line.contains("lease lost"), "{lines:?}");
}

#[test]
fn a_gauge_shows_waiting_tasks_until_they_win_give_up_or_are_cancelled() {
    with_gauge("redlock_waiting_tasks", async |waiting| {
        let redlock = Redlock::builder().node(SimNode::new("a")).build().unwrap();
        let guard = redlock.lock("job").await.unwrap();
        let spawn = |wait| tokio::spawn(redlock.lock("job").wait(wait));
        let (mut patient, impatient): (Vec<_>, Vec<_>) =
            (0..45).map(|_| (spawn(60 * SECOND), spawn(SECOND))).unzip();
        let after = async |time| {
            sleep(time).await;
            waiting().to_string()
        };
        assert_eq!(after(millis(10)).await, "90");
        assert_eq!(after(SECOND).await, "45");
        patient.drain(40..).for_each(|task| task.abort());
        assert_eq!(after(millis(10)).await, "40");
        drop(guard);
        assert_eq!(after(millis(10)).await, "39");
        drop((patient, impatient));
        assert_eq!(after(SECOND).await, "0");
    });
}
