//! The instances of a turn. In a shop, every server is behind a proxy that delays it.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::try_join_all;
use testkit::{Mode, Port, Proxy, RedisServer, StockServer};
use url::Url;

use super::Turn;
use crate::STOCK;
use crate::contender::Contender;
use crate::instance::{service, stop};
use crate::load::Target;

/// Running instances. They are killed when this value is dropped.
pub(crate) struct Deployment {
    instances: Vec<StockServer>,
    _network: Network,
    _redis: RedisServer,
}

/// The proxies of a turn.
struct Network {
    distance: Option<Duration>,
    proxies: Vec<Proxy>,
}

impl Deployment {
    /// Starts the instances, and returns when all of them listen.
    pub(crate) async fn start(turn: &Turn<'_>) -> anyhow::Result<Self> {
        let mut network = Network {
            distance: turn.scene.distance,
            proxies: Vec::new(),
        };
        // Starts a new Redis, because a used one would know the database by the address of an
        // earlier proxy.
        let redis = RedisServer::start().await?;
        let variables = variables(turn, &redis, &mut network).await?;
        let program = match &turn.arguments.baseline {
            Some(baseline) if turn.contender == Contender::Baseline => baseline,
            _ => Path::new(STOCK),
        };
        let mut starts = Vec::new();
        for _ in 0..turn.scene.instances {
            // Clients use the port, and other instances its proxy.
            let port = Port::draw()?;
            let advertised = network.route_to(port.addr()).await;
            let mut command = service(program);
            command.envs(variables.clone());
            command.env("STOCK_BIND", port.addr().to_string());
            command.env("STOCK_ADVERTISE", advertised.to_string());
            starts.push(async move {
                let _reserved = port;
                StockServer::start(&mut command).await
            });
        }
        Ok(Self {
            instances: try_join_all(starts).await?,
            _network: network,
            _redis: redis,
        })
    }

    pub(crate) fn targets(&self) -> Vec<Target> {
        let target = |instance: &StockServer| Target {
            address: instance.addr(),
            process: instance.id(),
        };
        self.instances.iter().map(target).collect()
    }

    pub(crate) async fn stop(self) -> anyhow::Result<()> {
        try_join_all(self.instances.iter().map(stop)).await?;
        Ok(())
    }
}

/// The settings that all instances share.
async fn variables(
    turn: &Turn<'_>,
    redis: &RedisServer,
    network: &mut Network,
) -> anyhow::Result<Vec<(&'static str, String)>> {
    let mut database = network.route_to_database(turn.database.url()).await?;
    if !turn.scene.allows_tls {
        let mut query = database.query_pairs_mut();
        query.append_pair("ssl-mode", "DISABLED");
    }
    let mut variables = vec![("DATABASE_URL", database.into())];
    if turn.contender != Contender::WithoutLockNodes {
        let mut nodes = Vec::new();
        for node in turn.nodes {
            nodes.push(format!("redis://{}", network.route_to(node.addr()).await));
        }
        variables.push(("REDLOCK_NODES", nodes.join(",")));
        // The bench has just started these nodes, so they cannot have forgotten a lease.
        variables.push(("REDLOCK_RESTART_GUARD", "off".to_owned()));
    }
    let redis = network.route_to(redis.addr()).await;
    variables.push(("REDIS_HOST", redis.ip().to_string()));
    variables.push(("REDIS_PORT", redis.port().to_string()));
    if matches!(turn.contender, Contender::RowLock | Contender::Resident) {
        variables.push(("STOCK_REPOSITORY", turn.contender.name().to_owned()));
    }
    if let Some(pool) = turn.pool {
        variables.push(("STOCK_DATABASE_CONNECTIONS", pool.to_string()));
    }
    Ok(variables)
}

impl Network {
    /// Returns the address at which instances reach a server: a new proxy, if the scene has a
    /// distance.
    async fn route_to(&mut self, server: SocketAddr) -> SocketAddr {
        let Some(distance) = self.distance else {
            return server;
        };
        let proxy = Proxy::start(server).await;
        proxy.set(Mode::RoundTrip {
            least: distance,
            most: distance,
        });
        let address = proxy.addr();
        self.proxies.push(proxy);
        address
    }

    async fn route_to_database(&mut self, url: &str) -> anyhow::Result<Url> {
        let mut url = Url::parse(url)?;
        let addresses = url.socket_addrs(|| Some(3306))?;
        // Prefers IPv4, because a server on `localhost` often does not listen on `::1`.
        let server = addresses.into_iter().min_by_key(SocketAddr::is_ipv6);
        let route = self
            .route_to(server.context("a database without an address")?)
            .await;
        let changed = url
            .set_ip_host(route.ip())
            .and(url.set_port(Some(route.port())));
        changed.ok().context("a database without a host")?;
        Ok(url)
    }
}
