//! Sentinels whose votes a test sets by itself, and managers behind Sentinels.

use std::net::SocketAddr;
use std::time::Duration;

use redlock::{Cause, LockError, Redlock};
use testkit::{RedisServer, Reply, Sentinel};

use crate::support::{NODE_TIMEOUT, SECOND};

/// Starts three Sentinels that name `primary`. None of them begins a failover.
pub(crate) async fn three_sentinels_of(primary: &RedisServer) -> [Sentinel; 3] {
    let start = async || {
        let sentinel = Sentinel::start("").await.unwrap();
        point(&sentinel, primary.addr()).await;
        sentinel
    };
    tokio::join!(start(), start(), start()).into()
}

/// Lets `sentinel` name the server at `address`, with the commands of a Kubernetes operator.
pub(crate) async fn point(sentinel: &Sentinel, address: SocketAddr) {
    sentinel.command("SENTINEL REMOVE locks").await.unwrap();
    let monitor = format!("SENTINEL MONITOR locks 127.0.0.1 {} 9", address.port());
    assert_eq!(sentinel.command(&monitor).await.unwrap(), Reply::from("OK"));
}

pub(crate) fn url_of<'a>(sentinels: impl IntoIterator<Item = &'a Sentinel>) -> String {
    url_at(sentinels.into_iter().map(Sentinel::addr))
}

pub(crate) fn url_at(addresses: impl IntoIterator<Item = SocketAddr>) -> String {
    let hosts: Vec<_> = addresses.into_iter().map(|it| it.to_string()).collect();
    format!("redis+sentinel://{}/locks", hosts.join(","))
}

/// A manager with the default restart guard, and leases of `ttl`. Its timeouts are long, because
/// tests share the processor.
pub(crate) fn guarded(url: &str, ttl: Duration) -> Redlock {
    let builder = Redlock::builder().nodes([url]).ttl(ttl).max_ttl(ttl);
    let builder = builder.node_timeout(NODE_TIMEOUT).wait(60 * SECOND);
    builder.build().unwrap()
}

pub(crate) fn is_quarantined(error: &LockError) -> bool {
    let LockError::Unavailable { nodes, .. } = error else {
        return false;
    };
    matches!(nodes[0].cause, Cause::Quarantined { .. })
}
