//! Reads directly from the database, bypassing the caches.
//!
//! Before a read, any pending changes that it must include are written back from Redis. Afterwards,
//! the cache is told which versions were returned, so that reads on one instance never go back in
//! time.

use std::collections::HashMap;

use super::Inventory;
use super::error::Error;
use crate::cache::Cached;
use crate::domain::hold::Hold;
use crate::domain::hold_row::HoldRow;
use crate::domain::log::{LogEntry, LoggedEntry};
use crate::domain::operation::{Id, StockKey};
use crate::domain::record::{StockRecord, StockRow};
use crate::domain::request::RequestId;
use crate::domain::sku::WithSku;
use crate::store::feed::{CursorFault, FeedPage};
use crate::store::{MAX_PAGE, OpenOrder, Page, PageSize, StoreError};

/// Which pending orders must be written back to the database before a read. An order for a resident
/// record is pending while only Redis has it.
#[derive(Debug, Clone, Copy)]
pub(super) enum WriteBackScope<'a> {
    Nothing,
    Record(StockKey),
    Request(&'a RequestId),
    All,
}

/// A query result that may contain record versions.
pub(super) trait NoteVersions {
    /// Tells the cache the version of each record in this result.
    fn note_versions(&self, cache: &Cached);
}

impl Inventory {
    /// Waits for the pending orders in `write_back`, runs the query, and tells the cache which
    /// versions it returned.
    pub(super) async fn write_back_then_read<T: NoteVersions>(
        &self,
        write_back: WriteBackScope<'_>,
        read: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, Error> {
        if let Some(resident) = self.instance.resident() {
            match write_back {
                WriteBackScope::Nothing => {}
                WriteBackScope::Record(key) => self.repository().write_back(&[key]).await?,
                WriteBackScope::Request(id) => resident.wait_for_request_write_back(id).await?,
                WriteBackScope::All => self.wait_for_write_back().await?,
            }
        }
        let found = read.await?;
        if let Some(cache) = self.instance.cache() {
            found.note_versions(cache);
        }
        Ok(found)
    }

    /// Returns the requested records that exist, as the database has them.
    pub(crate) async fn stored_records(
        &self,
        keys: &[StockKey],
    ) -> Result<HashMap<StockKey, StockRecord>, Error> {
        if keys.is_empty() {
            return Ok(HashMap::new());
        }
        let rows = self.store().read_many(keys);
        let rows = self
            .write_back_then_read(WriteBackScope::Nothing, rows)
            .await?;
        Ok(rows
            .iter()
            .map(|row| (row.record.key, row.record))
            .collect())
    }

    /// Returns the records of these variants in all warehouses. The records of one variant come
    /// oldest first.
    pub(crate) async fn records_of_variants(
        &self,
        variant_ids: &[Id],
    ) -> Result<Vec<StockRecord>, Error> {
        let size = PageSize::clamped(MAX_PAGE);
        let mut records = Vec::new();
        for variant_ids in variant_ids.chunks(MAX_PAGE as usize) {
            let mut cursor = Some(0);
            while cursor.is_some() {
                let page = self
                    .store()
                    .list_records_of_variants(variant_ids, None, cursor, size);
                let page = self
                    .write_back_then_read(WriteBackScope::Nothing, page)
                    .await?;
                records.extend(page.items.iter().map(|record| record.item));
                cursor = page.next;
            }
        }
        Ok(records)
    }

    /// Returns the initial stock of each record, by record id. Omits records whose log has been
    /// pruned.
    pub(crate) async fn initial_stocks(&self, ids: &[u64]) -> Result<HashMap<u64, u64>, Error> {
        Ok(self.store().initial_stocks(ids).await?)
    }

    /// Waits until the database has all orders that Redis has accepted for resident records.
    pub(crate) async fn wait_for_write_back(&self) -> Result<(), Error> {
        Ok(self.repository().write_back(&[]).await?)
    }
}

impl NoteVersions for StockRow {
    fn note_versions(&self, cache: &Cached) {
        cache.note_existence_seen_by_caller(&self.record);
    }
}

impl NoteVersions for WithSku<StockRecord> {
    fn note_versions(&self, cache: &Cached) {
        cache.note_existence_seen_by_caller(&self.item);
    }
}

impl NoteVersions for LogEntry {
    fn note_versions(&self, cache: &Cached) {
        cache.note_version_seen_by_caller(self.key, self.version);
    }
}

impl NoteVersions for LoggedEntry {
    fn note_versions(&self, cache: &Cached) {
        self.entry.note_versions(cache);
    }
}

/// A hold has no version.
impl NoteVersions for Hold {
    fn note_versions(&self, _: &Cached) {}
}

impl NoteVersions for HoldRow {
    fn note_versions(&self, _: &Cached) {}
}

impl NoteVersions for OpenOrder {
    fn note_versions(&self, _: &Cached) {}
}

impl<T: NoteVersions> NoteVersions for Vec<T> {
    fn note_versions(&self, cache: &Cached) {
        self.iter().for_each(|item| item.note_versions(cache));
    }
}

impl<T: NoteVersions, Cursor> NoteVersions for Page<T, Cursor> {
    fn note_versions(&self, cache: &Cached) {
        self.items.note_versions(cache);
    }
}

impl NoteVersions for Result<FeedPage<LoggedEntry>, CursorFault> {
    fn note_versions(&self, cache: &Cached) {
        if let Ok(changes) = self {
            changes.items.note_versions(cache);
        }
    }
}
