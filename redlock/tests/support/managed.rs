//! Stand-ins for managed services, which respond to `INFO` differently than a plain server does.

use testkit::{Delivery, Direction, Proxy, RedisCluster, RedisServer};

/// Returns a sharded database, and the proxy that is its only address. It rejects a call with
/// keys of several slots, but does not say that it is a cluster.
pub(crate) async fn sharded_database() -> (RedisServer, Proxy) {
    let server = RedisCluster::single_shard().await.unwrap();
    let proxy = rewriting_proxy(&server, &[("cluster_enabled:1", "cluster_enabled:0")]).await;
    (server, proxy)
}

/// Starts a proxy to `server`. In responses, it replaces the first text of each of `changes` by the
/// second, which must be equally long.
pub(crate) async fn rewriting_proxy(
    server: &RedisServer,
    changes: &'static [(&'static str, &'static str)],
) -> Proxy {
    let rewrite = move |direction, bytes: &mut Vec<u8>| {
        for (old, new) in changes {
            for at in 0..bytes.len() {
                if direction == Direction::Replies && bytes[at..].starts_with(old.as_bytes()) {
                    bytes[at..at + old.len()].copy_from_slice(new.as_bytes());
                }
            }
        }
        Delivery::Whole
    };
    Proxy::with_hook(server.addr(), rewrite).await
}
