//! The ledger of pruned log entries on MySQL and MariaDB, kept in a row of `stock_feed`.
//!
//! A number below the oldest entry was either pruned or never used, and only the former means that
//! a consumer has missed something. Pruning records what it deletes, but a log may also have been
//! pruned before the ledger existed, or by hand.
//! So numbers that leave the log unrecorded count as pruned, unless the records' versions show that
//! no entry is missing.

use super::{LogNumbers, MAX_GAPS_IN_HEAD, parse_number_set};
use crate::domain::operation::MAX_INTEGER;
use crate::store::StoreError;
use crate::store::db::session::Session;
use crate::store::db::statement::{Sql, Statement};

/// If the log spans more numbers than this, its entries are not counted, and unrecorded numbers are
/// assumed to be pruned.
const MAX_LOG_SPAN_FOR_COUNTING_ENTRIES: u64 = 100_000;

/// This is a single statement, so that the ledger and the log's oldest and newest ids come from the
/// same snapshot.
const SELECT_LEDGER: Sql = Sql::portable(
    "SELECT COALESCE(numbers, '0') AS pruned, COALESCE(checked, '0') AS checked,
        COALESCE(removed, 0) AS removed, COALESCE(revision, 0) AS revision, oldest, newest
    FROM (SELECT MIN(id) AS oldest, MAX(id) AS newest FROM product_stock_logs) AS ends
    LEFT JOIN stock_feed ON name = 'pruned'",
);

/// Counts the deleted entries that are missing from the ledger, given that one entry was written
/// for each version of a record, starting at 0.
const COUNT_UNRECORDED_DELETIONS: Sql = Sql::portable(
    "SELECT CAST((SELECT COALESCE(SUM(version + 1), 0) FROM product_stocks)
        - (SELECT COUNT(*) FROM product_stock_logs)
        - COALESCE((SELECT removed FROM stock_feed WHERE name = 'pruned'), 0) AS SIGNED) AS entries",
);

/// Creates the row if it is missing, and locks it.
const CREATE_OR_LOCK_LEDGER: Sql = Sql::portable(
    "INSERT INTO stock_feed (name) VALUES ('pruned') ON DUPLICATE KEY UPDATE name = name",
);

const UPDATE_LEDGER: Sql = Sql::portable(
    "UPDATE stock_feed SET numbers = ?, checked = ?, removed = ?, revision = revision + 1
    WHERE name = 'pruned' AND revision = ?",
);

/// The `pruned` row of `stock_feed`, together with the log's oldest and newest ids.
pub(in crate::store) struct PruningLedger {
    pruned: LogNumbers,
    /// The numbers below the oldest entry that are accounted for, as pruned or as never used.
    checked: LogNumbers,
    /// How many deleted entries are accounted for.
    removed: u64,
    revision: u64,
    oldest: Option<u64>,
    newest: Option<u64>,
}

/// Returns the numbers of the head whose entries were pruned, or may have been. The head must have
/// been read before this call.
pub(super) async fn read_pruned_numbers(
    session: &mut Session,
    head: &LogNumbers,
) -> Result<LogNumbers, StoreError> {
    let mut ledger = PruningLedger::read(session).await?;
    if ledger.reconcile_unrecorded_deletions(session, head).await? {
        let stored = async {
            session
                .execute(Statement::new(&CREATE_OR_LOCK_LEDGER, []))
                .await?;
            ledger.write_if_unchanged(session).await
        };
        // `reconcile_unrecorded_deletions` has updated the list of pruned log ids, so try to save
        // it. Ignore a read-only server or a conflict, because the next call can compute
        // the same update again.
        match stored.await {
            Ok(()) | Err(StoreError::ReadOnly(_) | StoreError::Conflict(_)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(ledger.pruned)
}

impl PruningLedger {
    /// Locks the ledger for a transaction that prunes entries of this head.
    pub(in crate::store) async fn lock(
        session: &mut Session,
        head: &LogNumbers,
    ) -> Result<Self, StoreError> {
        session
            .execute(Statement::new(&CREATE_OR_LOCK_LEDGER, []))
            .await?;
        let mut ledger = Self::read(session).await?;
        ledger.reconcile_unrecorded_deletions(session, head).await?;
        Ok(ledger)
    }

    /// Notes that the transaction has pruned the entries with these numbers. `deleted` of them were
    /// still there.
    pub(in crate::store) async fn note_pruned(
        mut self,
        session: &mut Session,
        head: &LogNumbers,
        numbers: &[u64],
        deleted: u64,
    ) -> Result<(), StoreError> {
        self.pruned = self.pruned.union(&LogNumbers::from_sorted_numbers(numbers));
        // The pruned log ids are stored as ranges, and each id that was never used leaves a gap
        // between two ranges. Keep only the newest `MAX_GAPS_IN_HEAD` gaps, and count the older
        // ones as pruned, so that the stored list stays short.
        if let Some(gap) = self
            .pruned
            .gaps()
            .ranges()
            .iter()
            .nth_back(MAX_GAPS_IN_HEAD)
        {
            self.pruned = self.pruned.union(&head.up_to(gap.end - 1));
        }
        self.removed += deleted;
        // Someone may delete entries at the same time without recording them. So mark the ids below
        // the remaining log as accounted for (`checked`) only if this transaction has deleted all
        // of `numbers` itself, starting at the oldest entry. If the other deletion starts at that
        // entry too and came first, this condition is false. If it comes second, it waits for this
        // transaction's row lock.
        let is_undisturbed =
            numbers.first() == self.oldest.as_ref() && deleted == numbers.len() as u64;
        if is_undisturbed {
            let rest = Self::read(session).await?;
            self.checked = self.checked.union(&rest.numbers_below_oldest_entry(head));
            if rest.oldest.is_none() && head.gaps().is_empty() {
                // The log is now empty. Add the entries that were deleted without being counted in
                // `removed`. Their ids are in `pruned` by now.
                let unaccounted = count_unrecorded_deletions(session).await?;
                self.removed = rest.removed.saturating_add_signed(unaccounted);
            }
        }
        self.write_if_unchanged(session).await
    }

    /// The largest number that counts as pruned.
    pub(super) fn newest_pruned(&self) -> u64 {
        self.pruned.newest()
    }

    /// Restarts the ledger at a skipped number. No earlier cursor contains that number, so smaller
    /// numbers no longer need to be tracked.
    pub(super) async fn restart_at(
        mut self,
        session: &mut Session,
        skipped: u64,
    ) -> Result<(), StoreError> {
        self.pruned = LogNumbers::from_sorted_numbers(&[skipped]);
        self.checked = LogNumbers::all_up_to(skipped);
        self.write_if_unchanged(session).await
    }

    async fn read(session: &mut Session) -> Result<Self, StoreError> {
        let row = session
            .fetch_one(Statement::new(&SELECT_LEDGER, []))
            .await?;
        Ok(Self {
            pruned: parse_number_set(&row, "pruned")?,
            checked: parse_number_set(&row, "checked")?,
            removed: row.unsigned("removed")?,
            revision: row.unsigned("revision")?,
            oldest: row.optional_unsigned("oldest")?,
            newest: row.optional_unsigned("newest")?,
        })
    }

    /// Accounts for the numbers that have left the log without being recorded. Returns whether
    /// there were any.
    async fn reconcile_unrecorded_deletions(
        &mut self,
        session: &mut Session,
        head: &LogNumbers,
    ) -> Result<bool, StoreError> {
        let below = self.numbers_below_oldest_entry(head);
        let new = below.without(&self.checked);
        if new.is_empty() {
            return Ok(false);
        }
        let span = self.newest.unwrap_or(0) - self.oldest.unwrap_or(0);
        if span > MAX_LOG_SPAN_FOR_COUNTING_ENTRIES
            || count_unrecorded_deletions(session).await? > 0
        {
            self.pruned = self.pruned.union(&below);
        }
        self.checked = self.checked.union(&below);
        Ok(true)
    }

    fn numbers_below_oldest_entry(&self, head: &LogNumbers) -> LogNumbers {
        let last = self.oldest.map(|oldest| oldest.saturating_sub(1));
        head.up_to(last.unwrap_or(MAX_INTEGER))
    }

    /// Writes the row, unless another session has written it since it was read.
    async fn write_if_unchanged(&self, session: &mut Session) -> Result<(), StoreError> {
        let (pruned, checked) = (self.pruned.to_string(), self.checked.to_string());
        let statement = Statement::new(
            &UPDATE_LEDGER,
            [pruned.as_str().into(), checked.as_str().into()],
        )
        .bind(self.removed)
        .bind(self.revision);
        session.execute(statement).await.map(drop)
    }
}

async fn count_unrecorded_deletions(session: &mut Session) -> Result<i64, StoreError> {
    let row = session
        .fetch_one(Statement::new(&COUNT_UNRECORDED_DELETIONS, []))
        .await?;
    Ok(row.optional_signed("entries")?.unwrap_or_default())
}
