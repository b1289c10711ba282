//! Removes old log entries and closed holds, page by page.

use std::collections::BTreeMap;
use std::time::{SystemTime, UNIX_EPOCH};

use super::changes::pruned::Account;
use super::changes::{ChangeCursor, Head};
use super::connection::Session;
use super::rows::Row;
use super::statement::Statement;
use super::{MAX_PAGE, PageSize, Store, StoreError, rows, statements};
use crate::domain::operation::StockKey;

impl Store {
    /// Removes all log entries from before this time, and all holds that were closed before it. The requests of these
    /// entries are forgotten: if one is repeated, it is carried out again.
    ///
    /// Returns how many log entries and how many holds there were.
    pub async fn prune(&self, before: SystemTime) -> Result<(u64, u64), StoreError> {
        let (size, mut logs) = (PageSize::clamped(MAX_PAGE), 0);
        loop {
            match self.prune_logs(before, size).await? {
                0 => return Ok((logs, self.prune_holds(before, size).await?)),
                removed => logs += removed,
            }
        }
    }

    /// Removes about a page of the oldest log entries, up to the first one that is not from before this time. Returns how
    /// many. The entries of a request are removed together: the rest of them would look like another request.
    ///
    /// These are always the oldest entries of all. So the rest of a record's log has no gap, also if the clock was changed.
    pub async fn prune_logs(&self, before: SystemTime, size: PageSize) -> Result<u64, StoreError> {
        let head = self.feed_head(&Head::default()).await?.decided;
        let mut session = self.writers.session().await?.begin().await?;
        // Without gaps, the oldest entry tells the change feed what was pruned.
        let account = if self.has_log_gaps() {
            Some(Account::lock(&mut session, &head).await?)
        } else {
            None
        };
        let oldest = oldest_requests(&mut session, before, size, &head).await?;
        if oldest.is_empty() {
            session.rollback().await?;
            return Ok(0);
        }
        // Sorted by key, like all writers lock them.
        let versions: BTreeMap<_, _> = oldest
            .iter()
            .map(|old| (old.key, (old.stock_id, old.version)))
            .collect();
        session
            .execute(Statement::new(&statements::NOTE_PRUNED, []).rows(versions.into_values()))
            .await?;
        let ids: Vec<_> = oldest.iter().map(|old| old.id).collect();
        let delete = Statement::new(&statements::DELETE_LOGS, []).rows(ids.iter().map(|id| [id]));
        let deleted = session.execute(delete).await?;
        if let Some(account) = account {
            account.note(&mut session, &head, &ids, deleted).await?;
        }
        session.commit().await?;
        Ok(oldest.len() as u64)
    }

    /// Removes the holds that have been closed since before this time, page by page. Returns how many.
    ///
    /// Reads the holds in the order in which they were made, up to the first page without an old one.
    pub async fn prune_holds(&self, before: SystemTime, size: PageSize) -> Result<u64, StoreError> {
        let before = before
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default()
            .as_micros();
        let before = u64::try_from(before).unwrap_or(u64::MAX);
        let (mut removed, mut last) = (0, 0);
        loop {
            let values = [before, before, last, size.get().into()].map(Into::into);
            let ages = Statement::new(&statements::AGES_OF_HOLDS, values);
            let ages = self.find(ages, HoldAge::of).await?;
            let over: Vec<_> = ages.iter().filter(|age| age.is_over).collect();
            if !over.is_empty() {
                // The conditions are repeated, because an order may have opened its hold again.
                let delete = Statement::new(&statements::DELETE_CLOSED_HOLDS, [])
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
            id: rows::id(row)?,
            is_old: row.unsigned("is_old")? != 0,
            is_over: row.unsigned("is_over")? != 0,
        })
    }
}

/// An entry that may be pruned.
struct OldEntry {
    id: u64,
    /// The last entry of its request.
    last: u64,
    key: StockKey,
    stock_id: u64,
    version: u64,
    created_at: Option<SystemTime>,
}

/// A page of the oldest entries, and as many more as complete their requests. A transaction writes many requests, with the
/// entries of one between those of others. The page ends at the head of the change feed.
async fn oldest_requests(
    session: &mut Session,
    before: SystemTime,
    size: PageSize,
    head: &ChangeCursor,
) -> Result<Vec<OldEntry>, StoreError> {
    let page = u64::from(size.get());
    let mut limit = page;
    loop {
        let found = session
            .all(Statement::new(&statements::OLDEST_LOGS, [limit.into()]))
            .await?;
        let mut entries = Vec::new();
        for row in &found {
            entries.push(OldEntry {
                id: rows::id(row)?,
                last: row.unsigned("last_id")?,
                key: rows::key(row)?,
                stock_id: row.unsigned("stock_id")?,
                version: row.unsigned("version")?,
                created_at: row.time("created_at")?,
            });
        }
        let old = entries
            .iter()
            .take_while(|entry| entry.created_at < Some(before) && head.contains(entry.id))
            .count();
        entries.truncate(old);
        let whole = whole_requests(&entries, page);
        if (old as u64) < limit || whole as u64 >= page {
            entries.truncate(whole);
            return Ok(entries);
        }
        limit *= 2;
    }
}

/// How many of these entries are a page of whole requests: the fewest that fill one, otherwise as many as possible.
fn whole_requests(entries: &[OldEntry], page: u64) -> usize {
    let (mut last, mut whole) = (0, 0);
    for (count, entry) in (1..).zip(entries) {
        last = last.max(entry.last);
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
        let old = |(id, last): (u64, &u64)| OldEntry {
            id,
            last: *last,
            key,
            stock_id: 1,
            version: id,
            created_at: None,
        };
        whole_requests(&(1..).zip(lasts).map(old).collect::<Vec<_>>(), page)
    }

    #[test]
    fn a_page_ends_where_every_request_does() {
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
