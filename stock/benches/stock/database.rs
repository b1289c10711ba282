//! The database for all contenders.

use std::sync::Arc;

use anyhow::{Context, bail, ensure};
use futures_util::{StreamExt as _, TryStreamExt as _};
use sqlx::{Connection, MySqlConnection, Row};

use stock::operation::{Id, MAX_INTEGER, Quantity, StockKey};
use stock::store::url::MySqlUrl;
use stock::store::{self, DatabaseUrl, Store};
use stock::{Inventory, NewRecord, RecordName};

/// How many records are made or counted at once.
pub(super) const AT_ONCE: usize = 16;

/// Units of a new record: more than any turn can sell.
pub(super) const PLENTY: u64 = 1 << 50;

/// How many articles one request creates.
const ARTICLES_AT_ONCE: usize = 1_000;

/// A MySQL or MariaDB server.
pub(super) struct Database {
    url: MySqlUrl,
    store: Arc<Store>,
}

impl Database {
    /// Connects, and creates missing tables.
    pub(super) async fn open(url: &str) -> anyhow::Result<Self> {
        let url: DatabaseUrl = url.parse()?;
        let store = store::open(&url)
            .await
            .with_context(|| format!("{url} cannot be opened"))?;
        store
            .migrate()
            .await
            .with_context(|| format!("{url} cannot be migrated"))?;
        match url {
            DatabaseUrl::MySql(url) => Ok(Self { url, store }),
            DatabaseUrl::Sqlite(_) => {
                bail!("{url} is a file with one writer; measured are MySQL and MariaDB")
            }
        }
    }

    pub(super) fn store(&self) -> &Store {
        self.store.as_ref()
    }

    /// A separate connection.
    pub(super) async fn connect(&self) -> anyhow::Result<MySqlConnection> {
        Ok(MySqlConnection::connect_with(&self.url.options).await?)
    }

    /// Describes the server. Refuses a server that answers commits before they are on disk.
    pub(super) async fn check_durable(&self) -> anyhow::Result<String> {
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
        Ok(format!(
            "{name}{version}, durable commits, {binary_log} binary log"
        ))
    }

    /// Whether connections with the settings of the URL are encrypted.
    pub(super) async fn has_tls(&self) -> anyhow::Result<bool> {
        let question = sqlx::query("SHOW SESSION STATUS LIKE 'Ssl_cipher'");
        let row = question.fetch_one(&mut self.connect().await?).await?;
        Ok(!row.try_get_unchecked::<String, _>(1)?.is_empty())
    }

    /// Refuses the database of a service, because the bench stores and removes lock nodes of its own.
    pub(super) async fn check_unused(&self) -> anyhow::Result<()> {
        let question = sqlx::query_scalar("SELECT COUNT(*) FROM stock_lock_nodes");
        let lists: i64 = question.fetch_one(&mut self.connect().await?).await?;
        ensure!(
            lists == 0,
            "a service has used this database: its table stock_lock_nodes is not empty. Give the bench one of its own"
        );
        Ok(())
    }

    /// Removes the lock nodes that a service of the bench has stored. The next run has others.
    pub(super) async fn forget_lock_nodes(&self) -> anyhow::Result<()> {
        let removal = sqlx::query("DELETE FROM stock_lock_nodes");
        removal.execute(&mut self.connect().await?).await?;
        Ok(())
    }

    /// Creates records with unused variants, in the order of their variants.
    pub(super) async fn new_records(&self, count: u64, units: u64) -> anyhow::Result<Vec<u64>> {
        let variants = unused_variants(count);
        let making = futures_util::stream::iter(variants.clone())
            .map(|variant| self.new_record(variant, units));
        making.buffer_unordered(AT_ONCE).try_collect::<()>().await?;
        Ok(variants)
    }

    async fn new_record(&self, variant: u64, units: u64) -> anyhow::Result<()> {
        self.store
            .create(
                Id::new(variant)?,
                StockKey::new(variant, 0)?,
                Quantity::new(units)?,
            )
            .await?;
        Ok(())
    }

    pub(super) async fn close(self) {
        self.store.close().await;
    }
}

/// Creates records with unused variants, each with plenty of units and the SKU `SKU-{variant}`.
pub(super) async fn new_articles(url: &str, count: u64) -> anyhow::Result<Vec<u64>> {
    let article = |variant: &u64| {
        let name = RecordName::sku(format!("SKU-{variant}"));
        NewRecord::new(name, PLENTY).variant(*variant)
    };
    let variants = unused_variants(count);
    let inventory = Inventory::builder(url).open().await?;
    for variants in variants.chunks(ARTICLES_AT_ONCE) {
        inventory.create_all(variants.iter().map(article)).await?;
    }
    inventory.close().await;
    Ok(variants)
}

fn unused_variants(count: u64) -> Vec<u64> {
    let first = rand::random_range(0..MAX_INTEGER - count);
    (first..first + count).collect()
}
