//! The database for all contenders.

pub(crate) mod spending;

use std::sync::Arc;

use anyhow::{Context, bail, ensure};
use clap::ValueEnum;
use sqlx::{Connection, MySqlConnection, Row};
use stock::internals::store::MySqlUrl;
use stock::internals::store::{self, DatabaseUrl, Store};
use stock::{Inventory, MAX_INTEGER, NewRecord, RecordName};
use testkit::SqlServer;

/// Units of a new record: more than any turn can sell.
pub(crate) const PLENTY: u64 = 1 << 50;

/// How many articles one request creates.
const ARTICLES_AT_ONCE: usize = 1_000;

/// The servers that the bench can start.
#[derive(Debug, Clone, Copy, ValueEnum)]
pub(crate) enum Engine {
    Mariadb,
    /// MySQL 9 in a container. It needs `--features testkit/containers`.
    Mysql9,
}

/// A MySQL or MariaDB database.
pub(crate) struct Database {
    url: String,
    parsed: MySqlUrl,
    store: Arc<Store>,
    /// The server, if the bench has started it.
    server: Option<SqlServer>,
}

impl Database {
    /// Starts a server with enough memory for the bench. MySQL has its binary log and TLS, as by
    /// default. MariaDB has a binary log only if one is needed.
    pub(crate) async fn start(engine: Engine, needs_binary_log: bool) -> anyhow::Result<Self> {
        let builder = SqlServer::builder().arg("--innodb-buffer-pool-size=1G");
        let server = match engine {
            Engine::Mariadb => {
                let mut builder = builder.arg("--innodb-log-file-size=1G");
                if needs_binary_log {
                    builder = builder.arg("--log-bin=binlog").arg("--binlog-format=ROW");
                    builder = builder.arg("--sync-binlog=1");
                }
                builder.start().await?
            }
            Engine::Mysql9 => {
                let builder = builder.arg("--innodb-redo-log-capacity=1G");
                builder.arg("--log-bin=binlog").start_container().await?
            }
        };
        let database = Self::open(&server.direct_url("test").await?).await?;
        Ok(Self {
            server: Some(server),
            ..database
        })
    }

    /// Connects, and creates missing tables.
    pub(crate) async fn open(text: &str) -> anyhow::Result<Self> {
        let url: DatabaseUrl = text.parse()?;
        let store = store::open(&url)
            .await
            .with_context(|| format!("{url} cannot be opened"))?;
        store
            .migrate()
            .await
            .with_context(|| format!("{url} cannot be migrated"))?;
        match url {
            DatabaseUrl::MySql(parsed) => Ok(Self {
                url: text.to_owned(),
                parsed,
                store,
                server: None,
            }),
            DatabaseUrl::Sqlite(_) => {
                bail!("{url} is a file with one writer; measured are MySQL and MariaDB")
            }
        }
    }

    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    pub(crate) fn store(&self) -> &Store {
        self.store.as_ref()
    }

    /// Whether the server is a process that the bench has started outside a container.
    pub(crate) fn is_local(&self) -> bool {
        let server = self.server.as_ref();
        server.is_some_and(|server| !server.is_in_container())
    }

    /// A separate connection.
    pub(crate) async fn connect(&self) -> anyhow::Result<MySqlConnection> {
        Ok(MySqlConnection::connect_with(&self.parsed.options).await?)
    }

    /// Describes the server. Rejects a server that confirms commits before they are on disk.
    pub(crate) async fn check_durable(&self) -> anyhow::Result<String> {
        let mut connection = self.connect().await?;
        let question = "SELECT CAST(@@innodb_flush_log_at_trx_commit AS SIGNED), VERSION(), CAST(@@log_bin AS SIGNED)";
        let row = sqlx::query(question).fetch_one(&mut connection).await?;
        let (flush, version): (i64, String) = (row.try_get(0)?, row.try_get(1)?);
        connection.close().await?;
        ensure!(
            flush == 1,
            "innodb_flush_log_at_trx_commit is {flush}: commits are not durable, so nothing is measured"
        );
        let name = if version.contains("MariaDB") {
            ""
        } else {
            "MySQL "
        };
        let has_binary_log = row.try_get::<i64, _>(2)? != 0;
        let binary_log = if has_binary_log { "a" } else { "no" };
        let tls = if self.has_tls().await? {
            "with"
        } else {
            "without"
        };
        Ok(format!(
            "{name}{version}, durable commits, {binary_log} binary log, {tls} TLS"
        ))
    }

    /// Whether connections with the settings of the URL are encrypted.
    async fn has_tls(&self) -> anyhow::Result<bool> {
        let question = sqlx::query("SHOW SESSION STATUS LIKE 'Ssl_cipher'");
        let row = question.fetch_one(&mut self.connect().await?).await?;
        Ok(!row.try_get_unchecked::<String, _>(1)?.is_empty())
    }

    /// Rejects the database of a service, because the bench stores and removes lock nodes of its
    /// own.
    pub(crate) async fn check_unused(&self) -> anyhow::Result<()> {
        let question = sqlx::query_scalar("SELECT COUNT(*) FROM stock_lock_nodes");
        let lists: i64 = question.fetch_one(&mut self.connect().await?).await?;
        ensure!(
            lists == 0,
            "a service has used this database: its table stock_lock_nodes is not empty. Give the bench one of its own"
        );
        Ok(())
    }

    /// Removes the lock nodes that a service of the bench has stored. The next run has others.
    pub(crate) async fn forget_lock_nodes(&self) -> anyhow::Result<()> {
        let removal = sqlx::query("DELETE FROM stock_lock_nodes");
        removal.execute(&mut self.connect().await?).await?;
        Ok(())
    }

    /// Creates records with unused variants, each with plenty of units and the SKU `SKU-{variant}`.
    pub(crate) async fn new_articles(&self, count: u64) -> anyhow::Result<Vec<u64>> {
        let article = |variant: &u64| {
            let name = RecordName::sku(format!("SKU-{variant}"));
            NewRecord::new(name, PLENTY).variant(*variant)
        };
        let first = rand::random_range(0..MAX_INTEGER - count);
        let variants = Vec::from_iter(first..first + count);
        let inventory = Inventory::builder(self.url()).open().await?;
        for variants in variants.chunks(ARTICLES_AT_ONCE) {
            inventory.create_all(variants.iter().map(article)).await?;
        }
        inventory.close().await;
        Ok(variants)
    }
}
