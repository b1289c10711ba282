//! The instances of a turn. In a shop, every server is behind a proxy that delays it.

use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use futures_util::future::try_join_all;
use rustix::process::Signal;
use testkit::{Mode, PATIENCE, Port, Proxy, RedisServer, Reply, StockServer};
use tokio::process::Command;
use url::Url;

use super::Turn;
use crate::STOCK;
use crate::connection::Connection;
use crate::contender::Contender;
use crate::database::PLENTY;
use crate::instance::{service, stop};
use crate::load::Target;
use crate::request;
use crate::scene::WriterFault;

/// Running instances. They are killed when this value is dropped.
pub(crate) struct Deployment {
    instances: Vec<StockServer>,
    failing_writer: Option<FailingWriter>,
    /// Moves resident records back to the database, so that a later turn can use another Redis.
    release_residents: Option<Command>,
    _network: Network,
    redis: RedisServer,
}

/// The writer of a scene with a fault. It has no clients of its own.
struct FailingWriter {
    instance: StockServer,
    to_database: Proxy,
    fault: WriterFault,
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
        let mut commands = Vec::new();
        for _ in 0..turn.scene.instances {
            // Clients use the port, and other instances its proxy.
            let port = Port::draw()?;
            let advertised = network.route_to(port.addr()).await;
            let mut command = service(program);
            command.envs(variables.clone());
            command.env("STOCK_BIND", port.addr().to_string());
            command.env("STOCK_ADVERTISE", advertised.to_string());
            commands.push((command, port));
        }
        let mut failing_writer = None;
        if let Some(fault) = turn.scene.writer_fault {
            let (mut command, _reserved) = commands.remove(0);
            let url = network.route_to_database(turn.database.url()).await?;
            let to_database = network.proxies.pop().context("the scene has no distance")?;
            command.env("DATABASE_URL", url.as_str());
            let instance = StockServer::start(&mut command).await?;
            failing_writer = Some(FailingWriter {
                instance,
                to_database,
                fault,
            });
        }
        let release_residents = (turn.contender == Contender::Resident).then(|| {
            let mut command = Command::new(program);
            command.args(["residents", "release"]);
            command.env_clear().envs(variables);
            command
        });
        let start = async |(mut command, _reserved)| StockServer::start(&mut command).await;
        Ok(Self {
            instances: try_join_all(commands.into_iter().map(start)).await?,
            failing_writer,
            release_residents,
            _network: network,
            redis,
        })
    }

    /// Asks the failing writer, if there is one, for too many units until it has been elected.
    pub(crate) async fn elect_writer_that_will_fail(&self, variant: u64) -> anyhow::Result<()> {
        let Some(writer) = &self.failing_writer else {
            return Ok(());
        };
        let mut connection = Connection::open(writer.instance.addr()).await?;
        let body = format!(r#"{{"quantity":{},"request_id":"too-many"}}"#, PLENTY + 1);
        let too_many = request::post(&format!("stocks/{variant}/0/lock"), &body);
        let began = Instant::now();
        while !is_writer(&writer.instance).await? {
            ensure!(began.elapsed() < PATIENCE, "no writer was elected");
            let (status, _) = connection.ask(&too_many).await?;
            ensure!(status == 409, "a request for too many units got {status}");
        }
        Ok(())
    }

    /// Waits until the clients keep the failing writer busy, if there is one, and then makes it
    /// fail.
    pub(crate) async fn make_writer_fail(&self) -> anyhow::Result<()> {
        let Some(writer) = &self.failing_writer else {
            return Ok(());
        };
        tokio::time::sleep(Duration::from_secs(1)).await;
        ensure!(
            is_writer(&writer.instance).await?,
            "the writer has changed before its fault"
        );
        match writer.fault {
            WriterFault::Killed => writer.instance.signal(Signal::KILL)?,
            WriterFault::FarFromDatabase(distance) => writer.to_database.set(at_distance(distance)),
        }
        Ok(())
    }

    pub(crate) fn targets(&self) -> Vec<Target> {
        let target = |instance: &StockServer| Target {
            address: instance.addr(),
            process: instance.id(),
        };
        self.instances.iter().map(target).collect()
    }

    pub(crate) async fn stop(self) -> anyhow::Result<()> {
        let slow_writer = self
            .failing_writer
            .iter()
            .filter(|writer| writer.fault != WriterFault::Killed);
        let running = self
            .instances
            .iter()
            .chain(slow_writer.map(|writer| &writer.instance));
        try_join_all(running.map(stop)).await?;
        if let Some(mut release) = self.release_residents {
            // Check first that the shutdown has written all orders, because the release would write
            // any that remain.
            let count_orders = ["XLEN", "product_stock:resident:orders"];
            let waiting = self.redis.command(&count_orders).await?;
            ensure!(waiting == Reply::Int(0), "orders still wait: {waiting:?}");
            let output = release.output().await?;
            ensure!(output.status.success(), "records stay resident: {output:?}");
        }
        Ok(())
    }
}

async fn is_writer(instance: &StockServer) -> anyhow::Result<bool> {
    let mut connection = Connection::open(instance.addr()).await?;
    let (_, metrics) = connection
        .ask("GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n")
        .await?;
    Ok(String::from_utf8_lossy(metrics).contains("\nstock_is_writer 1\n"))
}

fn at_distance(distance: Duration) -> Mode {
    Mode::RoundTrip {
        least: distance,
        most: distance,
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
        proxy.set(at_distance(distance));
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
