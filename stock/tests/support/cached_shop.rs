//! A database and a shared Redis, with programs that use both or only the database.

use std::time::Duration;

use stock::{Inventory, RedisAddress, StockKey};
use tempfile::TempDir;
use testkit::{PATIENCE, RedisServer, SqlDatabase, eventually, eventually_within};

use crate::support::cache::{generation, hash, mark, name, settings};
use crate::support::command;
use crate::support::program::Service;

/// The first instance creates the tables.
pub(crate) struct CachedShop {
    pub(crate) redis: RedisServer,
    pub(crate) folder: TempDir,
    pub(crate) url: String,
    /// How long a page may be wrong. Records are cached for longer.
    pub(crate) patience: Duration,
    /// `None` on SQLite.
    pub(crate) database: Option<SqlDatabase>,
    port: String,
}

impl CachedShop {
    pub(crate) async fn on_sqlite() -> Self {
        Self::new(None).await
    }

    pub(crate) async fn on_mariadb() -> Self {
        Self::new(Some(SqlDatabase::shared().await.unwrap())).await
    }

    pub(crate) async fn on_mysql9() -> Self {
        Self::new(Some(SqlDatabase::shared_mysql9().await.unwrap())).await
    }

    async fn new(database: Option<SqlDatabase>) -> Self {
        let (redis, folder) = (RedisServer::start().await.unwrap(), TempDir::new().unwrap());
        let file = format!("sqlite:{}/stock.db", folder.path().display());
        Self {
            url: database.as_ref().map_or(file, SqlDatabase::url),
            port: redis.port().to_string(),
            redis,
            folder,
            patience: PATIENCE,
            database,
        }
    }

    /// The shop's settings. Those in `changed` replace them.
    pub(crate) fn settings<'a>(
        &'a self,
        changed: &[(&'a str, &'a str)],
    ) -> Vec<(&'a str, &'a str)> {
        let own = [
            ("DATABASE_URL", &*self.url),
            ("REDIS_HOST", "127.0.0.1"),
            ("REDIS_PORT", &*self.port),
        ];
        [&own, changed].concat()
    }

    pub(crate) fn address(&self) -> RedisAddress {
        settings(&self.redis).redis.unwrap()
    }

    /// Starts an instance, and waits until it uses the cache.
    pub(crate) async fn serve(&self) -> Service {
        self.serve_with(&[]).await
    }

    pub(crate) async fn serve_with(&self, changed: &[(&str, &str)]) -> Service {
        let service = Service::start_in(&self.folder, &self.settings(changed)).await;
        eventually(async || service.figure("stock_cache_connected").await > 0.5).await;
        service
    }

    /// Runs a command that must succeed.
    pub(crate) async fn run(&self, args: &[&str], changed: &[(&str, &str)]) {
        let output = command::run(&self.folder, args, &self.settings(changed)).await;
        assert!(output.status.success(), "{output:?}");
    }

    /// An inventory with the default settings, which has no Redis.
    pub(crate) async fn library(&self) -> Inventory {
        Inventory::builder(&self.url).open().await.unwrap()
    }

    /// Waits until the page of variant 1 shows these available units.
    pub(crate) async fn shows(&self, service: &Service, units: u64) {
        eventually_within(self.patience, async || available(service).await == units).await;
    }

    /// Waits until the instance and Redis have cached variant 1 with these available units.
    pub(crate) async fn caches(&self, service: &Service, units: u64) {
        let expected = ("available_stock".to_owned(), units.to_string());
        eventually(async || {
            let key = name(&self.redis, StockKey::new(1, 0).unwrap()).await;
            available(service).await == units && hash(&self.redis, &key).await.contains(&expected)
        })
        .await;
    }

    pub(crate) async fn generation(&self) -> u64 {
        generation(&self.redis).await
    }

    /// Waits until the mark has reached the end of the instance's feed.
    pub(crate) async fn until_mark_is_current(&self, service: &Service) {
        eventually(async || {
            let newest = service.client.get("/v1/changes").await.ok();
            newest["next_cursor"] == mark(&self.redis).await
        })
        .await;
    }
}

/// The available units on the page of variant 1.
pub(crate) async fn available(service: &Service) -> u64 {
    let record = service.client.get("/v1/stocks/1/0").await.ok();
    record["available_stock"].as_u64().unwrap()
}
