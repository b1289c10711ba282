//! Applies requests in memory, one after another, each all or nothing. Every repository does this between reading rows
//! and writing them.
//!
//! The caller has locked the rows, or writes them only if they are still as they were read. This module uses neither
//! databases nor locks.

mod changed;
mod draft;
mod rejection;
mod whole_order;

use std::borrow::Cow;
use std::collections::HashMap;
use std::ops::Range;

use self::draft::{Draft, HoldSlot, RowSlot, State};
use crate::domain::hold::{Hold, Refusal};
use crate::domain::log::{LogEntry, Notes};
use crate::domain::record::{RowWrite, StockRecord, StockRow};
use crate::domain::request::{Change, OrderId, Request, RequestId};

pub use self::changed::Changed;
pub use self::rejection::Rejection;

/// The key of a hold: the number of the record, and the order.
type Place = (u64, OrderId);

/// The rows that were read, and their changes. A row that is not here does not exist in the database.
#[derive(Debug, Clone, Default)]
pub struct UnitOfWork {
    state: State,
    /// The entries that were in the log already, followed by those of the new changes.
    entries: Vec<LogEntry>,
    logged_before: usize,
    notes: Notes,
    /// The entries of each request that was carried out.
    known: HashMap<RequestId, Range<usize>>,
}

impl UnitOfWork {
    /// Adds a row as it was read. Its changes are made under the lease with the token `fence`, or without a lease.
    pub fn put_row(&mut self, row: StockRow, fence: Option<u64>) {
        self.state.rows.insert(
            row.record.key,
            RowSlot {
                read: row,
                now: row,
                fence,
            },
        );
    }

    /// Adds a hold as it was read.
    pub fn put_hold(&mut self, hold: Hold) {
        self.state.put_hold(HoldSlot {
            hold,
            has_changed: false,
        });
    }

    /// Sets the log entries of all requests that were carried out earlier. Those of one request are together, in the
    /// order of their position. Must be called before any request is applied.
    pub fn put_known(&mut self, entries: Vec<LogEntry>) {
        for (index, entry) in entries.iter().enumerate() {
            self.known
                .entry(entry.request_id.clone())
                .or_insert(index..index)
                .end = index + 1;
        }
        (self.logged_before, self.entries) = (entries.len(), entries);
    }

    /// Like [`put_known`](Self::put_known), with the notes of the entries.
    pub(crate) fn put_known_with_notes(&mut self, entries: Vec<LogEntry>, notes: Notes) {
        self.put_known(entries);
        self.notes = notes;
    }

    /// The holds that these requests need, sorted and without duplicates. A request for a whole order needs all holds
    /// of the order instead.
    #[must_use]
    pub fn needed_holds<'a>(&self, requests: impl IntoIterator<Item = &'a Request>) -> Vec<Place> {
        let changes = requests
            .into_iter()
            .filter(|request| request.order.is_none())
            .flat_map(|request| &request.changes);
        let place = |change: &Change| {
            Some((
                self.state.rows.get(&change.key)?.now.record.id,
                change.hold_of()?.clone(),
            ))
        };
        let mut needed: Vec<_> = changes.filter_map(place).collect();
        needed.sort_unstable();
        needed.dedup();
        needed
    }

    /// Carries out a request completely or not at all. If it was carried out before, it changes nothing and gets its
    /// first answer.
    ///
    /// # Errors
    ///
    /// [`Rejection`]. Then nothing has changed.
    pub fn apply(&mut self, request: &Request) -> Result<Answer, Rejection> {
        let request_id = request.request_id.clone();
        if let Some(entries) = self.known.get(&request_id) {
            return Ok(Answer {
                records: self.first_records(request, &self.entries[entries.clone()])?,
                request_id,
                replayed: true,
            });
        }
        let changes = self.changes_of(request)?;
        for (index, change) in changes.iter().enumerate() {
            self.check_expected(change)
                .inspect_err(|_| request.refused_line.note(index))?;
        }
        let mut draft = Draft::default();
        for (index, change) in changes.iter().enumerate() {
            draft
                .apply(&self.state, request, change)
                .inspect_err(|_| request.refused_line.note(index))?;
        }
        if let Some(order) = request.order.as_ref().filter(|order| order.step.is_none()) {
            draft.renew_order(&self.state, request, order)?;
        }
        let (entries, records) = draft.merge_into(&mut self.state);
        for (entry, change) in entries.iter().zip(changes.iter()) {
            self.notes.add(entry, change.note());
        }
        let first = self.entries.len();
        self.entries.extend(entries);
        self.known
            .insert(request_id.clone(), first..self.entries.len());
        Ok(Answer {
            request_id,
            records,
            replayed: false,
        })
    }

    /// The changes of a request: its own, or those that move what its order holds now.
    fn changes_of<'a>(&self, request: &'a Request) -> Result<Cow<'a, [Change]>, Rejection> {
        let Some((order, step)) = request.order.as_ref().zip(request.step()) else {
            return Ok(Cow::Borrowed(&request.changes));
        };
        let holds: Vec<_> = self.state.holds_of(&order.order_id).collect();
        let changes = step.changes(&order.order_id, &holds)?;
        order.require_locked(&request.keys(), changes.iter().map(|change| change.key))?;
        Ok(Cow::Owned(changes))
    }

    /// Takes the notes of the log entries, which must be written with them.
    pub(crate) fn take_notes(&mut self) -> Notes {
        std::mem::take(&mut self.notes)
    }

    /// Returns everything that must be written, sorted by record.
    #[must_use]
    pub fn into_writes(mut self) -> Writes {
        let changed = self
            .state
            .rows
            .into_values()
            .filter(|slot| slot.now != slot.read);
        let rows = changed
            .map(|slot| RowWrite::new(&slot.read, slot.now))
            .collect();
        let mut entries = self.entries.split_off(self.logged_before);
        entries.sort_unstable_by_key(|entry| (entry.key, entry.version));
        let mut holds: Vec<_> = self
            .state
            .holds
            .into_values()
            .filter_map(|slot| slot.has_changed.then_some(slot.hold))
            .collect();
        holds.sort_unstable_by(|a, b| (a.key, &a.order_id).cmp(&(b.key, &b.order_id)));
        Writes {
            rows,
            entries,
            holds,
        }
    }

    /// Compares version and stock of the record with those that the caller expects.
    fn check_expected(&self, change: &Change) -> Result<(), Rejection> {
        let key = change.key;
        // Missing records are reported later, when the change is applied.
        let Some(RowSlot {
            now: StockRow { record, .. },
            ..
        }) = self.state.rows.get(&key)
        else {
            return Ok(());
        };
        let stock = record.levels.stock();
        let reason = match (change.version, change.expected_stock) {
            (Some(expected), _) if expected != record.version => Refusal::VersionConflict {
                version: record.version,
                expected,
            },
            (_, Some(expected)) if expected != stock => Refusal::StockConflict { stock, expected },
            _ => return Ok(()),
        };
        Err(Rejection::refused(key, reason))
    }

    /// The records of the first answer, from the entries that the log has under the id of the request.
    fn first_records(
        &self,
        request: &Request,
        entries: &[LogEntry],
    ) -> Result<Vec<StockRecord>, Rejection> {
        let conflict = || Rejection::Conflict {
            request_id: request.request_id.clone(),
        };
        if !self.is_repeat(request, entries) {
            return Err(conflict());
        }
        if let Some(order) = &request.order {
            order.require_locked(&request.keys(), entries.iter().map(|entry| entry.key))?;
        }
        let record = |entry: &LogEntry| {
            let slot = self.state.rows.get(&entry.key).ok_or_else(conflict)?;
            Ok(entry.record_after(slot.now.record.product_id))
        };
        entries.iter().map(record).collect()
    }

    /// Whether the request asks for the same as the one that wrote these entries.
    fn is_repeat(&self, request: &Request, entries: &[LogEntry]) -> bool {
        let is_same = |entry: &LogEntry, change: &Change| {
            entry.is_of(change) && self.notes.of(entry) == change.note().as_ref()
        };
        if let Some((order, step)) = request.order.as_ref().zip(request.step()) {
            return entries.iter().all(|entry| {
                is_same(
                    entry,
                    &step.change(&order.order_id, entry.key, entry.quantity),
                )
            });
        }
        let mut both = entries.iter().zip(&request.changes);
        entries.len() == request.changes.len() && both.all(|(entry, change)| is_same(entry, change))
    }
}

/// Everything that one transaction must write.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Writes {
    /// Rows that changed.
    pub rows: Vec<RowWrite>,
    /// One entry for each change, sorted by record and version.
    pub entries: Vec<LogEntry>,
    /// Changed and new holds.
    pub holds: Vec<Hold>,
}

/// The answer to a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    /// Its id.
    pub request_id: RequestId,
    /// The record after each change, in the order of the changes.
    pub records: Vec<StockRecord>,
    /// Whether the request had been carried out before.
    pub replayed: bool,
}
