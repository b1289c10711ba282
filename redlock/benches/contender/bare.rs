//! The bare lock: a lock without a library, as fast as the Redis client.
//!
//! It uses one connection to each node and waits for a quorum. A task waits for the other answers,
//! because the redis crate drops queued requests whose caller is gone. Otherwise a `SET` might be
//! sent, but not its release.

use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::ensure;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use redis::aio::MultiplexedConnection;
use redis::io::tcp::TcpSettings;
use redis::{AsyncConnectionConfig, Cmd, IntoConnectionInfo as _, Value};

const COMPARE_AND_DELETE: &str = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) else return 0 end";
/// The least that grants a fencing token and publishes the release. It takes one key, and reports
/// no holder.
const PLAIN: &str = include_str!("plain.lua");
/// The size of the request queue. It never gets full, because then a release could overtake its
/// acquire.
const QUEUE: usize = 1 << 20;

/// How long the script keeps a counter, in milliseconds.
const REMEMBER: u64 = 24 * 60 * 60 * 1_000;

/// The commands of a lock.
#[derive(Clone, Copy)]
pub(crate) enum Commands {
    /// `SET NX PX`, then compare and delete.
    Bare,
    /// A short script that does only what a free lock with a token needs.
    Plain,
}

/// One connection to each node.
#[derive(Clone)]
pub(crate) struct Bare {
    nodes: Arc<[MultiplexedConnection]>,
    commands: Commands,
    script: Arc<str>,
}

/// A lock that is held.
pub(crate) struct Claim {
    key: String,
    value: [u8; 20],
}

impl Bare {
    /// With `nodelay`, TCP sends each request at once. That is faster over a network. On the
    /// loopback it is slower with many tasks, and the bare lock should be as fast as possible.
    pub(crate) async fn connect(
        urls: &[String],
        commands: Commands,
        nodelay: bool,
    ) -> anyhow::Result<Self> {
        let mut nodes = Vec::with_capacity(urls.len());
        let text = match commands {
            Commands::Bare => COMPARE_AND_DELETE,
            Commands::Plain => PLAIN,
        };
        let mut script = String::new();
        // No timeout, because a request may be dropped when its caller stops waiting.
        let config = AsyncConnectionConfig::new()
            .set_response_timeout(None)
            .set_pipeline_buffer_size(QUEUE);
        for url in urls {
            let settings = TcpSettings::default().set_nodelay(nodelay);
            let client = redis::Client::open(
                url.as_str()
                    .into_connection_info()?
                    .set_tcp_settings(settings),
            )?;
            let mut node = client
                .get_multiplexed_async_connection_with_config(&config)
                .await?;
            script = redis::cmd("SCRIPT")
                .arg("LOAD")
                .arg(text)
                .query_async(&mut node)
                .await?;
            nodes.push(node);
        }
        Ok(Self {
            nodes: nodes.into(),
            commands,
            script: script.into(),
        })
    }

    /// Acquires a free lock.
    pub(crate) async fn acquire(&self, key: &str, ttl: Duration) -> anyhow::Result<Claim> {
        let value: [u8; 20] = rand::random();
        let ttl = u64::try_from(ttl.as_millis())?;
        let won = match self.commands {
            Commands::Bare => {
                let mut set = redis::cmd("SET");
                set.arg(key)
                    .arg(value.as_slice())
                    .arg("NX")
                    .arg("PX")
                    .arg(ttl);
                self.ask(set, |answer| *answer == Value::Okay).await
            }
            Commands::Plain => {
                let mut call = self.call_with_counter(key);
                call.arg((value.as_slice(), ttl, proposal()?, REMEMBER));
                self.ask(call, |answer| *answer != Value::Nil).await
            }
        };
        ensure!(won, "a free lock was not granted");
        Ok(Claim {
            key: key.to_owned(),
            value,
        })
    }

    /// Releases the lock.
    pub(crate) async fn release(&self, claim: Claim) -> anyhow::Result<()> {
        let mut call = redis::cmd("EVALSHA");
        call.arg(&*self.script).arg(1).arg(claim.key);
        call.arg(claim.value.as_slice());
        let released = self.ask(call, |answer| *answer == Value::Int(1)).await;
        ensure!(released, "the lock was lost while it was held");
        Ok(())
    }

    /// Waits until the slower nodes have served all requests too. A connection keeps their order.
    pub(crate) async fn settle(&self) {
        for node in self.nodes.iter() {
            // A node that fails keeps its keys, and those are counted.
            let _ = redis::cmd("PING").exec_async(&mut node.clone()).await;
        }
    }

    fn call_with_counter(&self, key: &str) -> Cmd {
        let mut call = redis::cmd("EVALSHA");
        call.arg((&*self.script, 2, key, format!("redlock:fence:{{{key}}}")));
        call
    }

    /// Sends `command` to every node. Returns whether a quorum agreed.
    async fn ask(&self, command: Cmd, is_yes: fn(&Value) -> bool) -> bool {
        let command = Arc::new(command);
        let asked = self.nodes.iter().map(|node| {
            let (mut node, command) = (node.clone(), Arc::clone(&command));
            async move { node.send_packed_command(&command).await }
        });
        let mut asked: FuturesUnordered<_> = asked.collect();
        let (quorum, mut yes) = (self.nodes.len() / 2 + 1, 0);
        while let Some(answer) = asked.next().await {
            yes += usize::from(answer.is_ok_and(|answer| is_yes(&answer)));
            if yes == quorum || yes + asked.len() < quorum {
                break;
            }
        }
        if !asked.is_empty() {
            tokio::spawn(async move { while asked.next().await.is_some() {} });
        }
        yes >= quorum
    }
}

/// The token that a client proposes: the time of day in microseconds.
fn proposal() -> anyhow::Result<u64> {
    Ok(SystemTime::now()
        .duration_since(UNIX_EPOCH)?
        .as_micros()
        .try_into()?)
}
