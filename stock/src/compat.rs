//! A second way to read and write in a transaction, kept only because it is part of the released
//! API.
//!
//! The engine writes with [`Transaction::try_lock_rows_and_read`], [`UnitOfWork::apply_or_replay`],
//! [`UnitOfWork::into_changeset`] and [`Transaction::save`]. These are private, so their types can
//! grow. The public methods here let another program build its own repository, and such programs
//! must keep compiling. Each method converts from or to the released types, and calls the engine's
//! method. Those types have no fields for notes, customers or the totals of holds, so that data is
//! left out.
//!
//! NOTE: new code must not call these methods. The only caller in this crate is the resident
//! repository, when it moves the journal of the first release into the database. That journal has
//! none of the newer data.

#![allow(
    clippy::missing_errors_doc,
    reason = "`StoreError` says what each error means"
)]

use crate::domain::hold::Hold;
use crate::domain::hold_row::HoldRow;
use crate::domain::log::LogEntry;
use crate::domain::request::{Change, OrderId, Request};
use crate::domain::unit_of_work::{Answer, Changeset, Rejection, UnitOfWork, Writes};
use crate::store::{StoreError, Transaction};

/// Identifies a hold by the database id of its record and by its order.
type HoldKey = (u64, OrderId);

impl UnitOfWork {
    /// Adds a hold as it was read.
    pub fn put_hold(&mut self, hold: Hold) {
        self.put_hold_row(hold.into());
    }

    /// Sets the log entries of all requests that were applied earlier. The entries of one request
    /// are together, in the order of their position. Must be called before any request is applied.
    pub fn put_known(&mut self, entries: Vec<LogEntry>) {
        self.put_logged_entries(entries);
    }

    /// The holds that these requests need, sorted and without duplicates. A request for a whole
    /// order needs all holds of the order instead.
    #[must_use]
    pub fn needed_holds<'a>(
        &self,
        requests: impl IntoIterator<Item = &'a Request>,
    ) -> Vec<HoldKey> {
        let changes = requests
            .into_iter()
            .filter(|request| request.order.is_none())
            .flat_map(|request| &request.changes);
        let key_of_hold =
            |change: &Change| Some((self.record_id(change.key)?, change.hold_of()?.clone()));
        let mut needed: Vec<_> = changes.filter_map(key_of_hold).collect();
        needed.sort_unstable();
        needed.dedup();
        needed
    }

    /// Applies a request completely or not at all. If it was applied before, it changes nothing and
    /// gets its first response.
    ///
    /// # Errors
    ///
    /// Returns a [`Rejection`] if the request cannot be applied. Nothing has changed in that case.
    pub fn apply(&mut self, request: &Request) -> Result<Answer, Rejection> {
        let decided = self.apply_or_replay(request);
        decided.map_err(|rejected| rejected.rejection)
    }

    /// Returns everything that must be written, sorted by record.
    #[must_use]
    pub fn into_writes(self) -> Writes {
        let changeset = self.into_changeset();
        let entries = changeset.entries.into_iter();
        Writes {
            rows: changeset.rows,
            entries: entries.collect(),
            holds: changeset.holds.into_iter().map(|row| row.hold).collect(),
        }
    }
}

impl Transaction {
    /// Like [`lock_rows`](Self::lock_rows), but does not wait: rows that other transactions have
    /// locked are left out.
    #[cfg(feature = "internals")]
    pub async fn lock_free_rows(
        &mut self,
        keys: &[crate::domain::operation::StockKey],
    ) -> Result<Vec<crate::domain::record::StockRow>, StoreError> {
        self.lock_rows_with_wait(keys, crate::store::RowLockWait::None)
            .await
    }

    /// Adds entries to the log. Fails with [`StoreError::DuplicateRequest`] if another transaction
    /// has applied one of the requests.
    #[cfg(feature = "internals")]
    pub async fn append(&mut self, entries: &[LogEntry]) -> Result<(), StoreError> {
        let changeset = Changeset {
            entries: entries.to_vec(),
            ..Changeset::default()
        };
        self.save(&changeset).await
    }

    /// Does the work of [`write`](Self::write), [`append`](Self::append) and
    /// [`write_holds`](Self::write_holds), if possible in fewer round trips.
    pub async fn put(&mut self, writes: &Writes) -> Result<(), StoreError> {
        let changeset = Changeset {
            rows: writes.rows.clone(),
            entries: writes.entries.clone(),
            holds: writes.holds.iter().cloned().map(HoldRow::from).collect(),
            customer_rows: Vec::new(),
        };
        self.save(&changeset).await
    }
}
