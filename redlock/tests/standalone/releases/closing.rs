//! `close` waits for the releases that nodes still need.

use redlock::{Redlock, RestartGuard, SimNetwork, SimNode};
use tracing::Level;

use crate::support::{SECOND, count_lost, logs, millis, take_many};

#[tokio::test(start_paused = true)]
async fn close_waits_until_a_stopped_simulated_node_gets_its_release() {
    let node = SimNode::new("node");
    let near = node.over(SimNetwork::new().latency(millis(1)..=millis(1)), 1);
    let builder = Redlock::builder()
        .node(near)
        .ttl(60 * SECOND)
        .max_ttl(60 * SECOND);
    let redlock = builder.restart_guard(RestartGuard::Off).build().unwrap();
    let guard = redlock.lock("order:42").await.unwrap();
    node.stop();
    drop(guard);
    let closing = tokio::spawn({
        let redlock = redlock.clone();
        async move { redlock.close(20 * SECOND).await }
    });
    tokio::time::sleep(5 * SECOND).await;
    assert!(!closing.is_finished(), "the node has not been told");
    node.start(true);
    assert!(closing.await.unwrap());
    assert!(node.is_empty());
}

/// Other tests of the process may close a manager too, but none with this many guards.
#[tokio::test(start_paused = true)]
async fn close_keeps_live_guards_valid_and_logs_a_warning_with_their_count() {
    logs::keep();
    let redlock = Redlock::builder().node(SimNode::new("a")).build().unwrap();
    let mut guards = take_many(&redlock, 35).await;
    guards.push(redlock.lock_shared("catalog").await.unwrap());
    guards.push(redlock.lock_shared("catalog").await.unwrap());
    guards.push(redlock.lock("once").renew(false).await.unwrap());
    assert!(redlock.close(SECOND).await);
    assert_eq!(count_lost(&guards), 0);
    let lines = logs::about("guards=38 ");
    assert!(matches!(lines[..], [(Level::WARN, _)]), "{lines:?}");

    drop(guards);
    assert!(redlock.close(SECOND).await);
    assert_eq!(logs::about("guards=38 ").len(), 1);
    assert_eq!(logs::about("guards=0 "), []);
}
