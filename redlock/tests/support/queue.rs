//! Tasks that wait in the queue of one manager.

use redlock::{Guard, LockError, Redlock};
use testkit::{PATIENCE, RedisServer};

use crate::support::lock_keys;

/// The lock value of `resource`, which must be the same on every node that has it.
pub(crate) async fn holder(redlock: &Redlock, resource: &str) -> Vec<u8> {
    let inspection = redlock.inspect(resource).await;
    let values = inspection
        .nodes
        .iter()
        .filter_map(|node| node.state.value().map(<[u8]>::to_vec));
    let values: std::collections::BTreeSet<_> = values.collect();
    assert_eq!(values.len(), 1, "one holder: {inspection}");
    values.into_iter().next().unwrap()
}

/// Checks that `redlock` has released all keys. Its leases must be too long to expire meanwhile.
pub(crate) async fn assert_free(redlock: &Redlock, servers: &[RedisServer]) {
    assert!(redlock.close(PATIENCE).await);
    testkit::eventually(|| async { lock_keys(servers).await.is_empty() }).await;
}

/// Locks `resource` in a new task, and lets it join the queue.
pub(crate) async fn queued(
    redlock: &Redlock,
    resource: &'static str,
) -> tokio::task::JoinHandle<Result<Guard, LockError>> {
    let task = tokio::spawn(redlock.lock(resource).into_future());
    // The task joins the queue when it is first polled.
    for _ in 0..20 {
        tokio::task::yield_now().await;
    }
    task
}

/// A lease with reserved tokens, because another task was waiting when it was granted.
pub(crate) async fn with_tokens(redlock: &Redlock, resource: &'static str) -> Guard {
    let before = redlock.lock(resource).await.unwrap();
    let first = queued(redlock, resource).await;
    let second = queued(redlock, resource).await;
    before.release().await.unwrap();
    let first = first.await.unwrap().unwrap();
    second.abort();
    let _ = second.await;
    first
}
