//! The table of orders, protected by fencing tokens as the README of `redlock` shows.

use anyhow::ensure;
use redlock::FencingToken;
use sqlx::{SqlitePool, query, query_scalar};

#[derive(Clone)]
pub struct Orders(SqlitePool);

impl Orders {
    pub async fn open() -> sqlx::Result<Self> {
        let database = crate::open_database("orders.db").await?;
        let table = "CREATE TABLE IF NOT EXISTS orders (
            id BIGINT PRIMARY KEY,
            state TEXT NOT NULL CHECK (state IN ('unpaid', 'paid')),
            fence BIGINT NOT NULL DEFAULT 0
        )";
        query(table).execute(&database).await?;
        Ok(Self(database))
    }

    /// Stores the token, so that no earlier holder can write, and then returns the order's state.
    pub async fn claim_and_read(&self, id: i64, token: FencingToken) -> anyhow::Result<String> {
        // This shop accepts any id as a new order.
        let insert = "INSERT OR IGNORE INTO orders (id, state) VALUES (?, 'unpaid')";
        query(insert).bind(id).execute(&self.0).await?;

        let token = i64::from(token);
        let claim = query("UPDATE orders SET fence = ? WHERE id = ? AND fence < ?");
        let claim = claim.bind(token).bind(id).bind(token);
        let rows = claim.execute(&self.0).await?.rows_affected();
        ensure!(rows == 1, "a newer holder has claimed order {id}");

        let read = query_scalar("SELECT state FROM orders WHERE id = ?");
        Ok(read.bind(id).fetch_one(&self.0).await?)
    }

    /// Sets the order's state, unless another holder has claimed the order since.
    pub async fn write(&self, id: i64, token: FencingToken, state: &str) -> anyhow::Result<()> {
        let write = query("UPDATE orders SET state = ? WHERE id = ? AND fence = ?");
        let write = write.bind(state).bind(id).bind(i64::from(token));
        let rows = write.execute(&self.0).await?.rows_affected();
        ensure!(rows == 1, "a newer holder has claimed order {id}");
        Ok(())
    }
}
