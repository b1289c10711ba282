//! The table `stock_facts`: single numbers that all instances share.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use super::db::statement::{Sql, Statement};
use super::{Store, StoreError};

const READ: Sql = Sql::same("SELECT number FROM stock_facts WHERE name = ?");

const WRITE: Sql = Sql {
    mysql: "INSERT INTO stock_facts (name, number) VALUES (?, ?) ON DUPLICATE KEY UPDATE number = ?",
    sqlite: "INSERT INTO stock_facts (name, number) VALUES (?, ?) ON CONFLICT DO UPDATE SET number = ?",
};

const SHARED_CACHE: &str = "shared_cache";

impl Store {
    /// Notes that this instance uses a shared cache.
    pub(crate) async fn note_shared_cache(&self) -> Result<(), StoreError> {
        let note = write(SHARED_CACHE, since_1970(self.now().await?).as_secs());
        self.execute(note).await.map(drop)
    }

    /// Whether an instance has noted a shared cache within this time.
    pub(crate) async fn has_shared_cache(&self, within: Duration) -> Result<bool, StoreError> {
        let noted = self.find(read(SHARED_CACHE), |row| row.unsigned("number"));
        let Some(noted) = noted.await?.pop() else {
            return Ok(false);
        };
        let earliest = since_1970(self.now().await?).saturating_sub(within);
        Ok(noted >= earliest.as_secs())
    }

    /// Commits a change of no consequence. A primary without its replica or its majority accepts
    /// statements, and never finishes a commit. Further trials then wait for the row, and give up,
    /// so they do not fill the server.
    #[cfg(feature = "service")]
    pub(super) async fn try_commit(&self) -> Result<(), StoreError> {
        // A new value each time gives the server something to commit.
        let value = rand::random::<u32>().into();
        self.write_alone(write("trial", value)).await
    }
}

/// A statement that reads a number.
pub(super) fn read(name: &'static str) -> Statement<'static> {
    Statement::new(&READ, [name.into()])
}

/// A statement that sets a number.
pub(super) fn write(name: &'static str, number: u64) -> Statement<'static> {
    Statement::new(&WRITE, [name.into(), number.into(), number.into()])
}

pub(super) fn since_1970(time: SystemTime) -> Duration {
    time.duration_since(UNIX_EPOCH).unwrap_or_default()
}
