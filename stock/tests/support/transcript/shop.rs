//! What a transcript plays against: a new database, a shell with the program, and its service.

use std::path::Path;

use testkit::{RedisServer, Reply, Shell, eventually};

use crate::support::backends::Backend;
use crate::support::program::{STOCK, Service};
use crate::support::service::Client;

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Database {
    Sqlite,
    #[cfg(feature = "server-tests")]
    MariaDb,
    #[cfg(feature = "server-tests")]
    MySql,
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Repository {
    RowLock,
    Redlock,
    /// `redlock`, with the cache in Redis.
    Cached,
    Resident,
}

#[derive(Clone, Copy)]
pub(crate) struct Setup(pub(crate) Database, pub(crate) Repository);

impl Setup {
    pub(super) fn is_resident(self) -> bool {
        self.1 == Repository::Resident
    }
}

pub(super) struct Shop {
    /// Starts with the first request.
    service: Option<Service>,
    pub(super) shell: Shell,
    backend: Backend,
    setup: Setup,
    settings: Vec<(&'static str, String)>,
    redis: Option<RedisServer>,
    _lock_nodes: Vec<RedisServer>,
}

impl Shop {
    pub(super) async fn open(setup @ Setup(database, repository): Setup) -> Self {
        let backend = match database {
            Database::Sqlite => Backend::sqlite().await,
            #[cfg(feature = "server-tests")]
            Database::MariaDb => Backend::mariadb().await,
            #[cfg(feature = "server-tests")]
            Database::MySql => Backend::mysql9().await,
        };
        let mut settings = vec![("DATABASE_URL", backend.url.clone())];
        match repository {
            Repository::RowLock => settings.push(("STOCK_REPOSITORY", "row-lock".into())),
            Repository::Resident => settings.push(("STOCK_REPOSITORY", "resident".into())),
            Repository::Redlock | Repository::Cached => {}
        }
        let mut lock_nodes = Vec::new();
        if database != Database::Sqlite && repository != Repository::RowLock {
            lock_nodes = RedisServer::fleet(3).await.unwrap();
            let urls = Vec::from_iter(lock_nodes.iter().map(RedisServer::url));
            settings.push(("REDLOCK_NODES", urls.join(",")));
            settings.push(("REDLOCK_RESTART_GUARD", "off".into()));
        }
        let mut redis = None;
        if [Repository::Cached, Repository::Resident].contains(&repository) {
            let server = redis.insert(RedisServer::start().await.unwrap());
            settings.push(("REDIS_HOST", "127.0.0.1".into()));
            settings.push(("REDIS_PORT", server.port().to_string()));
        }
        let programs = Path::new(STOCK).parent().unwrap().display();
        let exports = settings
            .iter()
            .map(|(name, value)| format!("export {name}='{value}'\n"));
        let exports = String::from_iter(exports);
        let shell = Shell::start(&format!(
            "{exports}PATH='{programs}':$PATH; unset RUST_LOG RUST_BACKTRACE; set -o pipefail"
        ));
        let sample = concat!(env!("CARGO_MANIFEST_DIR"), "/sample.csv");
        std::fs::copy(sample, shell.path("sample.csv")).unwrap();
        Self {
            service: None,
            shell,
            backend,
            setup,
            settings,
            redis,
            _lock_nodes: lock_nodes,
        }
    }

    pub(super) async fn client(&mut self) -> &Client {
        if self.service.is_none() {
            let settings = self.settings.iter().map(|(name, value)| (*name, &**value));
            self.service = Some(Service::start(&Vec::from_iter(settings)).await);
        }
        &self.service.as_ref().unwrap().client
    }

    /// Waits until the database has the orders that Redis has accepted.
    pub(super) async fn settle(&self) {
        if let Some(redis) = self.redis.as_ref().filter(|_| self.setup.is_resident()) {
            let waiting = ["XLEN", "product_stock:resident:orders"];
            eventually(async || matches!(redis.command(&waiting).await, Ok(Reply::Int(0)))).await;
        }
    }

    /// Ends the time of an order's holds, and waits until the service has unlocked them.
    pub(super) async fn expire(&self, order: &str, condition: &str) {
        let holds = format!("expires_at IS NOT NULL AND order_id = '{order}' AND {condition}");
        let timed = format!("SELECT id FROM stock_holds WHERE {holds}");
        let found = self.backend.run_sql(&timed).await;
        assert!(
            !found.is_empty(),
            "the order has no such hold with `expires_in`"
        );
        let overdue = "UPDATE stock_holds SET expires_at = '2020-01-01 00:00:00.000'";
        let backend = &self.backend;
        backend.run_sql(&format!("{overdue} WHERE {holds}")).await;
        eventually(async || backend.run_sql(&timed).await.is_empty()).await;
    }

    /// The cells of a statement's result, separated by spaces.
    pub(super) async fn query(&self, statement: &str) -> String {
        let cells = self.backend.query(statement).await.into_iter().flatten();
        Vec::from_iter(cells.map(Option::unwrap_or_default)).join(" ")
    }

    /// The stock of all records in the database, as `SKU=UNITS` or `SKU@WAREHOUSE=UNITS`.
    pub(super) async fn levels(&self) -> String {
        let sql = "SELECT sku, warehouse_id, stock FROM product_stocks \
            LEFT JOIN stock_skus USING (variant_id) ORDER BY sku, warehouse_id";
        let level = |row: Vec<Option<String>>| {
            let [sku, warehouse, units] = [0, 1, 2].map(|cell| row[cell].as_deref().unwrap_or(""));
            match warehouse {
                "0" => format!("{sku}={units}"),
                _ => format!("{sku}@{warehouse}={units}"),
            }
        };
        Vec::from_iter(self.backend.query(sql).await.into_iter().map(level)).join(" ")
    }

    /// The command that compares each record with its log, its holds and Redis.
    pub(super) fn final_check(&self) -> String {
        let check = format!("stock check --database-url '{}' 2>&1", self.backend.url);
        if self.setup.is_resident() {
            return format!("{check} && stock reconcile 2>&1");
        }
        check
    }
}
