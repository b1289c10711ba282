//! A `stock serve` that pauses itself (SIGSTOP) at a failpoint.

use std::time::Duration;

use serde_json::{Value, json};
use stock::StockKey;
use testkit::{PATIENCE, RedisServer, StockServer, eventually};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::support::backends::{Backend, urls};
use crate::support::program::STOCK;
use crate::support::service::{Client, READY};

/// The time of the service's leases. It is short, so that tests need not wait long for its end.
pub(crate) const TTL: Duration = Duration::from_secs(2);

/// The setting with which the database ends the session of a paused service a second after [`TTL`].
pub(crate) const SHORT_SESSIONS: (&str, &str) = ("STOCK_BUGS", "sessions-end-with-lock-ttl");

/// The service and its client. The process is killed when dropped.
pub(crate) struct Pausable {
    pub(crate) server: StockServer,
    pub(crate) client: Client,
}

impl Pausable {
    /// Starts a service that forwards no requests, and waits until it is ready.
    pub(crate) async fn start(
        backend: &Backend,
        nodes: &[RedisServer],
        settings: &[(&str, &str)],
    ) -> Self {
        let mut command = StockServer::command(STOCK);
        command
            .env("DATABASE_URL", &backend.url)
            .env("REDLOCK_NODES", urls(nodes))
            .env("REDLOCK_RESTART_GUARD", "off")
            .env("STOCK_LOCK_TTL", TTL.as_secs().to_string())
            .env("STOCK_ADVERTISE", "off")
            .env("STOCK_DRAIN", "0")
            .envs(settings.iter().copied());
        let server = StockServer::start_pausable(&mut command).await.unwrap();
        let client = Client::new(&server.url());
        client.until_readyz_contains(READY).await;
        Self { server, client }
    }

    /// Sends one request after another, each for a unit of all these records, until the service has
    /// paused at this failpoint. The task ends when the last request has succeeded too, and returns
    /// the number of requests.
    pub(crate) async fn lock_until_paused(
        &self,
        keys: &[StockKey],
        failpoint: &str,
    ) -> JoinHandle<u64> {
        let variants = keys.iter().map(|key| key.variant_id.get());
        let lock = |variant| json!({"variant_id": variant, "operation": "lock", "quantity": 1});
        let body = json!({"operations": variants.map(lock).collect::<Value>()});
        let has_paused = CancellationToken::new();
        self.server.pause_at(failpoint).unwrap();
        let buyer = tokio::spawn(buy(self.client.clone(), body, has_paused.clone()));
        self.server.paused(PATIENCE).await.unwrap();
        has_paused.cancel();
        buyer
    }

    pub(crate) fn resume(&self) {
        self.server.resume().unwrap();
    }
}

async fn buy(client: Client, body: Value, is_over: CancellationToken) -> u64 {
    let mut requests = 0;
    while !is_over.is_cancelled() {
        client.post("/v1/operations", body.clone()).await.ok();
        requests += 1;
    }
    requests
}

/// Waits until no node has a lease of this record.
pub(crate) async fn until_lease_is_over(nodes: &[RedisServer], key: StockKey) {
    for node in nodes {
        eventually(async || node.keys(&key.lock_key()).await.is_empty()).await;
    }
}
