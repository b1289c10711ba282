//! The servers and instances of a shop, and buyers who keep a record hot.

use std::time::Duration;

use serde_json::json;
use testkit::{RedisServer, SqlDatabase, eventually};
use tokio_util::task::AbortOnDropHandle;

use crate::support::program::Service;
use crate::support::service::{Client, READY};

pub(super) const SOON: Duration = Duration::from_secs(60);

/// The token of all instances.
pub(super) const ADMIN: &str = "for-the-warehouse";

pub(super) const SENT: &str = r#"stock_forwarded_total{direction="sent"}"#;
pub(super) const RECEIVED: &str = r#"stock_forwarded_total{direction="received"}"#;

/// A database and its lock nodes.
pub(super) struct Shop {
    pub(super) nodes: Vec<RedisServer>,
    pub(super) database: SqlDatabase,
}

/// A running `stock serve`, and a client with the admin's token.
pub(super) struct Instance {
    pub(super) service: Service,
    pub(super) client: Client,
}

impl Shop {
    pub(super) async fn open() -> Self {
        let (nodes, database) = tokio::join!(RedisServer::fleet(3), SqlDatabase::shared());
        Self {
            nodes: nodes.unwrap(),
            database: database.unwrap(),
        }
    }

    /// Starts the program with these further settings.
    pub(super) async fn serve(&self, settings: &[(&str, &str)]) -> Service {
        let nodes: Vec<_> = self.nodes.iter().map(RedisServer::url).collect();
        let nodes = nodes.join(",");
        let database = self.database.url();
        let common = [
            ("DATABASE_URL", &*database),
            ("REDLOCK_NODES", &*nodes),
            ("REDLOCK_RESTART_GUARD", "off"),
            ("STOCK_API_TOKEN", ADMIN),
            ("STOCK_HOSTS", "shop.example"),
            ("RUST_LOG", "warn"),
        ];
        Service::start(&[&common, settings].concat()).await
    }

    /// The same, and waits until the instance is ready.
    pub(super) async fn instance(&self, settings: &[(&str, &str)]) -> Instance {
        let service = self.serve(settings).await;
        let client = Client::new(service.url()).with_token(ADMIN);
        client.until_readyz_contains(READY).await;
        Instance { service, client }
    }

    /// Waits until this many instances are in the database. Returns their public keys.
    pub(super) async fn registered(&self, count: usize) -> Vec<String> {
        let keys = async || {
            let rows = self
                .database
                .query("SELECT public_key FROM stock_instances");
            let rows = rows.await.unwrap().into_iter();
            rows.filter_map(|mut row| row.remove(0)).collect::<Vec<_>>()
        };
        eventually(SOON, async || keys().await.len() == count).await;
        keys().await
    }
}

/// One metric of an instance. Zero if it was never reported.
pub(super) async fn figure(client: &Client, name: &str) -> f64 {
    let page = client.get("/metrics").await.ok();
    let mut lines = page.as_str().unwrap().lines();
    let value = lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    value.map_or(0.0, |value| value.parse().unwrap())
}

/// Asks for more units than a variant has, again and again, until the handle is dropped. So its record stays hot, and
/// does not change.
pub(super) fn keep_hot(client: &Client, variant: u64) -> AbortOnDropHandle<()> {
    let client = client.clone();
    AbortOnDropHandle::new(tokio::spawn(async move {
        loop {
            let refused = client.change(variant, "lock", json!({"quantity": 1_000_000}));
            refused.await.is_problem(409, "insufficient_stock");
        }
    }))
}
