//! A position in the change feed, and the check that it belongs to this log.
//!
//! A database that has gone back in time uses its numbers again. So a cursor also has the time of
//! its newest entry, which an entry with a reused number does not share.
//!
//! Entries commit out of order, so a loss can spare the newest one and take some before it. Their
//! numbers then look unused. So a cursor also counts its recent numbers without an entry.

use std::fmt;
use std::time::SystemTime;

use super::FeedHead;
use super::data_loss::find_fingerprint;
use super::numbers::{LogNumbers, parse_number};
use crate::store::db::row::Row;
use crate::store::db::statement::Statement;
use crate::store::facts::{since_epoch, upsert_fact};
use crate::store::{Store, StoreError};

/// Separates the parts of a cursor. No gap starts at 0, and this form keeps a cursor within the
/// pattern that generated clients check.
const SEPARATOR: &str = ",0-";

/// How many of a cursor's numbers count as recent. Each check of the cursor reads their entries.
const RECENT_NUMBERS: u64 = 500;

/// The time of an entry of which the database knows nothing.
const NO_ENTRY: u64 = 0;

/// A position in the change feed. The default is its start, before the first change.
///
/// Store a cursor with `to_string`, and read it back with `parse`. The text is opaque, can have a
/// few thousand characters, and is the same as the HTTP service's `next_cursor`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ChangeCursor {
    /// The numbers that the consumer has received, and those that will never have an entry.
    pub(super) numbers: LogNumbers,
    /// When the entry with the newest number was written, in microseconds since 1970. The start of
    /// the feed has no time, and neither have the cursors of versions up to 0.2.0.
    time: Option<u64>,
    /// How many of the recent numbers never had an entry. The cursor's text omits a count of 0.
    unused: u64,
}

/// Why the log cannot be read from a cursor.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CursorFault {
    #[error(
        "the cursor is newer than the log, so it is from another database or from before a restore"
    )]
    AheadOfLog,
    #[error("the database was restored or has lost changes since the cursor was issued")]
    Restored,
    #[error("changes after the cursor were pruned")]
    Pruned,
}

/// The entry that was pruned last. Its time stays in the database, because the cursor of a consumer
/// that has caught up ends with it.
#[derive(Debug, Clone, Copy)]
pub(in crate::store) struct PrunedEntry {
    id: u64,
    time: u64,
}

impl PrunedEntry {
    /// The statements that make this entry the last pruned one.
    pub(in crate::store) fn statements(id: u64, created_at: SystemTime) -> [Statement<'static>; 2] {
        let time = u64::try_from(since_epoch(created_at).as_micros()).unwrap_or(NO_ENTRY);
        [
            upsert_fact("pruned_id", id),
            upsert_fact("pruned_time", time),
        ]
    }

    pub(super) fn from_row(row: &Row) -> Result<Option<Self>, StoreError> {
        let id = row.optional_unsigned("pruned_id")?;
        let time = row.optional_unsigned("pruned_time")?;
        Ok(id.zip(time).map(|(id, time)| Self { id, time }))
    }
}

impl ChangeCursor {
    /// Parses a cursor. Returns `None` if the service could not have produced this string.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut parts = text.splitn(3, SEPARATOR);
        let numbers = LogNumbers::parse(parts.next()?)?;
        let time = match parts.next() {
            Some(time) => Some(parse_number(time)?),
            None => None,
        };
        let unused = parts.next().map_or(Some(0), parse_number)?;
        Some(Self {
            numbers,
            time,
            unused,
        })
    }
}

impl fmt::Display for ChangeCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.numbers)?;
        if let Some(time) = self.time {
            write!(f, "{SEPARATOR}{time}")?;
        }
        if self.unused > 0 {
            write!(f, "{SEPARATOR}{}", self.unused)?;
        }
        Ok(())
    }
}

impl FeedHead {
    /// Whether the log has reached this cursor's newest number.
    pub(crate) fn has_reached(&self, cursor: &ChangeCursor) -> bool {
        cursor.numbers.newest() <= self.newest
    }

    /// How many numbers of the head the cursor lacks.
    pub(crate) fn distance_from(&self, cursor: &ChangeCursor) -> u64 {
        self.decided.without(&cursor.numbers).len()
    }

    /// The recent ones of these numbers, without those that were pruned.
    fn recent_of(&self, numbers: &LogNumbers) -> LogNumbers {
        let older = LogNumbers::all_up_to(numbers.newest().saturating_sub(RECENT_NUMBERS));
        numbers.without(&older).without(&self.pruned)
    }

    /// The time of an entry, if the head knows it without a query.
    fn known_time_of(&self, number: u64) -> Option<u64> {
        match self.newest_entry {
            Some(entry) if number < entry.id => None,
            Some(entry) if number == entry.id => Some(entry.created_at),
            _ => Some(self.time_of_missing(number)),
        }
    }

    fn time_of_missing(&self, number: u64) -> u64 {
        let pruned = self.last_pruned.filter(|entry| entry.id == number);
        pruned.map_or(NO_ENTRY, |entry| entry.time)
    }
}

impl Store {
    /// Returns a cursor that has all numbers of the head.
    pub(crate) async fn cursor_at(&self, head: &FeedHead) -> Result<ChangeCursor, StoreError> {
        self.cursor_with(head.decided.clone(), head).await
    }

    /// Adds numbers of the head to a cursor that has no [fault](Self::cursor_fault).
    pub(super) async fn cursor_after(
        &self,
        cursor: &ChangeCursor,
        read: &LogNumbers,
        head: &FeedHead,
    ) -> Result<ChangeCursor, StoreError> {
        if read.is_empty() && cursor.time.is_some() {
            return Ok(cursor.clone());
        }
        self.cursor_with(cursor.numbers.union(read), head).await
    }

    async fn cursor_with(
        &self,
        numbers: LogNumbers,
        head: &FeedHead,
    ) -> Result<ChangeCursor, StoreError> {
        if numbers.is_empty() {
            return Ok(ChangeCursor::default());
        }
        let time = match head.known_time_of(numbers.newest()) {
            Some(time) => time,
            None => self.time_of_entry(numbers.newest()).await?,
        };
        Ok(ChangeCursor {
            time: Some(time),
            unused: self.count_without_entry(&head.recent_of(&numbers)).await?,
            numbers,
        })
    }

    /// Returns why the log cannot be read from this cursor, if there is a reason.
    pub(crate) async fn cursor_fault(
        &self,
        cursor: &ChangeCursor,
        head: &FeedHead,
    ) -> Result<Option<CursorFault>, StoreError> {
        Ok(if !head.has_reached(cursor) {
            Some(CursorFault::AheadOfLog)
        } else if head.was_restored_since(&cursor.numbers) {
            Some(CursorFault::Restored)
        } else if !cursor.numbers.covers(&head.pruned) {
            Some(CursorFault::Pruned)
        } else if let Some(time) = cursor.time {
            let is_lost = self.has_lost_newest_entry_of(cursor, time, head).await?
                || self.has_lost_recent_entry_of(cursor, head).await?;
            is_lost.then_some(CursorFault::Restored)
        } else {
            None
        })
    }

    /// Whether the cursor's newest entry differs, or is missing without having been pruned.
    async fn has_lost_newest_entry_of(
        &self,
        cursor: &ChangeCursor,
        time: u64,
        head: &FeedHead,
    ) -> Result<bool, StoreError> {
        let newest = cursor.numbers.newest();
        // The head may be older than a prune, so it can only confirm a cursor.
        if head.known_time_of(newest) == Some(time) {
            return Ok(false);
        }
        Ok(match self.time_of_entry(newest).await? {
            found if found == time => false,
            NO_ENTRY => !self.pruned_by_now(head).await?.contains(newest),
            _ => true,
        })
    }

    /// Whether more of the cursor's recent numbers lack an entry than were unused or pruned.
    async fn has_lost_recent_entry_of(
        &self,
        cursor: &ChangeCursor,
        head: &FeedHead,
    ) -> Result<bool, StoreError> {
        let recent = head.recent_of(&cursor.numbers);
        let missing = self.count_without_entry(&recent).await?;
        if missing <= cursor.unused {
            return Ok(false);
        }
        // NOTE: read the pruned numbers after the count, so that they include all that it missed.
        let kept = recent.without(&self.pruned_by_now(head).await?);
        Ok(missing - cursor.unused > recent.len() - kept.len())
    }

    async fn count_without_entry(&self, numbers: &LogNumbers) -> Result<u64, StoreError> {
        if numbers.is_empty() || !self.log_can_have_gaps() {
            return Ok(0);
        }
        let count = format!("SELECT COUNT(*) AS entries {}", numbers.entries_sql());
        let mut session = self.reads.acquire_session().await?;
        let rows = session.fetch_raw(count).await?;
        session.return_to_pool();
        let entries = rows.first().map_or(Ok(0), |row| row.unsigned("entries"))?;
        Ok(numbers.len() - entries)
    }

    async fn time_of_entry(&self, number: u64) -> Result<u64, StoreError> {
        let mut session = self.reads.acquire_session().await?;
        let time = match find_fingerprint(&mut session, number).await? {
            Some(entry) => entry.created_at,
            None => self
                .stored_head(&mut session)
                .await?
                .time_of_missing(number),
        };
        session.return_to_pool();
        Ok(time)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_feed_cursor_keeps_its_text_with_or_without_a_time() {
        for text in [
            "0",
            "6,1-2,5-5",
            "13,0-0",
            "6,1-2,0-1799418637123456",
            "6,0-9,0-2",
        ] {
            assert_eq!(ChangeCursor::parse(text).unwrap().to_string(), text);
        }
        for text in [
            ",0-1",
            "6,0-",
            "6,0-x",
            "6,0-1,0-",
            "6,0-1,0-1,0-1",
            "6,0-1,2-3",
        ] {
            assert_eq!(ChangeCursor::parse(text), None, "{text}");
        }
    }
}
