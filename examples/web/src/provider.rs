//! Stands in for a payment provider, which shares no transaction with the shop and knows nothing
//! about fencing tokens.

use sqlx::{SqlitePool, query, query_scalar};

/// The result that the provider has stored under a key. Any other outcome is an error.
pub enum Charge {
    Paid,
    Declined,
}

#[derive(Clone)]
pub struct Provider(SqlitePool);

impl Provider {
    pub async fn open() -> sqlx::Result<Self> {
        let database = crate::open_database("provider.db").await?;
        let table = "CREATE TABLE IF NOT EXISTS results (
            idempotency_key TEXT PRIMARY KEY,
            is_paid BOOLEAN NOT NULL,
            requests INTEGER NOT NULL DEFAULT 1
        )";
        query(table).execute(&database).await?;
        Ok(Self(database))
    }

    /// Tries the card once for each key, and answers further requests with that result, even if it
    /// was a decline. Real providers forget a key after a while, so the shop must also remember
    /// what is paid.
    pub async fn charge(&self, card: &str, idempotency_key: &str) -> sqlx::Result<Charge> {
        println!("charging {idempotency_key}");
        tokio::time::sleep(crate::SECOND / 2).await;
        let charge = "INSERT INTO results (idempotency_key, is_paid) VALUES (?, ?)
            ON CONFLICT DO UPDATE SET requests = requests + 1";
        let charge = query(charge).bind(idempotency_key).bind(card != "declined");
        charge.execute(&self.0).await?;

        let result = query_scalar("SELECT is_paid FROM results WHERE idempotency_key = ?");
        if result.bind(idempotency_key).fetch_one(&self.0).await? {
            Ok(Charge::Paid)
        } else {
            Ok(Charge::Declined)
        }
    }
}
