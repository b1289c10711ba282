//! Starts the Redis servers, and runs trials on them.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::try_join_all;
use redis::cmd;
use testkit::RedisServer;

use super::client::Client;
use super::table::FlawCount;

/// A ttl that expires during a trial.
pub(crate) const SHORT_TTL: Duration = Duration::from_millis(100);
/// A ttl that does not expire during a trial.
pub(crate) const LONG_TTL: Duration = Duration::from_secs(30);
/// How long a lock node may take to respond.
pub(crate) const NODE_TIMEOUT: Duration = Duration::from_secs(2);

/// The number of trials of each schedule. Repeating a schedule demonstrates that it is
/// deterministic.
const TRIALS: usize = 20;
/// The number of trials of a schedule that needs its own threads and takes seconds.
const SLOW_SCHEDULE_TRIALS: usize = 5;

/// One server for the simple locks, and three for Redlock.
#[derive(Clone, Debug)]
pub(crate) struct World {
    server: Arc<RedisServer>,
    nodes: Arc<Vec<RedisServer>>,
    keys: Arc<AtomicUsize>,
}

impl World {
    /// Starts the servers.
    pub(crate) async fn start() -> anyhow::Result<Self> {
        let nodes = RedisServer::fleet(3).await?;
        Ok(Self {
            server: Arc::new(RedisServer::start().await?),
            nodes: Arc::new(nodes),
            keys: Arc::default(),
        })
    }

    /// The single server.
    pub(crate) fn server(&self) -> &RedisServer {
        &self.server
    }

    /// Redlock's nodes.
    pub(crate) fn nodes(&self) -> &[RedisServer] {
        &self.nodes
    }

    /// Connects another client to the single server.
    pub(crate) async fn connect_client(&self) -> anyhow::Result<Client> {
        Client::connect(&self.server.url()).await
    }

    /// A unique key.
    pub(crate) fn unique_key(&self) -> String {
        format!("lock:{}", self.keys.fetch_add(1, Ordering::Relaxed))
    }

    /// Runs many trials of a schedule at once, each with its own key. The schedule returns whether
    /// the flaw appeared.
    pub(crate) async fn trials<F>(
        &self,
        schedule: impl Fn(String) -> F,
    ) -> anyhow::Result<FlawCount>
    where
        F: Future<Output = anyhow::Result<bool>>,
    {
        self.run_trials(TRIALS, schedule).await
    }

    /// Runs a few trials.
    pub(crate) async fn few_trials<F>(
        &self,
        schedule: impl Fn(String) -> F,
    ) -> anyhow::Result<FlawCount>
    where
        F: Future<Output = anyhow::Result<bool>>,
    {
        self.run_trials(SLOW_SCHEDULE_TRIALS, schedule).await
    }

    async fn run_trials<F>(
        &self,
        trials: usize,
        schedule: impl Fn(String) -> F,
    ) -> anyhow::Result<FlawCount>
    where
        F: Future<Output = anyhow::Result<bool>>,
    {
        let mut seen = FlawCount::zero_out_of(trials);
        for showed in try_join_all((0..trials).map(|_| schedule(self.unique_key()))).await? {
            seen.record_trial(showed);
        }
        Ok(seen)
    }

    /// Expires the key now. Using a short ttl instead could expire it too early on a busy machine.
    pub(crate) async fn expire(&self, key: &str) -> anyhow::Result<()> {
        self.connect_client()
            .await?
            .send(cmd("PEXPIRE").arg(key).arg(0))
            .await
    }
}
