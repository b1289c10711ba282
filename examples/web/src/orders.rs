//! The table of orders, protected by fencing tokens as the README of `redlock` shows.

use anyhow::{Context as _, ensure};
use redlock::FencingToken;
use sqlx::{SqlitePool, query, query_as};

pub struct Order {
    pub state: String,
    /// How many charges the provider has definitely declined.
    pub declines: i64,
}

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
        // Adds the column to a table that lacks it, and fails harmlessly otherwise.
        let column = "ALTER TABLE orders ADD COLUMN declines BIGINT NOT NULL DEFAULT 0";
        let _ = query(column).execute(&database).await;
        Ok(Self(database))
    }

    /// Stores the token, so that no earlier holder can write, and then returns the order.
    pub async fn claim_and_read(&self, id: i64, token: FencingToken) -> anyhow::Result<Order> {
        // This shop accepts any id as a new order.
        let insert = "INSERT OR IGNORE INTO orders (id, state) VALUES (?, 'unpaid')";
        query(insert).bind(id).execute(&self.0).await?;

        let token = i64::from(token);
        let claim = query("UPDATE orders SET fence = ? WHERE id = ? AND fence < ?");
        let claim = claim.bind(token).bind(id).bind(token);
        let rows = claim.execute(&self.0).await?.rows_affected();
        ensure!(rows == 1, "a newer holder has claimed order {id}");

        let read = query_as("SELECT state, declines FROM orders WHERE id = ? AND fence = ?");
        let row = read.bind(id).bind(token).fetch_optional(&self.0).await?;
        let (state, declines) = row.context(format!("a newer holder has claimed order {id}"))?;
        Ok(Order { state, declines })
    }

    /// Stores a changed order, unless another holder has claimed it since.
    pub async fn write(&self, id: i64, token: FencingToken, order: &Order) -> anyhow::Result<()> {
        let write = query("UPDATE orders SET state = ?, declines = ? WHERE id = ? AND fence = ?");
        let write = write.bind(&order.state).bind(order.declines);
        let write = write.bind(id).bind(i64::from(token));
        let rows = write.execute(&self.0).await?.rows_affected();
        ensure!(rows == 1, "a newer holder has claimed order {id}");
        Ok(())
    }
}
