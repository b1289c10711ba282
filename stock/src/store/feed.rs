//! The change feed: every log entry once, and those of a record in the order of their versions.
//!
//! A transaction takes the numbers (ids) of its entries before other sessions can see them. So an
//! entry may appear between older ones, and the numbers of a rolled-back transaction stay unused.
//! The *head* is the set of numbers whose fate is known. A consumer gets the entries that are in
//! the head but not in its cursor.

mod cursor;
mod data_loss;
mod head;
pub(super) mod pruned;
mod writers;

use super::db::pool::Pool;
use super::db::row::Row;
use super::db::session::Session;
use super::db::statement::{Sql, Statement};
use super::log::lists::{parse_logged_entry, select_in_id_range};
use super::{Store, StoreError};
use crate::domain::log::LoggedEntry;

pub use self::cursor::ChangeCursor;

const MAX_ENTRIES_PER_RESPONSE: usize = 1_000;

/// The maximum number of gaps in the head, so that a cursor fits into a URL. Beyond that, newer
/// entries wait until older gaps are closed.
const MAX_GAPS_IN_HEAD: usize = 200;

/// SQLite needs no stored head: it remembers the newest number even when the log is empty, its
/// numbers have no gaps, and its commits are on disk before they are visible.
const SELECT_SQLITE_LOG_BOUNDS: Sql = Sql::portable(
    "SELECT (SELECT MIN(id) FROM product_stock_logs) AS oldest,
        COALESCE((SELECT seq FROM sqlite_sequence WHERE name = 'product_stock_logs'), 0) AS newest,
        (SELECT number FROM stock_facts WHERE name = 'skipped') AS skipped",
);

/// How far consumers can read the log.
#[derive(Debug, Clone, Default)]
pub(crate) struct FeedHead {
    /// Each of these numbers has an entry on disk, had one, or will never have one.
    pub(crate) decided: ChangeCursor,
    /// The numbers of the entries that were deleted, or may have been.
    pruned: ChangeCursor,
    /// The largest number that a cursor of this log can have.
    newest: u64,
}

impl FeedHead {
    /// Whether the log has reached this cursor's newest number.
    pub(crate) fn has_reached(&self, cursor: &ChangeCursor) -> bool {
        cursor.newest() <= self.newest
    }
}

/// Log entries after a cursor, and the next cursor.
#[derive(Debug)]
pub(crate) struct FeedPage {
    /// Sorted by number, which also puts each record's entries in version order.
    pub(crate) entries: Vec<LoggedEntry>,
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

    /// Returns the first entries that are in the head and not in the cursor. `None` if such an
    /// entry may have been pruned.
    pub(crate) async fn changes_after_unless_pruned(
        &self,
        after: &ChangeCursor,
        head: &FeedHead,
    ) -> Result<Option<FeedPage>, StoreError> {
        if !after.covers(&head.pruned) {
            return Ok(None);
        }
        let mut changes = FeedPage {
            entries: Vec::new(),
            next: after.union(&head.decided),
        };
        if changes.next == *after {
            return Ok(Some(changes));
        }
        let mut session = self.reads.acquire_session().await?;
        changes.entries = read_page(&mut session, &head.decided.without(after)).await?;
        if let Some(last) = changes.entries.get(MAX_ENTRIES_PER_RESPONSE - 1) {
            changes.next = after.union(&head.decided.up_to(last.id));
        }
        // Check for pruned entries after reading the page, because entries may have been pruned
        // since the head was read.
        let pruned = if self.log_can_have_gaps() {
            pruned::read_pruned_numbers(&mut session, &head.decided).await?
        } else {
            read_sqlite_head(&mut session).await?.pruned
        };
        session.return_to_pool();
        Ok(after.covers(&pruned).then_some(changes))
    }
}

/// Returns the first entries with these numbers.
async fn read_page(
    session: &mut Session,
    numbers: &ChangeCursor,
) -> Result<Vec<LoggedEntry>, StoreError> {
    let mut entries = Vec::new();
    for range in numbers.ranges() {
        for row in session
            .fetch_all(select_in_id_range(
                range,
                MAX_ENTRIES_PER_RESPONSE - entries.len(),
            ))
            .await?
        {
            entries.push(parse_logged_entry(&row)?);
        }
        if entries.len() == MAX_ENTRIES_PER_RESPONSE {
            break;
        }
    }
    Ok(entries)
}

async fn read_sqlite_head(session: &mut Session) -> Result<FeedHead, StoreError> {
    let ends = session
        .fetch_one(Statement::new(&SELECT_SQLITE_LOG_BOUNDS, []))
        .await?;
    let newest = ends.unsigned("newest")?;
    let oldest = ends.optional_unsigned("oldest")?.unwrap_or(newest + 1);
    let skipped = ChangeCursor::from_sorted_numbers(ends.optional_unsigned("skipped")?.as_slice());
    Ok(FeedHead {
        decided: ChangeCursor::all_up_to(newest),
        pruned: ChangeCursor::all_up_to(oldest.saturating_sub(1)).union(&skipped),
        newest,
    })
}

/// Reads a set of numbers from a column of `stock_feed`.
fn parse_number_set(row: &Row, column: &str) -> Result<ChangeCursor, StoreError> {
    ChangeCursor::parse(&row.string(column)?).ok_or_else(|| StoreError::Damaged {
        reason: format!("stock_feed, {column}: not a set of numbers"),
    })
}
