//! The change log: one entry for every change.

pub(crate) mod audit;

pub(crate) use self::audit::{Audit, LogSummary};
use std::time::SystemTime;

use crate::domain::hold::ExpiredLine;
use crate::domain::levels::StockLevels;
use crate::domain::note::Note;
use crate::domain::operation::{Id, Operation, Quantity, StockKey};
use crate::domain::record::StockRecord;
use crate::domain::request::{Change, ExpiresIn, Intent, OrderId, RequestId};

/// One change of one record. The entry is written in the transaction that makes the change, and is
/// never altered.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct LogEntry {
    /// The number of the record that changed.
    pub stock_id: u64,
    /// The key of the record, so that the log can be read without the record.
    pub key: StockKey,
    /// The request that made the change.
    pub request_id: RequestId,
    /// The index of the change in its request, from 0. A cart leaves out the positions of its
    /// unchanged lines, but never the first.
    pub position: u32,
    /// The order, if the request named one.
    pub order_id: Option<OrderId>,
    /// After how long the order's hold expires, if the request asked for it.
    pub expires_in: Option<ExpiresIn>,
    /// The operation.
    pub action: Operation,
    /// The number of units.
    pub quantity: Quantity,
    /// The levels before the change.
    pub before: StockLevels,
    /// The levels after the change.
    pub after: StockLevels,
    /// The fencing token of the lease, if the change was made under one.
    pub fence: Option<u64>,
    /// The version of the record after the change. A record has one entry for each version.
    pub version: u64,
    /// The reason and the reference.
    pub note: Note,
    /// The units that the order had lost at that time. Set only in the first entry that a lock of
    /// a whole order writes.
    pub(crate) lost_lines: Vec<ExpiredLine>,
}

impl LogEntry {
    /// Whether this entry belongs to this change.
    #[must_use]
    pub fn is_of(&self, change: &Change) -> bool {
        let quantity = match change.intent {
            Intent::Remove => self.before.stock().checked_sub(self.after.stock()),
            _ => Some(self.quantity.get()),
        };
        change.candidate_keys().any(|key| key == self.key)
            && self.action == change.operation
            && quantity == Some(change.quantity.get())
            && self.order_id == change.order_id
            && self.expires_in == change.expires_in
    }

    /// Whether this entry was written for an identical change, in a request with this fingerprint.
    pub(crate) fn matches(&self, change: &Change, fingerprint: Option<&str>) -> bool {
        self.is_of(change) && self.note == change.note_with_fingerprint(fingerprint)
    }

    /// The same entry without its note and its lost lines.
    pub(crate) fn without_notes(self) -> Self {
        Self {
            note: Note::default(),
            lost_lines: Vec::new(),
            ..self
        }
    }

    /// The record after the change.
    pub(crate) fn record_after(&self, product_id: Id) -> StockRecord {
        StockRecord {
            id: self.stock_id,
            product_id,
            key: self.key,
            levels: self.after,
            version: self.version,
        }
    }
}

/// An entry from the log.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct LoggedEntry {
    /// The number in the database.
    pub id: u64,
    /// When it was written, by the database's clock.
    pub created_at: SystemTime,
    /// The content.
    pub entry: LogEntry,
}
