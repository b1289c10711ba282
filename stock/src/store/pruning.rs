//! Removes old log entries and closed holds, page by page.

mod pages;

use std::collections::HashMap;
use std::time::{Duration, Instant, SystemTime};

pub use self::pages::PruningPage;
use super::db::row::Row;
use super::db::session::Session;
use super::db::statement::{Hex, Sql, Statement, micros, unhex};
use super::feed::pruned::PruningLedger;
use super::feed::{FeedHead, LogNumbers, PrunedEntry};
use super::records::writes::{Baseline, baselines_statement};
use super::{Store, StoreError, WritePace, log};
use crate::domain::operation::StockKey;
use crate::timestamp::timestamp;

/// How far two clocks may differ before one of them is considered wrong.
pub(crate) const MAX_CLOCK_DIFFERENCE: Duration = Duration::from_mins(1);

const SELECT_OLDEST_ENTRIES: Sql = Sql {
    mysql: concat!(
        "SELECT id, request_id, stock_id, variant_id, warehouse_id, version,
            after_available, after_locked, after_reserved, ",
        micros!(mysql, "created_at"),
        " AS created_at
        FROM product_stock_logs ORDER BY id LIMIT ?"
    ),
    sqlite: concat!(
        "SELECT id, request_id, stock_id, variant_id, warehouse_id, version,
            after_available, after_locked, after_reserved, ",
        micros!(sqlite, "created_at"),
        " AS created_at
        FROM product_stock_logs ORDER BY id LIMIT ?"
    ),
};

/// Given requests and the id of each one's first entry, also returns the id of its last entry.
///
/// NOTE: this must not be a subquery of [`SELECT_OLDEST_ENTRIES`]. MySQL would then read a whole
/// basket for each of its entries.
const SELECT_LAST_ENTRY_IDS_OF_REQUESTS: Sql = Sql {
    mysql: concat!("SELECT k.first_id, (SELECT MAX(id) FROM product_stock_logs FORCE INDEX (product_stock_logs_request)
            WHERE request_id = ", unhex!(ascii, "k.request"), ") AS last_id
        FROM JSON_TABLE(?, '$[*]' COLUMNS (request VARCHAR(128) CHARACTER SET ascii PATH '$[0]', first_id BIGINT PATH '$[1]')) AS k"),
    sqlite: concat!("SELECT k.value ->> 1 AS first_id, (SELECT MAX(id) FROM product_stock_logs
            WHERE request_id = ", unhex!(sqlite, "k.value ->> 0"), ") AS last_id
        FROM json_each(?) AS k"),
};

impl Store {
    /// Removes all log entries from before this time, and all holds that were closed before it. The
    /// requests of these entries are forgotten: if one is retried, it is applied again.
    ///
    /// Returns how many log entries and how many holds there were. After each page, `progress` gets
    /// these numbers so far.
    pub async fn prune(
        &self,
        before: SystemTime,
        progress: impl Fn(u64, u64),
    ) -> Result<(u64, u64), StoreError> {
        let (mut page, mut pace) = (PruningPage::first(self), WritePace::new(self));
        let mut logs = 0;
        while let removed @ 1.. = self.prune_logs(before, &mut page).await? {
            logs += removed;
            progress(logs, 0);
            pace.pause_if_due().await;
        }
        let holds = self.prune_holds(before, PruningPage::first(self), |holds| {
            progress(logs, holds);
        });
        Ok((logs, holds.await?))
    }

    /// Returns the time before which everything has reached this age, by both the database's clock
    /// and this machine's.
    pub(crate) async fn time_at_age(&self, age: Duration) -> Result<SystemTime, StoreError> {
        let before = earlier_clock_time(self.database_time().await?).checked_sub(age);
        Ok(before.unwrap_or(SystemTime::UNIX_EPOCH))
    }

    /// Removes about a page of the oldest log entries, stopping at the first one that is not older
    /// than `before`. Returns how many were removed. A request's entries are removed together,
    /// because a partial request would look like a different one.
    ///
    /// Entries are always removed from the start of the log, so a record's remaining log has no
    /// gaps, even if the clock was changed.
    pub async fn prune_logs(
        &self,
        before: SystemTime,
        page: &mut PruningPage,
    ) -> Result<u64, StoreError> {
        let head = self
            .read_and_advance_feed_head(&FeedHead::default())
            .await?
            .decided;
        // The change feed must know which log ids were pruned. On MySQL, a missing id may also just
        // be unused, so record the pruned ids in `PruningLedger`. SQLite uses every id, so all ids
        // below its oldest entry were pruned.
        if self.log_can_have_gaps() {
            self.prune_logs_with_ledger(before, *page, &head).await
        } else {
            self.prune_logs_without_ledger(before, page, &head).await
        }
    }

    async fn prune_logs_with_ledger(
        &self,
        before: SystemTime,
        page: PruningPage,
        head: &LogNumbers,
    ) -> Result<u64, StoreError> {
        let mut session = self.begin().await?.session;
        let ledger = PruningLedger::lock(&mut session, head).await?;
        let oldest = find_prunable_entries(&mut session, before, page, head).await?;
        if oldest.is_empty() {
            session.rollback().await?;
            return Ok(0);
        }
        let ids = Vec::from_iter(oldest.iter().map(|old| old.id));
        let deleted = delete_entries(&mut session, &oldest).await?;
        ledger
            .note_pruned(&mut session, head, &ids, deleted)
            .await?;
        session.commit().await?;
        Ok(oldest.len() as u64)
    }

    /// Finds the entries before the transaction begins, because all other writers wait for it. That
    /// is safe, because an entry never changes, and its id is never used again.
    async fn prune_logs_without_ledger(
        &self,
        before: SystemTime,
        page: &mut PruningPage,
        head: &LogNumbers,
    ) -> Result<u64, StoreError> {
        loop {
            let mut reader = self.reads.acquire_session().await?;
            let oldest = find_prunable_entries(&mut reader, before, *page, head).await?;
            reader.return_to_pool();
            if oldest.is_empty() {
                return Ok(0);
            }
            let mut session = self.begin().await?.session;
            let started = Instant::now();
            let deleted = delete_entries(&mut session, &oldest).await?;
            session.commit().await?;
            // Otherwise another process has just pruned the same entries.
            if deleted > 0 {
                page.adapt(deleted, started.elapsed());
                return Ok(deleted);
            }
        }
    }
}

/// Deletes these entries, and gives each record the last of them as its baseline. Returns how many
/// of them were still there.
async fn delete_entries(
    session: &mut Session,
    entries: &[PruneCandidate],
) -> Result<u64, StoreError> {
    let baselines = entries.iter().map(|old| (old.key, old.baseline));
    session
        .execute(baselines_statement(baselines.collect()))
        .await?;
    let ids = Vec::from_iter(entries.iter().map(|old| old.id));
    let deleted = session.execute(log::delete_statement(&ids)).await?;
    if deleted > 0
        && let Some(last) = entries.last()
        && let Some(created_at) = last.created_at
    {
        session
            .run(&PrunedEntry::statements(last.id, created_at))
            .await?;
    }
    Ok(deleted)
}

/// Returns the database's current time or this machine's, whichever is earlier, and warns if they
/// differ. Pruning cannot be undone, so one clock that is ahead must not make anything look old.
pub(crate) fn earlier_clock_time(database: SystemTime) -> SystemTime {
    let local = SystemTime::now();
    let earlier = database.min(local);
    if earlier + MAX_CLOCK_DIFFERENCE < database.max(local) {
        tracing::warn!(
            database_time = %format_args!("{:.0}", timestamp(database)),
            machine_time = %format_args!("{:.0}", timestamp(local)),
            "the clocks of the database and of this machine differ, so pruning uses the earlier \
             time; correct the wrong clock. If the database's clock is behind, stop pruning first, \
             because entries written in the meantime will look older than they are"
        );
    }
    earlier
}

/// An entry that may be pruned.
struct PruneCandidate {
    id: u64,
    request_id: String,
    key: StockKey,
    baseline: Baseline,
    created_at: Option<SystemTime>,
}

impl PruneCandidate {
    fn from_row(row: &Row) -> Result<Self, StoreError> {
        Ok(Self {
            id: row.row_id()?,
            request_id: row.string("request_id")?,
            key: row.key()?,
            baseline: Baseline::from_log_entry(row)?,
            created_at: row.time_from_unix_micros("created_at")?,
        })
    }
}

/// Returns a page of the oldest entries, extended as far as needed to complete their requests. A
/// transaction writes many requests, so their entries can be interleaved. The page never goes past
/// the head of the change feed.
async fn find_prunable_entries(
    session: &mut Session,
    before: SystemTime,
    page: PruningPage,
    head: &LogNumbers,
) -> Result<Vec<PruneCandidate>, StoreError> {
    let page = page.rows();
    let mut limit = page;
    loop {
        let found = session
            .fetch_all(Statement::new(&SELECT_OLDEST_ENTRIES, [limit.into()]))
            .await?;
        let mut entries: Vec<_> = found
            .iter()
            .map(PruneCandidate::from_row)
            .collect::<Result<_, _>>()?;
        let old = entries
            .iter()
            .take_while(|entry| entry.created_at < Some(before) && head.contains(entry.id))
            .count();
        let last_ids = find_last_entry_ids_of_requests(session, &entries[..old]).await?;
        let whole = prefix_len_with_whole_requests(&entries[..old], &last_ids, page);
        if whole == 0
            && let Some(obstacle) = entries.get(old)
        {
            // Use the later time, so that a slow clock causes no warning about a correct entry.
            let now = session.database_time().await?.max(SystemTime::now());
            warn_if_in_future(obstacle, now);
        }
        if (old as u64) < limit || whole as u64 >= page {
            entries.truncate(whole);
            return Ok(entries);
        }
        limit *= 2;
    }
}

/// Maps the id of each request's first entry to the id of its last entry.
async fn find_last_entry_ids_of_requests(
    session: &mut Session,
    entries: &[PruneCandidate],
) -> Result<HashMap<u64, u64>, StoreError> {
    let mut first_ids = HashMap::new();
    for entry in entries {
        first_ids.entry(&entry.request_id).or_insert(entry.id);
    }
    let requests = first_ids
        .into_iter()
        .map(|(request, id)| (Hex(request), id));
    let statement =
        Statement::new(&SELECT_LAST_ENTRY_IDS_OF_REQUESTS, []).bind_rows_as_json(requests);
    let mut last_ids = HashMap::new();
    for row in session.fetch_all(statement).await? {
        // The entries are gone if someone else has deleted them in the meantime.
        let last_id = row.optional_unsigned("last_id")?.unwrap_or_default();
        last_ids.insert(row.unsigned("first_id")?, last_id);
    }
    Ok(last_ids)
}

/// Warns about an entry that was written with a wrong clock, because it blocks the pruning of all
/// later entries. The operator must wait for a newer entry before correcting it, because instances
/// would mistake an edit of the newest entry for a restore.
fn warn_if_in_future(entry: &PruneCandidate, now: SystemTime) {
    if let Some(created_at) = entry.created_at.filter(|created_at| *created_at > now) {
        tracing::warn!(
            entry = entry.id,
            created_at = %format_args!("{:.0}", timestamp(created_at)),
            "pruning stopped at a log entry that is dated in the future; check the database's \
             clock. Once the log has a newer entry with the right date, correct `created_at` in \
             `product_stock_logs`"
        );
    }
}

/// Returns the length of the shortest prefix of `entries` that fills a page without splitting a
/// request. If there is none, returns the length of the longest prefix that splits no request.
fn prefix_len_with_whole_requests(
    entries: &[PruneCandidate],
    last_ids: &HashMap<u64, u64>,
    page: u64,
) -> usize {
    let mut last = 0;
    let mut whole = 0;
    for (count, entry) in (1..).zip(entries) {
        last = last.max(*last_ids.get(&entry.id).unwrap_or(&entry.id));
        if last <= entry.id {
            whole = count;
            if count as u64 >= page {
                break;
            }
        }
    }
    whole
}

#[cfg(test)]
mod tests {
    use super::*;

    fn whole(lasts: &[u64], page: u64) -> usize {
        let key = StockKey::new(1, 0).unwrap();
        let old = |id| PruneCandidate {
            id,
            request_id: String::new(),
            key,
            baseline: Baseline::default(),
            created_at: None,
        };
        let entries = Vec::from_iter((1..).take(lasts.len()).map(old));
        prefix_len_with_whole_requests(&entries, &(1..).zip(lasts.iter().copied()).collect(), page)
    }

    #[test]
    fn log_pruning_never_splits_the_entries_of_a_request_across_pages() {
        assert_eq!(whole(&[1, 2, 3], 2), 2, "single changes");
        assert_eq!(whole(&[3, 2, 3, 4], 1), 3, "one that lies around another");
        assert_eq!(
            whole(&[3, 5, 3, 4, 5, 6], 3),
            5,
            "one that begins before another ends"
        );
        assert_eq!(whole(&[1, 9, 3], 3), 1, "one whose end is not old enough");
        assert_eq!(whole(&[9, 2], 1), 0);
        assert_eq!(whole(&[], 1), 0);
    }
}
