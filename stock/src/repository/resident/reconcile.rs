//! Compares a resident record's state in Redis and in the database, while instances keep selling
//! it.

use super::Resident;
use super::redis::RejectedOrder;
use crate::domain::levels::StockLevels;
use crate::domain::operation::StockKey;
use crate::domain::record::StockRecord;
use crate::repository::StockRepository as _;
use crate::repository::error::RepositoryError;
use crate::store::{MAX_PAGE, PageSize};

/// The state of a resident record in Redis and in the database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reconciliation {
    /// The key of the record.
    pub key: StockKey,
    /// The version and the levels in Redis, if it has the record.
    pub redis: Option<(u64, StockLevels)>,
    /// The levels that the database had at this version, if it had such a version.
    pub database: Option<StockLevels>,
    /// Units that Redis counts as pending.
    pub pending: u64,
    /// Units of the orders in the stream.
    pub ordered: u64,
}

impl Reconciliation {
    /// Whether both sides agree.
    #[must_use]
    pub fn agrees(&self) -> bool {
        self.database.is_some()
            && self.redis.map(|(_, levels)| levels) == self.database
            && self.pending == self.ordered
    }
}

impl Resident {
    /// Compares Redis and the database. Skips records that are not resident.
    ///
    /// # Errors
    ///
    /// Returns a [`RepositoryError`] if one of them does not respond.
    pub async fn reconcile(
        &self,
        keys: &[StockKey],
    ) -> Result<Vec<Reconciliation>, RepositoryError> {
        // Read Redis before the database, so that a row is at least as new as its copy in Redis.
        // If the row is newer, `levels_at_if_log_matches` finds the levels of the copy's version in
        // the record's change log.
        let in_redis = self.redis.read_rows_and_stream_units(keys).await?;
        let rows = self.read_database_rows(keys).await?;
        let mut compared = Vec::new();
        for (row, (seen, ordered)) in rows.into_iter().zip(in_redis) {
            if row.resident_epoch.is_none() {
                continue;
            }
            let record = seen.record.filter(|_| seen.epoch == row.resident_epoch);
            let database = match record {
                Some(record) => {
                    self.levels_at_if_log_matches(row.record, record.version)
                        .await?
                }
                None => None,
            };
            compared.push(Reconciliation {
                key: row.record.key,
                redis: record.map(|record| (record.version, record.levels)),
                database,
                pending: seen.pending,
                ordered,
            });
        }
        Ok(compared)
    }

    /// Looks up a record's levels at a recent version in the log. Returns `None` unless the log
    /// also matches the record's current levels.
    async fn levels_at_if_log_matches(
        &self,
        present: StockRecord,
        version: u64,
    ) -> Result<Option<StockLevels>, RepositoryError> {
        if present.version == version {
            return Ok(Some(present.levels));
        }
        let log = self
            .store()
            .logs(present.key, None, PageSize::clamped(MAX_PAGE))
            .await?;
        let entry = |version: u64| {
            log.items
                .iter()
                .map(|logged| &logged.entry)
                .find(|entry| entry.version == version)
        };
        // The log may have no entry for `version`, for example if the record had never been changed
        // at that point. In that case, use the levels from before the next change, which are the
        // same.
        let levels = entry(version)
            .map(|entry| entry.after)
            .or_else(|| Some(entry(version + 1)?.before));
        let explains_present =
            entry(present.version).is_some_and(|entry| entry.after == present.levels);
        Ok(levels.filter(|_| explains_present))
    }

    /// Orders that were acknowledged, and that the database has rejected later, because a row was
    /// changed by hand. They stay in the stream `product_stock:resident:refused` until a person
    /// deletes them.
    ///
    /// # Errors
    ///
    /// Returns [`RepositoryError::ResidentUnavailable`] if Redis does not respond.
    pub async fn rejected_orders(&self) -> Result<Vec<RejectedOrder>, RepositoryError> {
        self.redis.rejected_orders().await
    }
}
