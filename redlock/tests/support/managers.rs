//! Lock managers for tests, and what they report.

use std::time::Duration;

use redlock::{Builder, Cause, Guard, LockError, NodeFailure, Redlock, RestartGuard};
use testkit::RedisServer;
use tokio::task::JoinSet;

use crate::support::millis;

/// A ttl far above [`testkit::PATIENCE`]. If a key with this ttl is gone, a release has deleted it.
pub(crate) const LONG_TTL: Duration = Duration::from_secs(600);

/// The node timeout of most tests. It outlasts a thread or a server that stalls for two seconds.
/// A test that waits for the timeout sets a shorter one.
pub(crate) const NODE_TIMEOUT: Duration = Duration::from_secs(5);

/// A builder without nodes and restart guard. The node timeout is long, because tests
/// share the processor.
pub(crate) fn unguarded() -> redlock::Builder {
    Redlock::builder()
        .node_timeout(NODE_TIMEOUT)
        .restart_guard(RestartGuard::Off)
}

/// The failures of the nodes, as soon as they have answered.
pub(crate) async fn failures(redlock: &Redlock) -> Vec<NodeFailure> {
    for _ in 0..10 {
        match redlock.try_lock("order:42").await {
            Err(LockError::Unavailable { nodes, .. })
                if nodes.iter().all(|node| node.cause != Cause::Timeout) =>
            {
                return nodes;
            }
            Err(LockError::Unavailable { .. }) => tokio::time::sleep(millis(500)).await,
            other => panic!("{other:?}"),
        }
    }
    panic!("no node says anything");
}

/// Takes this many locks at the same time, each on its own key.
pub(crate) async fn take_many(redlock: &Redlock, leases: usize) -> Vec<Guard> {
    let mut tasks = JoinSet::new();
    (0..leases)
        .for_each(|lease| drop(tasks.spawn(redlock.lock(format!("lease:{lease}")).into_future())));
    tasks
        .join_all()
        .await
        .into_iter()
        .map(Result::unwrap)
        .collect()
}

/// Waits for the next renewal of `guard`. Panics if the lease ends instead.
pub(crate) async fn renewed(guard: &Guard) {
    loop {
        let before = guard.validity();
        assert!(!before.is_zero(), "{guard:?} is lost");
        tokio::time::sleep(millis(20)).await;
        if guard.validity() > before {
            return;
        }
    }
}

/// How many of the leases have ended.
pub(crate) fn count_lost(guards: &[Guard]) -> usize {
    guards.iter().filter(|guard| !guard.is_valid()).count()
}

/// A builder with `servers`. They have just started, so the restart guard is off. The node timeout
/// is long, because tests share the processor. Tests that measure time use the default.
pub(crate) fn over(servers: &[RedisServer]) -> Builder {
    Redlock::builder()
        .nodes(servers.iter().map(RedisServer::url))
        .node_timeout(NODE_TIMEOUT)
        .restart_guard(RestartGuard::Off)
}

/// A manager whose connections are open.
pub(crate) async fn connected(servers: &[RedisServer]) -> Redlock {
    warmed_up(over(servers)).await
}

/// The same with leases of [`LONG_TTL`], which neither expire nor get a renewal during a test.
pub(crate) async fn long_lived(servers: &[RedisServer]) -> Redlock {
    warmed_up(over(servers).ttl(LONG_TTL).max_ttl(LONG_TTL)).await
}

/// A connected manager with the default node timeout, for tests that need the timeout.
pub(crate) async fn impatient(servers: &[RedisServer]) -> Redlock {
    warmed_up(over(servers).node_timeout(millis(50))).await
}

async fn warmed_up(builder: Builder) -> Redlock {
    let redlock = builder.build().unwrap();
    warm_up(&redlock).await;
    redlock
}

/// Waits until every node answers.
pub(crate) async fn warm_up(redlock: &Redlock) {
    testkit::eventually(|| async {
        let inspection = redlock.inspect("warm-up").await;
        inspection
            .nodes
            .iter()
            .all(|node| node.state == redlock::NodeState::Free)
    })
    .await;
}

/// The reason why the node called `name` does not vote, if there is one.
pub(crate) fn status(redlock: &Redlock, name: &str) -> Option<Cause> {
    let nodes = redlock.node_status();
    nodes
        .into_iter()
        .find(|(node, _)| node == name)
        .expect("a node of this manager")
        .1
}
