//! Removes old log entries and closed holds, page by page.

use std::time::SystemTime;

use super::db::session::Session;
use super::db::statement::{Sql, Statement, micros};
use super::feed::pruned::Account;
use super::feed::{ChangeCursor, Head};
use super::records::writes::note_pruned;
use super::{MAX_PAGE, PageSize, Store, StoreError, log};
use crate::domain::operation::StockKey;

/// The oldest log entries, each with the last one of its request.
const OLDEST_LOGS: Sql = Sql {
    mysql: concat!("SELECT id, stock_id, variant_id, warehouse_id, version, ", micros!(mysql, "created_at"), " AS created_at,
            (SELECT MAX(o.id) FROM product_stock_logs AS o WHERE o.request_id = l.request_id) AS last_id
        FROM product_stock_logs AS l ORDER BY id LIMIT ?"),
    sqlite: concat!("SELECT id, stock_id, variant_id, warehouse_id, version, ", micros!(sqlite, "created_at"), " AS created_at,
            (SELECT MAX(o.id) FROM product_stock_logs AS o WHERE o.request_id = l.request_id) AS last_id
        FROM product_stock_logs AS l ORDER BY id LIMIT ?"),
};

impl Store {
    /// Removes all log entries from before this time, and all holds that were closed before it. The
    /// requests of these entries are forgotten: if one is retried, it is applied again.
    ///
    /// Returns how many log entries and how many holds there were.
    pub async fn prune(&self, before: SystemTime) -> Result<(u64, u64), StoreError> {
        let size = PageSize::clamped(MAX_PAGE);
        let mut logs = 0;
        loop {
            match self.prune_logs(before, size).await? {
                0 => return Ok((logs, self.prune_holds(before, size).await?)),
                removed => logs += removed,
            }
        }
    }

    /// Removes about a page of the oldest log entries, up to the first one that is not from before
    /// this time. Returns how many. The entries of a request are removed together: the rest of them
    /// would look like another request.
    ///
    /// These are always the oldest entries of all. So the rest of a record's log has no gap, also
    /// if the clock was changed.
    pub async fn prune_logs(&self, before: SystemTime, size: PageSize) -> Result<u64, StoreError> {
        let head = self.feed_head(&Head::default()).await?.decided;
        let mut session = self.transactions.session().await?.begin().await?;
        // The change feed must know which log ids were pruned. On MySQL, a missing id may also just
        // be unused, so record the pruned ids in `Account`. SQLite uses every id, so all ids below
        // its oldest entry were pruned.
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
        let versions = oldest
            .iter()
            .map(|old| (old.key, [old.stock_id, old.version]));
        session.execute(note_pruned(versions.collect())).await?;
        let ids: Vec<_> = oldest.iter().map(|old| old.id).collect();
        let deleted = session.execute(log::delete(&ids)).await?;
        if let Some(account) = account {
            account.note(&mut session, &head, &ids, deleted).await?;
        }
        session.commit().await?;
        Ok(oldest.len() as u64)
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

/// A page of the oldest entries, and as many more as complete their requests. A transaction writes
/// many requests, with the entries of one between those of others. The page ends at the head of the
/// change feed.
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
            .all(Statement::new(&OLDEST_LOGS, [limit.into()]))
            .await?;
        let mut entries = Vec::new();
        for row in &found {
            entries.push(OldEntry {
                id: row.serial()?,
                last: row.unsigned("last_id")?,
                key: row.key()?,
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

/// How many of these entries are a page of whole requests: the fewest that fill one, otherwise as
/// many as possible.
fn whole_requests(entries: &[OldEntry], page: u64) -> usize {
    let mut last = 0;
    let mut whole = 0;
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
