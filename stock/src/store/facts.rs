//! The table `stock_facts`: single numbers that all instances share.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use super::db::statement::{Sql, Statement};
use super::{Store, StoreError};

const SELECT_FACT: Sql = Sql::portable("SELECT number FROM stock_facts WHERE name = ?");

const UPSERT_FACT: Sql = Sql {
    mysql: "INSERT INTO stock_facts (name, number) VALUES (?, ?) ON DUPLICATE KEY UPDATE number = ?",
    sqlite: "INSERT INTO stock_facts (name, number) VALUES (?, ?) ON CONFLICT DO UPDATE SET number = ?",
};

const SHARED_CACHE_FACT: &str = "shared_cache";

impl Store {
    /// Records that this instance uses a shared cache, along with the current time.
    pub(crate) async fn note_shared_cache(&self) -> Result<(), StoreError> {
        let note = upsert_fact(SHARED_CACHE_FACT, since_epoch(self.now().await?).as_secs());
        self.execute(note).await.map(drop)
    }

    /// Whether any instance has recorded that it uses a shared cache in the last `within`.
    pub(crate) async fn has_shared_cache(&self, within: Duration) -> Result<bool, StoreError> {
        let noted = self.find(select_fact(SHARED_CACHE_FACT), |row| row.unsigned("number"));
        let Some(noted) = noted.await?.pop() else {
            return Ok(false);
        };
        let earliest = since_epoch(self.now().await?).saturating_sub(within);
        Ok(noted >= earliest.as_secs())
    }

    /// Commits a dummy change to test whether commits finish. A primary that has lost its replica
    /// or its majority accepts statements, but never finishes a commit. Later trials then time out
    /// waiting for the row lock, so they do not pile up on the server.
    #[cfg(feature = "service")]
    pub(super) async fn trial_commit(&self) -> Result<(), StoreError> {
        // A new value each time gives the server something to commit.
        let value = rand::random::<u32>().into();
        self.execute_in_one_round_trip(upsert_fact("trial", value))
            .await
    }
}

/// A statement that reads a number.
pub(super) fn select_fact(name: &'static str) -> Statement<'static> {
    Statement::new(&SELECT_FACT, [name.into()])
}

/// A statement that sets a number.
pub(super) fn upsert_fact(name: &'static str, number: u64) -> Statement<'static> {
    Statement::new(&UPSERT_FACT, [name.into(), number.into(), number.into()])
}

pub(super) fn since_epoch(time: SystemTime) -> Duration {
    time.duration_since(UNIX_EPOCH).unwrap_or_default()
}
