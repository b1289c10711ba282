//! What a server at `maxmemory` must still do for held leases.

use std::assert_matches;

use redlock::{Cause, LockError};
use testkit::RedisServer;

use crate::support::{SECOND, command, connected, extended_on, lock_keys, renewed};

/// Lets `server` reject writes for lack of memory.
pub(crate) async fn fill(server: &RedisServer) {
    command(server, &["CONFIG", "SET", "maxmemory", "1"]).await;
}

/// Fills `server` while a writer and two readers hold leases on it. Checks that they are renewed
/// and released, and that new locks are refused.
pub(crate) async fn serves_held_leases_when_full(server: &RedisServer) {
    let servers = std::slice::from_ref(server);
    let (one, other) = (connected(servers).await, connected(servers).await);
    let writer = one.lock("order").await.unwrap();
    let leaving = one.lock_shared("catalog").await.unwrap();
    let staying = other.lock_shared("catalog").await.unwrap();
    fill(server).await;

    staying.extend(10 * SECOND).await.unwrap();
    leaving.release().await.unwrap();
    let readers = command(server, &["GET", "catalog"]).await;
    assert_eq!(readers.text().unwrap().lines().count(), 3, "{readers:?}");
    for (guard, key) in [(&writer, "order"), (&staying, "catalog")] {
        guard.renew_fast();
        extended_on(server, key).await;
        renewed(guard).await;
    }
    assert!(writer.is_valid() && staying.is_valid());

    writer.release().await.unwrap();
    staying.release().await.unwrap();
    assert_eq!(lock_keys(servers).await, Vec::<String>::new());
    let refused = one.try_lock("order").await.unwrap_err();
    assert_matches!(&refused, LockError::Unavailable { nodes, .. } if nodes[0].cause == Cause::NotReady, "{refused}");
}
