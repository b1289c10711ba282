//! Applies requests in memory, one after another, each all or nothing. Every repository does this
//! between reading rows and writing them.
//!
//! The caller has locked the rows, or writes them only if they are still as they were read. This
//! module uses neither databases nor locks.

use std::collections::HashMap;
use std::ops::Range;

use super::draft::{Draft, Edits};
use super::short_lines::lock_each_line;
use super::state::{State, TrackedHold, TrackedRow};
use super::{invariants, replay};
use crate::domain::customer::CustomerRow;
use crate::domain::hold::RejectionReason;
use crate::domain::hold_row::HoldRow;
use crate::domain::log::LogEntry;
use crate::domain::operation::StockKey;
use crate::domain::record::{RowWrite, StockRecord, StockRow};
use crate::domain::request::{Change, OrderKind, Request, RequestId, WholeOrder};

use super::{Answer, Rejection, RejectionWithLine};

/// The rows that a transaction has read, and the changes made to them so far. A row that is missing
/// here is treated as missing from the database.
#[derive(Debug, Clone, Default)]
pub struct UnitOfWork {
    state: State,
    /// The entries that were read from the log, followed by the new ones.
    entries: Vec<LogEntry>,
    first_new_entry: usize,
    /// The range in `entries` that belongs to each applied request.
    entries_by_request: HashMap<RequestId, Range<usize>>,
}

impl UnitOfWork {
    /// Adds a row as it was read. Its changes are made under the lease with the token `fence`, or
    /// without a lease.
    pub fn put_row(&mut self, row: StockRow, fence: Option<u64>) {
        self.state.rows.insert(
            row.record.key,
            TrackedRow {
                original: row,
                current: row,
                fence,
            },
        );
    }

    /// Adds a hold as it was read.
    pub fn put_hold_row(&mut self, row: HoldRow) {
        self.state.put_hold(TrackedHold {
            original: row.hold.held,
            row,
            has_changed: false,
        });
    }

    pub(crate) fn put_customer_row(&mut self, row: CustomerRow) {
        self.state.put_customer_row(row);
    }

    /// Sets the log entries of all requests that were applied earlier. The entries of one
    /// request are together, in the order of their position. Must be called before any request is
    /// decided.
    pub fn put_logged_entries(&mut self, entries: Vec<LogEntry>) {
        for (index, entry) in entries.iter().enumerate() {
            self.entries_by_request
                .entry(entry.request_id.clone())
                .or_insert(index..index)
                .end = index + 1;
        }
        self.first_new_entry = entries.len();
        self.entries = entries;
    }

    /// Applies a request completely or not at all. If it was applied before, it changes nothing and
    /// gets its first response.
    ///
    /// # Errors
    ///
    /// Returns the rejection if the request cannot be applied. Nothing has changed in that case.
    pub fn apply_or_replay(&mut self, request: &Request) -> Result<Answer, RejectionWithLine> {
        let request_id = request.request_id.clone();
        let known = self.entries_by_request.get(&request_id).cloned();
        let replayed = known.is_some();
        let (entries, records) = match known {
            Some(entries) => {
                let logged = &self.entries[entries.clone()];
                let records = replay::rebuild_records(&self.state, request, logged)?;
                (entries, records)
            }
            None => {
                let applied = self.draft_edits(request)?.merge_into(&mut self.state);
                let records = applied.iter().map(|applied| applied.record).collect();
                let first = self.entries.len();
                self.entries
                    .extend(applied.into_iter().filter_map(|applied| applied.entry));
                let entries = first..self.entries.len();
                self.entries_by_request
                    .insert(request_id.clone(), entries.clone());
                (entries, records)
            }
        };
        let first = self.entries[entries].first();
        let expired = first.map(|entry| entry.lost_lines.clone());
        Ok(Answer {
            request_id,
            records,
            replayed,
            expired: expired.unwrap_or_default(),
        })
    }

    /// Works out what a new request would change, without modifying the state.
    fn draft_edits(&self, request: &Request) -> Result<Edits, RejectionWithLine> {
        for (line, change) in request.changes.iter().enumerate() {
            self.check_expected_version_and_stock(change)
                .map_err(|rejection| rejection.at_line(line))?;
        }
        let mut draft = Draft::new(&self.state, request);
        match &request.order {
            Some(order) => apply_to_order(&mut draft, order)?,
            None => apply_all(&mut draft, &request.changes)?,
        }
        Ok(draft.edits)
    }

    /// Returns the current state of these records, skipping any that are missing or resident.
    pub(crate) fn current_records(&self, keys: &[StockKey]) -> Vec<StockRecord> {
        let rows = keys.iter().filter_map(|key| self.state.rows.get(key));
        rows.filter(|tracked| tracked.current.resident_epoch.is_none())
            .map(|tracked| tracked.current.record)
            .collect()
    }

    /// Returns everything that must be written, sorted by record.
    pub fn into_changeset(mut self) -> Changeset {
        let mut entries = self.entries.split_off(self.first_new_entry);
        entries.sort_unstable_by_key(|entry| (entry.key, entry.version));
        if cfg!(debug_assertions) {
            invariants::assert_all(&self.state, &entries);
        }
        let changed = self
            .state
            .rows
            .into_values()
            .filter(|tracked| tracked.current != tracked.original);
        let rows = changed
            .map(|tracked| RowWrite::new(&tracked.original, tracked.current))
            .collect();
        let mut holds: Vec<_> = self
            .state
            .holds
            .into_values()
            .filter_map(|tracked| tracked.has_changed.then_some(tracked.row))
            .collect();
        holds.sort_unstable_by(|a, b| {
            (a.hold.key, &a.hold.order_id).cmp(&(b.hold.key, &b.hold.order_id))
        });
        Changeset {
            rows,
            entries,
            holds,
            customer_rows: self.state.new_customer_rows,
        }
    }

    /// Checks that the record has the version and the stock that the caller expects.
    fn check_expected_version_and_stock(&self, change: &Change) -> Result<(), Rejection> {
        let key = change.key;
        // Skip the check if the record is missing. Applying the change reports that error later.
        let Some(TrackedRow {
            current: StockRow { record, .. },
            ..
        }) = self.state.rows.get(&key)
        else {
            return Ok(());
        };
        let stock = record.levels.stock();
        let reason = match (change.version, change.expected_stock) {
            (Some(expected), _) if expected != record.version => RejectionReason::VersionConflict {
                version: record.version,
                expected,
            },
            (_, Some(expected)) if expected != stock => {
                RejectionReason::StockConflict { stock, expected }
            }
            _ => return Ok(()),
        };
        Err(Rejection::not_allowed(key, reason))
    }
}

fn apply_all(draft: &mut Draft<'_>, changes: &[Change]) -> Result<(), RejectionWithLine> {
    for (line, change) in changes.iter().enumerate() {
        draft
            .apply(line, change)
            .map_err(|rejection| rejection.at_line(line))?;
    }
    Ok(())
}

/// Applies a request for a whole order, and checks the limits of the order's customer.
fn apply_to_order(draft: &mut Draft<'_>, order: &WholeOrder) -> Result<(), RejectionWithLine> {
    let request = draft.request;
    let customer = draft.resolve_customer(order)?;
    match &order.kind {
        OrderKind::Lock { .. } => {
            lock_each_line(&request.changes, |index, line| {
                draft.apply(index, line).map(drop)
            })?;
            let lost_lines = draft.lost_lines(order);
            let first = draft.edits.applied.first_mut();
            if let Some(entry) = first.and_then(|first| first.entry.as_mut()) {
                entry.lost_lines = lost_lines;
            }
            draft.finish_order_lock(order)?;
        }
        OrderKind::Replace { .. } => draft.replace_cart(order)?,
        OrderKind::Move { lines, .. } if lines.is_empty() => {
            move_or_extend_all_holds(draft, order)?;
        }
        OrderKind::Move { .. } | OrderKind::Return { .. } => draft.move_lines(order)?,
        OrderKind::Extend { .. } => move_or_extend_all_holds(draft, order)?,
        OrderKind::Cancel => draft.cancel(order)?,
    }
    match customer {
        Some(customer) => draft.check_and_record_purchase_limits(&order.order_id, &customer),
        None => Ok(()),
    }
}

/// Moves or extends all units that the order holds now.
fn move_or_extend_all_holds(
    draft: &mut Draft<'_>,
    order: &WholeOrder,
) -> Result<(), RejectionWithLine> {
    let changes = order.changes_derived_from_holds(&draft.holds_of(&order.order_id))?;
    let needed = changes.iter().map(|change| change.key);
    order.require_rows_locked(&draft.request.keys(), needed)?;
    apply_all(draft, &changes)
}

/// Everything that one transaction must write.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Changeset {
    /// Rows that changed.
    pub rows: Vec<RowWrite>,
    /// One entry for each change of a row, sorted by record and version.
    pub entries: Vec<LogEntry>,
    /// Changed and new holds.
    pub holds: Vec<HoldRow>,
    /// New rows that link orders to customers and record limit checks.
    pub(crate) customer_rows: Vec<CustomerRow>,
}
