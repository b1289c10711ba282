//! Notices that the database has gone back in time: by a failover that loses changes, a restore, or
//! a `TRUNCATE` of the log.
//!
//! The log would then use numbers again that cursors already have. So it numbers on far above them,
//! and a skipped number counts as pruned. No earlier cursor has that number, so each gets 410.
//!
//! To notice that, a process checks the newest entry that it has seen before it moves the head. The
//! entry must be unchanged, or pruned. Otherwise the caches are cleared too. They are also cleared
//! when a connection reaches another server, because they can know commits that the head does not
//! have yet.

use super::pruned::Account;
use super::{ChangeCursor, Head, sqlite_head};
use crate::store::db::row::Row;
use crate::store::db::session::Session;
use crate::store::db::statement::{Sql, Statement, micros};
use crate::store::{Store, StoreError, facts};

/// The least distance from a known number to the skipped one. No log grows that much between two
/// heads.
const STRIDE: u64 = 1_000_000_000;

/// Makes a statement that reads a [`Mark`], from what follows the table.
macro_rules! mark {
    ($rest:literal) => {
        Sql {
            mysql: mark!(mysql, $rest),
            sqlite: mark!(sqlite, $rest),
        }
    };
    ($dialect:ident, $rest:literal) => {
        concat!(
            "SELECT id, stock_id, version, ",
            micros!($dialect, "created_at"),
            " AS created_at FROM product_stock_logs ",
            $rest
        )
    };
}

const NEWEST: Sql = mark!("ORDER BY id DESC LIMIT 1");

const BY_NUMBER: Sql = mark!("WHERE id = ?");

/// Every release raises `pruned_version` when it prunes. The value 0 also means that nothing was
/// pruned.
const WAS_PRUNED: Sql = Sql::same(
    "SELECT id FROM product_stocks WHERE id = ? AND pruned_version >= ? AND pruned_version > 0",
);

/// An entry with its own number raises the table's counter, also on replicas. `ALTER TABLE` would
/// need another right.
const RAISE_COUNTER: Sql = Sql::same(
    "INSERT INTO product_stock_logs (id, version, request_id, stock_id, variant_id, warehouse_id, position, action, quantity,
        before_stock, before_available, before_locked, before_reserved,
        after_stock, after_available, after_locked, after_reserved)
    VALUES (?, ?, ?, 0, 0, 0, 0, 'reset', 0, 0, 0, 0, 0, 0, 0, 0, 0)",
);

const DELETE: Sql = Sql::same("DELETE FROM product_stock_logs WHERE id = ?");

/// How far a process has seen the log.
#[derive(Debug, Default)]
pub(in crate::store) struct Seen {
    /// The largest number that a cursor can have.
    number: u64,
    /// The newest entry. It stays if the log becomes empty.
    entry: Option<Mark>,
}

/// What tells a log entry from another one with its number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Mark {
    id: u64,
    stock_id: u64,
    version: u64,
    created_at: u64,
}

impl Store {
    /// Makes all cursors of the change feed invalid, after a restore that no instance has seen.
    #[cfg(feature = "service")]
    pub(crate) async fn end_cursors(&self) -> Result<(), StoreError> {
        self.skip_numbers(None).await
    }

    /// Returns the stored head. If the log has lost changes since the last call, numbers are
    /// skipped first.
    pub(super) async fn checked_head(&self, session: &mut Session) -> Result<Head, StoreError> {
        let mut seen = self.seen.lock().await;
        let mut head = self.stored_head(session).await?;
        // NOTE: read the newest log entry after `head`, which says how far consumers may read the
        // log. In the other order, `head` could include entries after `newest`, and the next call
        // would not notice if they were lost.
        let mut newest = find(session, Statement::new(&NEWEST, [])).await?;
        if seen.is_lost(self, session, &head, newest).await? {
            // Log entries that this process has seen are gone, for example after a restore. Make
            // the log's ids jump far ahead, so that no id is used twice. Do that before reporting
            // the loss: on a replica that merely lags, this write fails, so there is no false
            // alarm.
            self.skip_numbers(Some(seen.number)).await?;
            tracing::error!(
                "the database has gone back in time and lost changes; clearing the caches. \
                 Consumers of the change feed must start again with a new cursor"
            );
            self.setbacks.report();
            *seen = Seen::default();
            head = self.stored_head(session).await?;
            newest = find(session, Statement::new(&NEWEST, [])).await?;
        }
        seen.number = head.newest;
        seen.entry = newest.or(seen.entry);
        Ok(head)
    }

    /// Numbers on far above all that was handed out. Does nothing if another instance has skipped
    /// past `seen`.
    async fn skip_numbers(&self, seen: Option<u64>) -> Result<(), StoreError> {
        let mut session = self.transactions.session().await?.begin().await?;
        let account = if self.has_log_gaps() {
            Some(Account::lock(&mut session, &ChangeCursor::default()).await?)
        } else {
            None
        };
        let noted = match &account {
            Some(account) => account.newest_pruned(),
            None => sqlite_head(&mut session).await?.pruned.newest(),
        };
        if seen.is_some_and(|seen| noted >= seen + STRIDE / 2) {
            return session.rollback().await;
        }
        // Raise the log's next id far above all known ids, and at least to the current time in
        // microseconds. The time matters if the same backup is restored twice: the backup does not
        // know the ids that were used after the first restore, but the clock has passed them.
        let known = self.stored_head(&mut session).await?.newest;
        let now = facts::since_1970(session.now().await?).as_micros();
        let now = u64::try_from(now).unwrap_or_default();
        let skipped = now.max(known.max(seen.unwrap_or(0)) + STRIDE);
        let request_id = format!("skipped {skipped}");
        let raise = Statement::new(&RAISE_COUNTER, [skipped.into(), skipped.into()]);
        let delete = Statement::new(&DELETE, [skipped.into()]);
        session
            .run(&[raise.bind(request_id.as_str()), delete])
            .await?;
        if let Some(account) = account {
            account.restart_at(&mut session, skipped).await?;
        } else {
            session.execute(facts::write("skipped", skipped)).await?;
        }
        session.commit().await
    }
}

impl Head {
    /// Whether a cursor is from before a loss of changes. After a restore, the log jumps to one
    /// very large number, and marks it as pruned. Ordinary pruning marks the numbers right after
    /// the cursor. So a single, distant pruned number means a restore.
    pub(crate) fn has_gone_back_since(&self, cursor: &ChangeCursor) -> bool {
        let missed = self.pruned.without(cursor);
        missed.ranges().first().is_some_and(|first| {
            let is_single = first.end == first.start + 1;
            is_single && first.start >= STRIDE && first.start > cursor.newest() + 1
        })
    }
}

impl Seen {
    /// Whether the log has lost something that was seen, other than by pruning.
    async fn is_lost(
        &self,
        store: &Store,
        session: &mut Session,
        head: &Head,
        newest: Option<Mark>,
    ) -> Result<bool, StoreError> {
        let reuses_numbers = newest.is_some_and(|entry| head.pruned.contains(entry.id));
        if head.newest < self.number || reuses_numbers {
            return Ok(true);
        }
        let Some(entry) = self.entry.filter(|entry| Some(*entry) != newest) else {
            return Ok(false);
        };
        if let Some(found) = find(session, Statement::new(&BY_NUMBER, [entry.id.into()])).await? {
            return Ok(found != entry);
        }
        let record = Statement::new(&WAS_PRUNED, [entry.stock_id.into(), entry.version.into()]);
        if !session.all(record).await?.is_empty() {
            return Ok(false);
        }
        // The entry that this process saw earlier is no longer in the log. It counts as lost unless
        // it was pruned on purpose. Read the pruned ids again, because the pruning may have
        // happened after the caller read them.
        let pruned = store.stored_head(session).await?.pruned;
        Ok(!pruned.contains(entry.id))
    }
}

async fn find(session: &mut Session, statement: Statement<'_>) -> Result<Option<Mark>, StoreError> {
    session.all(statement).await?.first().map(mark).transpose()
}

fn mark(row: &Row) -> Result<Mark, StoreError> {
    Ok(Mark {
        id: row.serial()?,
        stock_id: row.unsigned("stock_id")?,
        version: row.unsigned("version")?,
        created_at: row.unsigned("created_at")?,
    })
}
