//! Finds out which holds and records other transactions have locked.

use std::collections::HashSet;

use crate::domain::hold::Hold;
use crate::domain::operation::StockKey;
use crate::store::db::row::Row;
use crate::store::db::statement::{Sql, Statement, sorted_distinct};
use crate::store::{DatabaseUrl, RowLockWait, Store, StoreError, Transaction, records};

/// Only for MySQL and MariaDB. MySQL rejects `SKIP LOCKED` next to `JSON_TABLE`, unless that is in
/// a derived table. The limit keeps the server from merging the two.
const LOCK_FREE_HOLDS: Sql = Sql::portable(
    "SELECT id FROM (SELECT wanted FROM JSON_TABLE(?, '$[*]' COLUMNS (wanted BIGINT PATH '$[0]')) AS listed
        LIMIT 1000000) AS k
    STRAIGHT_JOIN stock_holds FORCE INDEX (PRIMARY) ON id = wanted FOR UPDATE SKIP LOCKED",
);

/// The rows that were locked at one moment. A row that does not exist counts as locked.
#[derive(Debug, Default)]
pub(crate) struct LockedRows {
    pub(crate) records: HashSet<StockKey>,
    /// The ids of the holds.
    pub(crate) holds: HashSet<u64>,
}

impl Store {
    /// Looks at these holds and their records, without waiting. SQLite locks no rows.
    pub(crate) async fn find_locked_rows(&self, holds: &[&Hold]) -> Result<LockedRows, StoreError> {
        if holds.is_empty() || matches!(self.url, DatabaseUrl::Sqlite(_)) {
            return Ok(LockedRows::default());
        }
        let mut transaction = self.begin().await?;
        let found = transaction.lock_free_rows(holds).await;
        transaction.rollback().await;
        found
    }

    /// Waits until a record's row is free, without keeping any other row locked. Returns false if
    /// that takes longer than `wait`, which shows that the row is stuck rather than busy.
    pub(crate) async fn wait_for_row(
        &self,
        key: StockKey,
        wait: RowLockWait,
    ) -> Result<bool, StoreError> {
        let mut transaction = self.begin().await?;
        let rows = transaction.try_lock_rows_within(&[key], wait).await;
        transaction.rollback().await;
        Ok(rows?.is_some())
    }
}

impl Transaction {
    /// Locks the rows that are free, and returns the others.
    async fn lock_free_rows(&mut self, holds: &[&Hold]) -> Result<LockedRows, StoreError> {
        let keys = sorted_distinct(holds.iter().map(|hold| hold.key));
        let mut locked = LockedRows {
            records: keys.iter().copied().collect(),
            holds: holds.iter().filter_map(|hold| hold.id).collect(),
        };
        let statement = records::lock_statement(&keys, RowLockWait::None);
        for key in self.query_rows(statement, Row::key).await? {
            locked.records.remove(&key);
        }
        let ids = locked.holds.iter().map(|id| [id]);
        let statement = Statement::new(&LOCK_FREE_HOLDS, []).bind_rows_as_json(ids);
        for id in self.query_rows(statement, Row::row_id).await? {
            locked.holds.remove(&id);
        }
        Ok(locked)
    }
}
