//! Moves the head of the feed on MySQL and MariaDB. All instances share it, in a row of
//! `stock_feed`.
//!
//! Once a number is in a head, its fate never changes. So any instance may overwrite another
//! instance's head without taking a lock.
//!
//! A gap closes only if no transaction can fill it. That takes three steps, and none of them needs
//! a clock:
//!
//! 1. An entry above the gap is committed. The server counts upwards, so the gap's numbers are
//!    taken, or never will be.
//! 2. Every `INSERT` into the log that was running then has ended (`writers`). So each number of a
//!    transaction that can still commit has its row.
//! 3. After that, a read with `READ UNCOMMITTED` finds no row in the gap.
//!
//! The head has at most `MAX_GAPS_IN_HEAD` gaps, so that a cursor fits into a URL. Changes beyond
//! any further gaps have to wait.
//!
//! Storing the head is a commit, which makes the head's entries durable. So an instance hands out a
//! head only after it has stored that head itself, on the connection that read it. A read-only
//! server is the exception.
//!
//! Each instance moves the head once a second, so a first cursor needs to read only a second's
//! entries. While consumers wait, the instance moves it more often, once for all of them.

use super::data_loss::parse_fingerprint;
use super::{
    FeedHead, LogNumbers, MAX_GAPS_IN_HEAD, PrunedEntry, parse_number_set, pruned, writers,
};
use crate::failpoint::planted;
use crate::store::StoreError;
use crate::store::db::row::Row;
use crate::store::db::session::Session;
use crate::store::db::statement::{Sql, Statement, micros};

/// How many numbers are read at once.
const LOG_NUMBERS_PER_QUERY: usize = 2_000;

/// If the head is more than this many numbers behind, entries older than a minute are added to it
/// without being read.
const MAX_BACKLOG_BEFORE_SKIPPING_OLD: u64 = 100_000;

/// How many times to try storing the head before reporting a conflict. Retries are needed because
/// cluster nodes reject one of two simultaneous writes.
const MAX_HEAD_WRITE_ATTEMPTS: u32 = 3;

const SELECT_HEAD: Sql = Sql::portable(concat!(
    "SELECT COALESCE((SELECT numbers FROM stock_feed WHERE name = 'head'), '0') AS head,
        COALESCE((SELECT numbers FROM stock_feed WHERE name = 'pruned'), '0') AS pruned, ",
    with_newest_entry!(mysql)
));

/// Always changes the row, so that the server has something to write to disk.
const UPSERT_HEAD: Sql = Sql::portable(
    "INSERT INTO stock_feed (name, numbers) VALUES ('head', ?)
    ON DUPLICATE KEY UPDATE numbers = ?, revision = revision + 1",
);

/// Reads the stored head.
pub(super) async fn read(session: &mut Session) -> Result<FeedHead, StoreError> {
    let row = session.fetch_one(Statement::new(&SELECT_HEAD, [])).await?;
    let pruned = parse_number_set(&row, "pruned")?;
    let decided = parse_number_set(&row, "head")?.union(&pruned);
    let newest_entry = parse_fingerprint(&row)?;
    Ok(FeedHead {
        newest: newest_entry
            .map_or(0, |entry| entry.id)
            .max(decided.newest()),
        newest_entry,
        last_pruned: PrunedEntry::from_row(&row)?,
        decided,
        pruned,
    })
}

/// Moves the stored head as far as possible, and returns it when its entries are on disk.
pub(super) async fn advance(
    session: &mut Session,
    stored: FeedHead,
    earlier: &FeedHead,
) -> Result<FeedHead, StoreError> {
    let decided = add_committed_and_unused_numbers(session, stored.decided, stored.newest).await?;
    if decided != earlier.decided {
        store_head(session, &decided).await?;
    }
    Ok(FeedHead {
        pruned: pruned::read_pruned_numbers(session, &decided).await?,
        decided,
        ..stored
    })
}

/// Adds the numbers up to `newest` that have a committed entry, and those that will never have one.
async fn add_committed_and_unused_numbers(
    session: &mut Session,
    mut head: LogNumbers,
    newest: u64,
) -> Result<LogNumbers, StoreError> {
    if newest - head.newest() > MAX_BACKLOG_BEFORE_SKIPPING_OLD {
        let old = writers::find_minute_old_entry(session, head.newest() + 1, newest).await?;
        head = LogNumbers::all_up_to(old)
            .without(&head.gaps())
            .union(&head);
    }
    let mut written = None;
    loop {
        let found = find_committed(session, &LogNumbers::all_up_to(newest).without(&head)).await?;
        let seen = head.union(&LogNumbers::from_sorted_numbers(&found));
        let next =
            seen.union(&find_permanent_gaps(session, seen.gaps(), newest, &mut written).await?);
        if next.gaps().ranges().len() > MAX_GAPS_IN_HEAD {
            return Ok(advance_within_gap_limit(head, &next));
        }
        if found.len() < LOG_NUMBERS_PER_QUERY {
            return Ok(next);
        }
        head = next;
    }
}

/// Returns the gaps that no transaction will fill. `written` caches the number up to which all
/// inserts are known to have ended.
async fn find_permanent_gaps(
    session: &mut Session,
    gaps: LogNumbers,
    newest: u64,
    written: &mut Option<u64>,
) -> Result<LogNumbers, StoreError> {
    if planted("changes-gaps-forgotten") {
        return Ok(gaps);
    }
    let written = if let Some(written) = *written {
        written
    } else {
        // A gap is a range of log ids without a committed row. Most gaps belong to open
        // transactions that have already inserted their rows, so rule those out first. If no gap
        // remains, return at once, without waiting for running inserts to end.
        let empty = gaps_without_rows(session, &gaps).await?;
        let Some(first) = empty.ranges().first() else {
            return Ok(empty);
        };
        *written.insert(writers::inserts_finished_up_to(session, first.end, newest).await?)
    };
    gaps_without_rows(session, &gaps.up_to(written)).await
}

/// Moves the head towards `next` as far as [`MAX_GAPS_IN_HEAD`] allows.
fn advance_within_gap_limit(head: LogNumbers, next: &LogNumbers) -> LogNumbers {
    let gaps = next.gaps();
    let ends = gaps.ranges().iter().take(MAX_GAPS_IN_HEAD + 1).rev();
    ends.map(|gap| head.union(&next.up_to(gap.start - 1)))
        .find(|moved| moved.gaps().ranges().len() <= MAX_GAPS_IN_HEAD)
        .unwrap_or(head)
}

/// Returns the first of these numbers that have a committed entry.
///
/// NOTE: this must be one statement. That guarantees that an entry is never found without the
/// earlier entries of its record.
async fn find_committed(session: &mut Session, among: &LogNumbers) -> Result<Vec<u64>, StoreError> {
    if among.is_empty() {
        return Ok(Vec::new());
    }
    let text = format!("{} LIMIT {LOG_NUMBERS_PER_QUERY}", select_ids_sql(among));
    session
        .fetch_raw(text)
        .await?
        .iter()
        .map(Row::row_id)
        .collect()
}

/// Returns the gaps in which the log has no row, not even one of an open transaction.
async fn gaps_without_rows(
    session: &mut Session,
    gaps: &LogNumbers,
) -> Result<LogNumbers, StoreError> {
    if gaps.is_empty() {
        return Ok(LogNumbers::default());
    }
    // Lower the isolation level without restoring it, because it applies only to the next
    // statement.
    let text = format!(
        "SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED; {}",
        select_ids_sql(gaps)
    );
    let found = session.fetch_raw(text).await?;
    let found: Vec<_> = found.iter().map(Row::row_id).collect::<Result<_, _>>()?;
    let below = |end: u64| found.partition_point(|number| *number < end);
    let gaps = gaps.ranges().iter().cloned();
    Ok(LogNumbers::from_sorted_ranges(
        gaps.filter(|gap| below(gap.start) == below(gap.end)),
    ))
}

fn select_ids_sql(numbers: &LogNumbers) -> String {
    format!("SELECT id {} ORDER BY id", numbers.entries_sql())
}

/// Stores the head. Other sessions can see a commit just before it is on disk, but this commit
/// reaches the disk after all the commits that the head includes.
async fn store_head(session: &mut Session, head: &LogNumbers) -> Result<(), StoreError> {
    let text = head.to_string();
    let mut attempt = 1;
    loop {
        let statement = Statement::new(&UPSERT_HEAD, [text.as_str().into(), text.as_str().into()]);
        match session.execute(statement).await {
            Ok(_) | Err(StoreError::ReadOnly(_)) => return Ok(()),
            Err(StoreError::Conflict(_)) if attempt < MAX_HEAD_WRITE_ATTEMPTS => attempt += 1,
            Err(error) => return Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_feed_head_stops_advancing_at_the_gap_limit_and_loses_no_entry() {
        let every_other = |numbers: std::ops::Range<u64>| {
            LogNumbers::from_sorted_numbers(&numbers.step_by(2).collect::<Vec<_>>())
        };
        let next = every_other(1..1_000);
        let moved = advance_within_gap_limit(LogNumbers::default(), &next);
        assert_eq!(moved, next.up_to(401));

        let head = every_other(2_000..2_300);
        let moved = advance_within_gap_limit(head.clone(), &head.union(&next));
        assert_eq!(moved.gaps().ranges().len(), MAX_GAPS_IN_HEAD);
        assert_eq!(moved, head.union(&next.up_to(101)));
    }
}
