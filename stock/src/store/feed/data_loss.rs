//! Detects that the database has gone back in time, through a failover that loses changes, a
//! restore, or a `TRUNCATE` of the log.
//!
//! The log would then reuse numbers that cursors already contain. To prevent that, its numbering
//! jumps far ahead, and one skipped number is marked as pruned. No earlier cursor contains that
//! number, so they all get 410.
//!
//! To detect the loss, a process looks up the newest entry that it has seen, before it moves the
//! head. If that entry is neither unchanged nor pruned, the numbering jumps and the caches are
//! cleared too. The caches are also cleared when a connection reaches a different server, because
//! they can know of commits that are not in the head yet.
//!
//! If no process sees the loss, the numbers are used again, and each [cursor](super::cursor)
//! finds that out by itself.

use super::pruned::PruningLedger;
use super::{FeedHead, LogNumbers, read_sqlite_head};
use crate::store::db::row::Row;
use crate::store::db::session::Session;
use crate::store::db::statement::{Sql, Statement, micros};
use crate::store::watermark::{EntryFingerprint, LogWatermark};
use crate::store::{Store, StoreError, facts};

/// How far the skipped number is, at least, above any known number. No log grows that much between
/// two reads of the head.
const MIN_LOG_ID_JUMP_AFTER_LOSS: u64 = 1_000_000_000;

const SELECT_FINGERPRINT: Sql = Sql {
    mysql: concat!(
        "SELECT id, stock_id, version, ",
        micros!(mysql, "created_at"),
        " AS created_at FROM product_stock_logs WHERE id = ?"
    ),
    sqlite: concat!(
        "SELECT id, stock_id, version, ",
        micros!(sqlite, "created_at"),
        " AS created_at FROM product_stock_logs WHERE id = ?"
    ),
};

/// Pruning always raises `pruned_version`. The value 0 also means that nothing was
/// pruned.
const SELECT_RECORD_IF_VERSION_PRUNED: Sql = Sql::portable(
    "SELECT id FROM product_stocks WHERE id = ? AND pruned_version >= ? AND pruned_version > 0",
);

/// Inserting an entry with an explicit id raises the table's auto-increment counter, on replicas
/// too. `ALTER TABLE` would need an extra privilege.
const INSERT_ENTRY_TO_RAISE_AUTO_INCREMENT: Sql = Sql::portable(
    "INSERT INTO product_stock_logs (id, version, request_id, stock_id, variant_id, warehouse_id, position, action, quantity,
        before_stock, before_available, before_locked, before_reserved,
        after_stock, after_available, after_locked, after_reserved)
    VALUES (?, ?, ?, 0, 0, 0, 0, 'reset', 0, 0, 0, 0, 0, 0, 0, 0, 0)",
);

const DELETE_PLACEHOLDER_ENTRY: Sql = Sql::portable("DELETE FROM product_stock_logs WHERE id = ?");

impl Store {
    /// Makes all cursors of the change feed invalid, even those without a time.
    #[cfg(feature = "service")]
    pub(crate) async fn invalidate_cursors(&self) -> Result<(), StoreError> {
        self.jump_log_numbers_ahead(None).await
    }

    /// Returns the stored head. If the log has lost changes since the last call, numbers are
    /// skipped first.
    pub(super) async fn stored_head_after_loss_check(
        &self,
        session: &mut Session,
    ) -> Result<FeedHead, StoreError> {
        let mut seen = self.log_watermark.lock().await;
        let mut head = self.stored_head(session).await?;
        if seen.has_log_lost_seen_entries(self, session, &head).await? {
            // Log entries that this process has seen are gone, for example after a restore. Make
            // the log's ids jump far ahead, so that no id is used twice. Do that before reporting
            // the loss: on a replica that merely lags, this write fails, so there is no false
            // alarm.
            self.jump_log_numbers_ahead(Some(seen.number)).await?;
            tracing::error!(
                "the database has gone back in time and lost changes; clearing the caches. \
                 Consumers of the change feed must start again with a new cursor"
            );
            self.data_loss.report();
            *seen = LogWatermark::default();
            head = self.stored_head(session).await?;
        }
        seen.number = head.newest;
        seen.entry = head.newest_entry.or(seen.entry);
        Ok(head)
    }

    /// Makes the log's numbering jump far above every number handed out so far. Does nothing if
    /// another instance has already skipped past `seen`.
    async fn jump_log_numbers_ahead(&self, seen: Option<u64>) -> Result<(), StoreError> {
        let mut session = self.transactions.acquire_session().await?.begin().await?;
        let ledger = if self.log_can_have_gaps() {
            Some(PruningLedger::lock(&mut session, &LogNumbers::default()).await?)
        } else {
            None
        };
        let noted = match &ledger {
            Some(ledger) => ledger.newest_pruned(),
            None => read_sqlite_head(&mut session).await?.pruned.newest(),
        };
        if seen.is_some_and(|seen| noted >= seen + MIN_LOG_ID_JUMP_AFTER_LOSS / 2) {
            return session.rollback().await;
        }
        // Raise the log's next id far above all known ids, and at least to the current time in
        // microseconds. The time matters if the same backup is restored twice: the backup does not
        // know the ids that were used after the first restore, but the clock has passed them.
        let known = self.stored_head(&mut session).await?.newest;
        let now = facts::since_epoch(session.database_time().await?).as_micros();
        let now = u64::try_from(now).unwrap_or_default();
        let skipped = now.max(known.max(seen.unwrap_or(0)) + MIN_LOG_ID_JUMP_AFTER_LOSS);
        let request_id = format!("skipped {skipped}");
        let raise = Statement::new(
            &INSERT_ENTRY_TO_RAISE_AUTO_INCREMENT,
            [skipped.into(), skipped.into()],
        );
        let delete = Statement::new(&DELETE_PLACEHOLDER_ENTRY, [skipped.into()]);
        session
            .run(&[raise.bind(request_id.as_str()), delete])
            .await?;
        if let Some(ledger) = ledger {
            ledger.restart_at(&mut session, skipped).await?;
        } else {
            session
                .execute(facts::upsert_fact("skipped", skipped))
                .await?;
        }
        session.commit().await
    }
}

impl FeedHead {
    /// Whether a cursor is from before a loss of changes. After a restore, the log jumps to one
    /// very large number, and marks it as pruned. Ordinary pruning marks the numbers right after
    /// the cursor. So a single, distant pruned number means a restore.
    pub(super) fn was_restored_since(&self, cursor: &LogNumbers) -> bool {
        let missed = self.pruned.without(cursor);
        missed.ranges().first().is_some_and(|first| {
            let is_single = first.end == first.start + 1;
            is_single
                && first.start >= MIN_LOG_ID_JUMP_AFTER_LOSS
                && first.start > cursor.newest() + 1
        })
    }
}

impl LogWatermark {
    /// Whether the log has lost something that was seen, other than by pruning.
    async fn has_log_lost_seen_entries(
        &self,
        store: &Store,
        session: &mut Session,
        head: &FeedHead,
    ) -> Result<bool, StoreError> {
        let newest = head.newest_entry;
        let reuses_numbers = newest.is_some_and(|entry| head.pruned.contains(entry.id));
        if head.newest < self.number || reuses_numbers {
            return Ok(true);
        }
        let Some(entry) = self.entry.filter(|entry| Some(*entry) != newest) else {
            return Ok(false);
        };
        if let Some(found) = find_fingerprint(session, entry.id).await? {
            return Ok(found != entry);
        }
        let record = Statement::new(
            &SELECT_RECORD_IF_VERSION_PRUNED,
            [entry.stock_id.into(), entry.version.into()],
        );
        if !session.fetch_all(record).await?.is_empty() {
            return Ok(false);
        }
        // The entry that this process saw earlier is no longer in the log. It counts as lost unless
        // it was pruned on purpose. Read the pruned ids again, because the pruning may have
        // happened after the caller read them.
        let pruned = store.stored_head(session).await?.pruned;
        Ok(!pruned.contains(entry.id))
    }
}

pub(super) async fn find_fingerprint(
    session: &mut Session,
    number: u64,
) -> Result<Option<EntryFingerprint>, StoreError> {
    let select = Statement::new(&SELECT_FINGERPRINT, [number.into()]);
    let rows = session.fetch_all(select).await?;
    rows.first().map_or(Ok(None), parse_fingerprint)
}

/// Returns `None` if the row has no entry.
pub(super) fn parse_fingerprint(row: &Row) -> Result<Option<EntryFingerprint>, StoreError> {
    let Some(id) = row.optional_unsigned("id")? else {
        return Ok(None);
    };
    Ok(Some(EntryFingerprint {
        id,
        stock_id: row.unsigned("stock_id")?,
        version: row.unsigned("version")?,
        created_at: row.unsigned("created_at")?,
    }))
}
