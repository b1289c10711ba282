//! The change feed: every log entry once, and those of a record in the order of their versions.
//!
//! A transaction takes the numbers (ids) of its entries before other sessions can see them. So an
//! entry may appear between older ones, and the numbers of a rolled-back transaction stay unused.
//! The *head* is the set of numbers whose fate is known. A consumer gets the entries that are in
//! the head but not in its cursor.

/// The end of a query, which adds the last pruned entry and the fingerprint of the newest entry to
/// its single row. One statement has one snapshot, so they fit the rest of the row.
macro_rules! with_newest_entry {
    ($dialect:ident) => {
        concat!(
            "(SELECT number FROM stock_facts WHERE name = 'pruned_id') AS pruned_id,
            (SELECT number FROM stock_facts WHERE name = 'pruned_time') AS pruned_time,
            id, stock_id, version, ",
            micros!($dialect, "created_at"),
            " AS created_at FROM (SELECT 1) AS one LEFT JOIN
            (SELECT id, stock_id, version, created_at FROM product_stock_logs ORDER BY id DESC LIMIT 1)
            AS entry ON TRUE"
        )
    };
}

mod cursor;
mod data_loss;
mod head;
mod numbers;
pub(super) mod pruned;
mod writers;

use std::collections::BTreeMap;

use self::data_loss::parse_fingerprint;
use super::db::pool::Pool;
use super::db::row::Row;
use super::db::session::Session;
use super::db::statement::{Sql, Statement, micros};
use super::log::lists::{parse_logged_entry, select_in_id_range};
use super::watermark::EntryFingerprint;
use super::{Store, StoreError};
use crate::domain::log::LoggedEntry;
use crate::domain::operation::StockKey;

pub use self::cursor::ChangeCursor;
pub(crate) use self::cursor::CursorFault;
pub(super) use self::cursor::PrunedEntry;
pub(super) use self::numbers::LogNumbers;

const MAX_ENTRIES_PER_RESPONSE: usize = 1_000;

/// The maximum number of gaps in the head, so that a cursor fits into a URL. Beyond that, newer
/// entries wait until older gaps are closed.
const MAX_GAPS_IN_HEAD: usize = 200;

/// SQLite needs no stored head: it remembers the newest number even when the log is empty, its
/// numbers have no gaps, and its commits are on disk before they are visible.
const SELECT_SQLITE_LOG_BOUNDS: Sql = Sql::portable(concat!(
    "SELECT (SELECT MIN(id) FROM product_stock_logs) AS oldest,
        COALESCE((SELECT seq FROM sqlite_sequence WHERE name = 'product_stock_logs'), 0) AS newest,
        (SELECT number FROM stock_facts WHERE name = 'skipped') AS skipped, ",
    with_newest_entry!(sqlite)
));

const SELECT_VERSIONS_IN_ID_RANGE: Sql = Sql::portable(
    "SELECT variant_id, warehouse_id, MAX(version) AS version FROM product_stock_logs
    WHERE id >= ? AND id < ? GROUP BY variant_id, warehouse_id",
);

/// How far consumers can read the log.
#[derive(Debug, Clone, Default)]
pub(crate) struct FeedHead {
    /// Each of these numbers has an entry on disk, had one, or will never have one.
    pub(super) decided: LogNumbers,
    /// The numbers of the entries that were deleted, or may have been.
    pruned: LogNumbers,
    /// The largest number that a cursor of this log can have.
    newest: u64,
    /// The entry with the largest number, which may not be in `decided` yet.
    newest_entry: Option<EntryFingerprint>,
    last_pruned: Option<PrunedEntry>,
}

/// What follows a cursor, and the next cursor.
#[derive(Debug)]
pub(crate) struct FeedPage<T> {
    pub(crate) items: Vec<T>,
    pub(crate) next: ChangeCursor,
}

impl Store {
    /// Whether the log's numbers can have gaps. If so,
    /// [`read_and_advance_feed_head`](Self::read_and_advance_feed_head) has to read
    /// every number added since any instance last called it.
    pub(crate) fn log_can_have_gaps(&self) -> bool {
        matches!(self.reads, Pool::MySql(..))
    }

    /// Returns the current head. Pass a previous result (or the default) as `earlier`, which saves
    /// a commit if nothing has changed since.
    pub(crate) async fn read_and_advance_feed_head(
        &self,
        earlier: &FeedHead,
    ) -> Result<FeedHead, StoreError> {
        // Use one connection for all steps, so that the call fails if the server restarts between a
        // read and the commit.
        let mut session = self.reads.acquire_session().await?;
        let mut head = self.stored_head_after_loss_check(&mut session).await?;
        if self.log_can_have_gaps() {
            head = head::advance(&mut session, head, earlier).await?;
        }
        session.return_to_pool();
        Ok(head)
    }

    /// Returns the head as the database has it, without moving it.
    async fn stored_head(&self, session: &mut Session) -> Result<FeedHead, StoreError> {
        if self.log_can_have_gaps() {
            head::read(session).await
        } else {
            read_sqlite_head(session).await
        }
    }

    /// Returns the first entries that are in the head and not in the cursor. They are sorted by
    /// number, which also puts each record's entries in version order.
    pub(crate) async fn changes_after(
        &self,
        after: &ChangeCursor,
        head: &FeedHead,
    ) -> Result<Result<FeedPage<LoggedEntry>, CursorFault>, StoreError> {
        if let Some(fault) = self.cursor_fault(after, head).await? {
            return Ok(Err(fault));
        }
        let mut unread = head.decided.without(&after.numbers);
        let mut entries = Vec::new();
        for range in unread.clone().ranges() {
            let select = select_in_id_range(range, MAX_ENTRIES_PER_RESPONSE - entries.len());
            entries.extend(self.query_rows(select, parse_logged_entry).await?);
            if let Some(last) = entries.get(MAX_ENTRIES_PER_RESPONSE - 1) {
                unread = unread.up_to(last.id);
                break;
            }
        }
        self.finish_page(entries, after, &unread, head).await
    }

    /// Returns all records with an entry that is in the head and not in the cursor, each with the
    /// version of the last such entry. The cursor must have no [fault](Self::cursor_fault).
    pub(crate) async fn records_changed_after(
        &self,
        after: &ChangeCursor,
        head: &FeedHead,
    ) -> Result<Result<FeedPage<(StockKey, u64)>, CursorFault>, StoreError> {
        let unread = head.decided.without(&after.numbers);
        let parse = |row: &Row| Ok((row.key()?, row.unsigned("version")?));
        let mut versions = BTreeMap::new();
        for range in unread.ranges() {
            let ends = [range.start.into(), range.end.into()];
            let select = Statement::new(&SELECT_VERSIONS_IN_ID_RANGE, ends);
            versions.extend(self.query_rows(select, parse).await?);
        }
        self.finish_page(Vec::from_iter(versions), after, &unread, head)
            .await
    }

    /// Adds the numbers that were just read to the cursor, unless some of their entries may have
    /// been pruned since the head was read.
    async fn finish_page<T>(
        &self,
        items: Vec<T>,
        after: &ChangeCursor,
        read: &LogNumbers,
        head: &FeedHead,
    ) -> Result<Result<FeedPage<T>, CursorFault>, StoreError> {
        if !read.is_empty() && !after.numbers.covers(&self.pruned_by_now(head).await?) {
            return Ok(Err(CursorFault::Pruned));
        }
        let next = self.cursor_after(after, read, head).await?;
        Ok(Ok(FeedPage { items, next }))
    }

    /// Returns the pruned numbers, including those that were pruned after this head was read.
    async fn pruned_by_now(&self, head: &FeedHead) -> Result<LogNumbers, StoreError> {
        let mut session = self.reads.acquire_session().await?;
        let pruned = if self.log_can_have_gaps() {
            pruned::read_pruned_numbers(&mut session, &head.decided).await?
        } else {
            read_sqlite_head(&mut session).await?.pruned
        };
        session.return_to_pool();
        Ok(pruned)
    }
}

async fn read_sqlite_head(session: &mut Session) -> Result<FeedHead, StoreError> {
    let ends = session
        .fetch_one(Statement::new(&SELECT_SQLITE_LOG_BOUNDS, []))
        .await?;
    let newest = ends.unsigned("newest")?;
    let oldest = ends.optional_unsigned("oldest")?.unwrap_or(newest + 1);
    let skipped = LogNumbers::from_sorted_numbers(ends.optional_unsigned("skipped")?.as_slice());
    Ok(FeedHead {
        decided: LogNumbers::all_up_to(newest),
        pruned: LogNumbers::all_up_to(oldest.saturating_sub(1)).union(&skipped),
        newest,
        newest_entry: parse_fingerprint(&ends)?,
        last_pruned: PrunedEntry::from_row(&ends)?,
    })
}

/// Reads a set of numbers from a column of `stock_feed`.
fn parse_number_set(row: &Row, column: &str) -> Result<LogNumbers, StoreError> {
    LogNumbers::parse(&row.string(column)?).ok_or_else(|| StoreError::Damaged {
        reason: format!("stock_feed, {column}: not a set of numbers"),
    })
}
