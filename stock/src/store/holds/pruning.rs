//! Removes holds that have been closed for long.

use std::time::{SystemTime, UNIX_EPOCH};

use crate::store::db::row::Row;
use crate::store::db::statement::{Sql, Statement};
use crate::store::{PageSize, Store, StoreError};

/// The holds above a number. For each: whether it was made before a time, and whether it has been closed since before.
const AGES_OF_HOLDS: Sql = Sql {
    mysql: "SELECT id, created_at < '1970-01-01' + INTERVAL ? MICROSECOND AS is_old,
            state <> 'open' AND updated_at < '1970-01-01' + INTERVAL ? MICROSECOND AS is_over
        FROM stock_holds WHERE id > ? ORDER BY id LIMIT ?",
    sqlite: "SELECT id, created_at < strftime('%Y-%m-%d %H:%M:%f', ? / 1000000.0, 'unixepoch') AS is_old,
            state <> 'open' AND updated_at < strftime('%Y-%m-%d %H:%M:%f', ? / 1000000.0, 'unixepoch') AS is_over
        FROM stock_holds WHERE id > ? ORDER BY id LIMIT ?",
};

/// Removes holds by number, if they have been closed since before a time.
const DELETE_CLOSED_HOLDS: Sql = Sql {
    mysql: "DELETE stock_holds
        FROM (SELECT i FROM JSON_TABLE(?, '$[*]' COLUMNS (i BIGINT PATH '$[0]')) AS listed
            ORDER BY i LIMIT 1000000) AS k
        STRAIGHT_JOIN stock_holds FORCE INDEX (PRIMARY) ON stock_holds.id = k.i
        WHERE state <> 'open' AND updated_at < '1970-01-01' + INTERVAL ? MICROSECOND",
    sqlite: "DELETE FROM stock_holds WHERE id IN (SELECT value ->> 0 FROM json_each(?))
            AND state <> 'open' AND updated_at < strftime('%Y-%m-%d %H:%M:%f', ? / 1000000.0, 'unixepoch')",
};

impl Store {
    /// Removes the holds that have been closed since before this time, page by page. Returns how many.
    ///
    /// Reads the holds in the order in which they were made, up to the first page without an old one.
    pub async fn prune_holds(&self, before: SystemTime, size: PageSize) -> Result<u64, StoreError> {
        let before = before
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default()
            .as_micros();
        let before = u64::try_from(before).unwrap_or(u64::MAX);
        let mut removed = 0;
        let mut last = 0;
        loop {
            let values = [before, before, last, size.get().into()].map(Into::into);
            let ages = Statement::new(&AGES_OF_HOLDS, values);
            let ages = self.find(ages, HoldAge::of).await?;
            let over: Vec<_> = ages.iter().filter(|age| age.is_over).collect();
            if !over.is_empty() {
                // The conditions are repeated, because an order may have opened its hold again.
                let delete = Statement::new(&DELETE_CLOSED_HOLDS, [])
                    .rows(over.iter().map(|age| [age.id]))
                    .bind(before);
                removed += self.execute(delete).await?;
            }
            match ages.last() {
                Some(newest) if ages.iter().any(|age| age.is_old || age.is_over) => {
                    last = newest.id;
                }
                _ => return Ok(removed),
            }
        }
    }
}

/// How a hold stands to the time of the pruning.
struct HoldAge {
    id: u64,
    /// It was made before that time.
    is_old: bool,
    /// It has been closed since before that time.
    is_over: bool,
}

impl HoldAge {
    fn of(row: &Row) -> Result<Self, StoreError> {
        Ok(Self {
            id: row.serial()?,
            is_old: row.unsigned("is_old")? != 0,
            is_over: row.unsigned("is_over")? != 0,
        })
    }
}
