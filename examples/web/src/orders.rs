//! The table of orders, protected by fencing tokens as the README of `redlock` shows. The pool
//! commits each statement by itself.

use anyhow::{Context as _, ensure};
use redlock::FencingToken;
use sqlx::sqlite::{SqliteConnectOptions, SqliteJournalMode};
use sqlx::{SqlitePool, query, query_scalar};

#[derive(Clone)]
pub struct Orders(SqlitePool);

impl Orders {
    pub async fn open() -> sqlx::Result<Self> {
        let options = SqliteConnectOptions::new()
            .filename("invoices.db")
            .create_if_missing(true)
            .journal_mode(SqliteJournalMode::Wal)
            .busy_timeout(60 * crate::SECOND);
        let database = SqlitePool::connect_with(options).await?;
        let table = "CREATE TABLE IF NOT EXISTS orders (
            id BIGINT PRIMARY KEY,
            invoice TEXT,
            fence BIGINT NOT NULL DEFAULT 0,
            writes BIGINT NOT NULL DEFAULT 0
        )";
        query(table).execute(&database).await?;
        Ok(Self(database))
    }

    /// Stores the token, so that no earlier holder can write, and then returns the order's invoice
    /// if it has one.
    pub async fn claim_and_read(
        &self,
        id: i64,
        token: FencingToken,
    ) -> anyhow::Result<Option<String>> {
        // This shop accepts any id as a new order.
        let insert = "INSERT OR IGNORE INTO orders (id) VALUES (?)";
        query(insert).bind(id).execute(&self.0).await?;

        let token = i64::from(token);
        let claim = query("UPDATE orders SET fence = ? WHERE id = ? AND fence < ?");
        let claim = claim.bind(token).bind(id).bind(token);
        let rows = claim.execute(&self.0).await?.rows_affected();
        ensure!(rows == 1, "a newer holder has claimed order {id}");

        let read = query_scalar("SELECT invoice FROM orders WHERE id = ? AND fence = ?");
        let row = read.bind(id).bind(token).fetch_optional(&self.0).await?;
        row.context(format!("a newer holder has claimed order {id}"))
    }

    /// Stores the invoice, unless another holder has claimed the order since.
    pub async fn write(&self, id: i64, token: FencingToken, invoice: &str) -> anyhow::Result<()> {
        let write = "UPDATE orders SET invoice = ?, writes = writes + 1 WHERE id = ? AND fence = ?";
        let write = query(write).bind(invoice).bind(id).bind(i64::from(token));
        let rows = write.execute(&self.0).await?.rows_affected();
        ensure!(rows == 1, "a newer holder has claimed order {id}");
        Ok(())
    }
}
