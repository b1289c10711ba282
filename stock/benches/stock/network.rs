//! The network of a deployed shop: every server is behind a proxy that delays it.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Context as _;
use testkit::{Port, RedisServer};
use url::Url;

use super::link::Link;
use super::orders::Orders;

/// The number of lock nodes of a shop.
const LOCK_NODES: usize = 3;

/// The proxies of a turn.
pub(super) struct Network {
    /// The orders of the turn, with the URLs of the proxies.
    pub(super) orders: Orders,
    /// One for each instance.
    pub(super) hosts: Vec<Host>,
    _links: Vec<Link>,
    _cache: RedisServer,
}

/// The addresses of an instance. Buyers use its port, and other instances the proxy.
pub(super) struct Host {
    port: Port,
    link: Link,
}

impl Network {
    /// Starts proxies for the database, the lock nodes, the Redis of the cache, and the instances.
    pub(super) async fn start(orders: &Orders, distance: Duration) -> anyhow::Result<Self> {
        // A used Redis would know the database by the address of an earlier proxy.
        let cache = RedisServer::start().await?;
        let mut orders = orders.clone();
        orders.redis = cache.url();
        orders.nodes.truncate(LOCK_NODES);
        let mut links = vec![reroute(&mut orders.database, 3306, distance).await?];
        for url in orders.nodes.iter_mut().chain([&mut orders.redis]) {
            links.push(reroute(url, 6379, distance).await?);
        }
        let mut hosts = Vec::new();
        for _ in 0..orders.scene.instances {
            let port = Port::draw()?;
            let link = Link::start(port.addr().to_string(), distance).await?;
            hosts.push(Host { port, link });
        }
        Ok(Self {
            orders,
            hosts,
            _links: links,
            _cache: cache,
        })
    }
}

impl Host {
    pub(super) fn bind(&self) -> SocketAddr {
        self.port.addr()
    }

    pub(super) fn advertise(&self) -> SocketAddr {
        self.link.address
    }
}

/// Starts a proxy for the server of a URL, and changes the URL so that it leads there.
async fn reroute(url: &mut String, default_port: u16, delay: Duration) -> anyhow::Result<Link> {
    let mut parsed = Url::parse(url)?;
    let host = parsed.host_str().context("a server without a host")?;
    let port = parsed.port().unwrap_or(default_port);
    let link = Link::start(format!("{host}:{port}"), delay).await?;
    parsed.set_host(Some(&link.address.ip().to_string()))?;
    let rerouted = parsed.set_port(Some(link.address.port()));
    rerouted.ok().context("a server without a port")?;
    *url = parsed.into();
    Ok(link)
}
