//! Stands in for a payment provider, which shares no transaction with the shop and knows nothing
//! about fencing tokens.

use sqlx::{SqlitePool, query};

#[derive(Clone)]
pub struct Provider(SqlitePool);

impl Provider {
    pub async fn open() -> sqlx::Result<Self> {
        let database = crate::open_database("provider.db").await?;
        let table = "CREATE TABLE IF NOT EXISTS charges
            (idempotency_key TEXT PRIMARY KEY, requests INTEGER NOT NULL DEFAULT 1)";
        query(table).execute(&database).await?;
        Ok(Self(database))
    }

    /// Takes the money once for each key, and only counts further requests. Real providers forget
    /// a key after a while, so the shop must also remember what is paid.
    pub async fn charge(&self, idempotency_key: &str) -> sqlx::Result<()> {
        println!("charging {idempotency_key}");
        tokio::time::sleep(crate::SECOND / 2).await;
        let charge = "INSERT INTO charges (idempotency_key) VALUES (?)
            ON CONFLICT DO UPDATE SET requests = requests + 1";
        query(charge).bind(idempotency_key).execute(&self.0).await?;
        Ok(())
    }
}
