//! Lock managers for tests, and what they report.

use std::cell::Cell;
use std::time::{Duration, Instant};

use redlock::{Builder, Cause, Guard, LockError, NodeFailure, Redlock, RestartGuard};
use testkit::{RedisServer, Reply, Restart};
use tokio::task::JoinSet;

use crate::support::{SECOND, command, millis};

/// A ttl far above [`testkit::PATIENCE`]. If a key with this ttl is gone, a release has deleted it.
pub(crate) const LONG_TTL: Duration = Duration::from_mins(10);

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
pub(crate) fn builder_for(servers: &[RedisServer]) -> Builder {
    Redlock::builder()
        .nodes(servers.iter().map(RedisServer::url))
        .node_timeout(NODE_TIMEOUT)
        .restart_guard(RestartGuard::Off)
}

/// A manager whose connections are open.
pub(crate) async fn connected(servers: &[RedisServer]) -> Redlock {
    warmed_up(builder_for(servers)).await
}

/// The same with leases of [`LONG_TTL`], which neither expire nor get a renewal during a test.
pub(crate) async fn long_lived(servers: &[RedisServer]) -> Redlock {
    warmed_up(builder_for(servers).ttl(LONG_TTL).max_ttl(LONG_TTL)).await
}

/// A connected manager with the default node timeout, for tests that need the timeout.
pub(crate) async fn with_default_timeout(servers: &[RedisServer]) -> Redlock {
    warmed_up(builder_for(servers).node_timeout(millis(50))).await
}

pub(crate) async fn warmed_up(builder: Builder) -> Redlock {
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

/// Waits until `server` has extended `key`. A guard's validity shows only what the client believes.
pub(crate) async fn extended_on(server: &RedisServer, key: &str) {
    let time_left = async || match command(server, &["PTTL", key]).await {
        Reply::Int(left) => left,
        other => panic!("{other:?}"),
    };
    testkit::eventually(async || {
        let before = time_left().await;
        tokio::time::sleep(millis(20)).await;
        before > 0 && time_left().await > before
    })
    .await;
}

/// Restarts the only server of `redlock`, whose `max_ttl` is a second. Checks that the node is in
/// quarantine, and votes again long before the default quarantine would end.
pub(crate) async fn assert_quarantined_after_restart(redlock: &Redlock, server: &RedisServer) {
    let restart = async || {
        let began = Instant::now();
        server.restart(Restart::Empty).await.unwrap();
        began
    };
    let restarted = Cell::new(restart().await);
    testkit::eventually(async || match redlock.try_lock("job").await {
        Err(LockError::Unavailable { nodes, .. }) => {
            matches!(nodes[0].cause, Cause::Quarantined { .. })
        }
        Err(_) => false,
        Ok(_guard) => {
            // A stall can hide the whole quarantine. The test then needs another restart.
            assert!(
                restarted.get().elapsed() >= 2 * SECOND,
                "the node votes at once"
            );
            restarted.set(restart().await);
            false
        }
    })
    .await;
    assert!(
        redlock.ready(10 * SECOND).await,
        "{:?}",
        redlock.node_status()
    );
}
