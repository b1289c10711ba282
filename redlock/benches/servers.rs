//! The nodes: starts and pauses them, and counts keys and commands on them.

use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use redis::aio::MultiplexedConnection;
use redis::{AsyncCommands as _, InfoDict};
use testkit::{Mode, Proxy, RedisServer, Reply};

/// How long releases may take to arrive. This is shorter than the ttl, so that no key expires
/// meanwhile.
const DRAINED_WITHIN: Duration = Duration::from_secs(20);
/// The prefix of keys that are no locks: token counters, and the longest lease time of the clients.
const NO_LOCKS: &[u8] = b"redlock:";

/// Redis servers without persistence.
pub(crate) struct Servers {
    servers: Vec<RedisServer>,
    // Not shared with any contender.
    connections: Vec<MultiplexedConnection>,
}

/// A proxy for each node. They close when this value is dropped.
pub(crate) struct Network(Vec<Proxy>);

/// The work of a node.
#[derive(Clone, Copy, Default)]
pub(crate) struct Served {
    /// Commands, those that scripts call included.
    pub(crate) commands: f64,
    /// Processor time, in seconds.
    pub(crate) processor: f64,
}

impl Servers {
    /// Starts `count` servers on free ports, with this `maxmemory-policy`.
    pub(crate) async fn start(count: usize, policy: &str) -> anyhow::Result<Self> {
        let servers = RedisServer::fleet(count).await?;
        let mut connections = Vec::with_capacity(count);
        for server in &servers {
            let set_policy = ["CONFIG", "SET", "maxmemory-policy", policy];
            if let Reply::Error(error) = server.command(&set_policy).await? {
                bail!("--policy: {error}");
            }
            let client = redis::Client::open(server.url())?;
            let config =
                redis::AsyncConnectionConfig::new().set_response_timeout(Some(DRAINED_WITHIN));
            connections.push(
                client
                    .get_multiplexed_async_connection_with_config(&config)
                    .await?,
            );
        }
        Ok(Self {
            servers,
            connections,
        })
    }

    /// The URLs of the nodes.
    pub(crate) fn urls(&self) -> Vec<String> {
        self.servers.iter().map(RedisServer::url).collect()
    }

    /// Puts a network with latency before the nodes.
    pub(crate) async fn at_distance(&self, round_trip: RangeInclusive<Duration>) -> Network {
        let (least, most) = round_trip.into_inner();
        self.behind_proxies(Mode::RoundTrip { least, most }).await
    }

    /// The same for clients that compete. A request arrives after half of the `round_trip`, which
    /// decides who is first on a node.
    pub(crate) async fn in_other_regions(&self, round_trip: Duration) -> Network {
        self.behind_proxies(Mode::Delay(round_trip / 2)).await
    }

    async fn behind_proxies(&self, mode: Mode) -> Network {
        let mut proxies = Vec::new();
        for server in &self.servers {
            let proxy = Proxy::start(server.addr()).await;
            proxy.set(mode);
            proxies.push(proxy);
        }
        Network(proxies)
    }

    /// What a node has served since its start, on average over the first `count` nodes.
    pub(crate) async fn served_by(&self, count: usize) -> anyhow::Result<Served> {
        let mut sum = Served::default();
        for connection in &self.connections[..count] {
            let mut info = redis::cmd("INFO");
            info.arg("commandstats").arg("cpu");
            let info: String = info.query_async(&mut connection.clone()).await?;
            sum.add(&info);
        }
        let nodes = count as f64;
        Ok(Served {
            commands: sum.commands / nodes,
            processor: sum.processor / nodes,
        })
    }

    /// Returns the bytes that the first node uses.
    pub(crate) async fn memory(&self) -> anyhow::Result<f64> {
        let mut info = redis::cmd("INFO");
        let mut connection = self.connections[0].clone();
        let info: InfoDict = info.arg("memory").query_async(&mut connection).await?;
        info.get("used_memory").context("INFO has no used_memory")
    }

    /// Returns the seconds that a key of the first node has left, as the median of a sample. Zero
    /// if it has no key.
    pub(crate) async fn life_of_keys(&self) -> anyhow::Result<f64> {
        let mut connection = self.connections[0].clone();
        let mut scan = redis::cmd("SCAN");
        scan.arg(0).arg("COUNT").arg(100);
        let (_, keys): (u64, Vec<Vec<u8>>) = scan.query_async(&mut connection).await?;
        let mut lives = Vec::new();
        for key in keys {
            lives.push(connection.pttl::<_, f64>(key).await? / 1_000.0);
        }
        lives.sort_by(f64::total_cmp);
        Ok(lives.get(lives.len() / 2).copied().unwrap_or_default())
    }

    /// Pauses a node (SIGSTOP).
    pub(crate) async fn pause(&self, node: usize) -> anyhow::Result<()> {
        Ok(self.servers[node].pause().await?)
    }

    /// Resumes all nodes.
    pub(crate) async fn resume(&self) -> anyhow::Result<()> {
        for server in &self.servers {
            server.resume().await?;
        }
        Ok(())
    }

    /// Waits until no lock key is left, then empties the nodes. Returns the number of keys that
    /// were still there after the timeout.
    pub(crate) async fn drained(&self) -> anyhow::Result<usize> {
        let started = Instant::now();
        let mut left = self.lock_keys().await?;
        while left > 0 && started.elapsed() < DRAINED_WITHIN {
            tokio::time::sleep(Duration::from_millis(20)).await;
            left = self.lock_keys().await?;
        }
        for connection in &self.connections {
            redis::cmd("FLUSHALL")
                .exec_async(&mut connection.clone())
                .await?;
        }
        Ok(left)
    }

    /// Counts the lock keys on all nodes together.
    pub(crate) async fn lock_keys(&self) -> anyhow::Result<usize> {
        let mut count = 0;
        for connection in &self.connections {
            count += scan(connection.clone())
                .await
                .context("a node does not list its keys")?;
        }
        Ok(count)
    }
}

impl Network {
    /// The URLs of the nodes as seen through the network.
    pub(crate) fn urls(&self) -> Vec<String> {
        let url = |proxy: &Proxy| format!("redis://{}", proxy.addr());
        self.0.iter().map(url).collect()
    }

    /// Closes the way to the nodes from number `first` on, so that they seem to be down.
    pub(crate) fn close_from(&mut self, first: usize) {
        self.0.truncate(first);
    }
}

impl Served {
    /// Adds what one node says in its INFO.
    fn add(&mut self, info: &str) {
        for (name, value) in info.lines().filter_map(|line| line.split_once(':')) {
            if name == "used_cpu_user" || name == "used_cpu_sys" {
                self.processor += value.trim().parse().unwrap_or(f64::NAN);
            } else if name.starts_with("cmdstat_") && name != "cmdstat_info" {
                let calls = value
                    .strip_prefix("calls=")
                    .and_then(|value| value.split(',').next());
                self.commands += calls
                    .and_then(|calls| calls.parse().ok())
                    .unwrap_or(f64::NAN);
            }
        }
    }
}

/// Counts the lock keys of one node.
async fn scan(mut connection: MultiplexedConnection) -> redis::RedisResult<usize> {
    let (mut cursor, mut count) = (0_u64, 0);
    loop {
        let mut command = redis::cmd("SCAN");
        command.arg(cursor).arg("COUNT").arg(5_000);
        let (next, keys): (u64, Vec<Vec<u8>>) = command.query_async(&mut connection).await?;
        count += keys.iter().filter(|key| !key.starts_with(NO_LOCKS)).count();
        if next == 0 {
            return Ok(count);
        }
        cursor = next;
    }
}
