//! The part of a request that concerns a whole order.
//!
//! While the rows are locked, each such request is translated into the seven basic operations, and
//! those are what the log records.

use std::collections::HashMap;

use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::change::{Change, Intent};
use super::ids::{Customer, ExpiresIn, OrderId};
use crate::domain::note::{Note, Reason, Reference};
use crate::domain::operation::{Id, Operation, Quantity, StockKey};

/// How many bytes of a digest the log keeps.
const FINGERPRINT_BYTES: usize = 16;

/// The order that a request acts on, and what to do with it. The order's holds are read once the
/// rows are locked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct WholeOrder {
    pub(crate) order_id: OrderId,
    pub(crate) kind: OrderKind,
    /// The reason and the reference of the log entries. Empty for a lock or a replacement, whose
    /// changes have their own.
    pub(crate) note: Note,
    /// The records of the order's holds. Their rows are locked in addition to those that the
    /// request's changes name.
    pub(crate) keys: Vec<StockKey>,
}

/// What a request does with its order.
#[derive(Debug, Clone, PartialEq, Eq)]
#[allow(
    missing_docs,
    reason = "only `internals` exports it, and the names say it"
)]
pub enum OrderKind {
    /// Locks the request's changes, in addition to what the order holds.
    Lock { customer: Option<Customer> },
    /// Replaces everything that the order has locked with the request's changes.
    Replace { customer: Option<Customer> },
    /// Moves the units that `lines` names. Without lines, moves all units that the order holds.
    Move {
        movement: Movement,
        lines: Vec<Portion>,
    },
    /// Sets when the locked units expire.
    Extend { expires_in: ExpiresIn },
    /// Makes shipped units available again.
    Return { lines: Vec<Portion> },
    /// Unlocks the locked units, releases the paid units, and gives up the expired units.
    Cancel,
}

/// The operations that move units which an order holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(
    missing_docs,
    reason = "only `internals` exports it, and the names say it"
)]
pub enum Movement {
    Reserve,
    Unlock,
    Release,
    Deduct,
}

/// Units of a variant that a move or a return takes from the holds of an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Portion {
    pub(crate) variant_id: Id,
    /// Empty for all warehouses.
    pub(crate) warehouse_ids: Vec<Id>,
    pub(crate) quantity: Quantity,
    /// How many units must stay available if a payment locks lost units again.
    pub(crate) keep: Option<Quantity>,
}

impl Portion {
    /// The units that this line of a lock names, in the same warehouses.
    #[must_use]
    pub fn of(lock: &Change) -> Self {
        Self {
            variant_id: lock.key.variant_id,
            warehouse_ids: lock.candidate_keys().map(|key| key.warehouse_id).collect(),
            quantity: lock.quantity,
            keep: lock.keep,
        }
    }

    /// The same units, from all warehouses.
    #[must_use]
    pub fn in_any_warehouse(mut self) -> Self {
        self.warehouse_ids.clear();
        self
    }

    /// The records that the line names.
    pub(crate) fn keys(&self) -> impl Iterator<Item = StockKey> {
        self.warehouse_ids.iter().map(|&warehouse_id| StockKey {
            variant_id: self.variant_id,
            warehouse_id,
        })
    }

    /// The record to report in the error if the order has no hold for this line.
    pub(crate) fn first_key(&self) -> StockKey {
        StockKey {
            variant_id: self.variant_id,
            warehouse_id: self.warehouse_ids.first().copied().unwrap_or_default(),
        }
    }
}

impl OrderKind {
    /// A move of all units that the order holds.
    #[must_use]
    pub const fn move_all(movement: Movement) -> Self {
        Self::Move {
            movement,
            lines: Vec::new(),
        }
    }

    /// The operation of the request's log entries. A replacement can also log an `unlock`, a
    /// cancellation a `release`, and a late payment a `lock`.
    pub(crate) fn operation(&self) -> Operation {
        match self {
            Self::Lock { .. } | Self::Replace { .. } | Self::Extend { .. } => Operation::Lock,
            Self::Move { movement, .. } => match movement {
                Movement::Reserve => Operation::Reserve,
                Movement::Unlock => Operation::Unlock,
                Movement::Release => Operation::Release,
                Movement::Deduct => Operation::Deduct,
            },
            Self::Return { .. } => Operation::Add,
            Self::Cancel => Operation::Unlock,
        }
    }

    /// The lines of a move or a return. Empty for the other kinds.
    pub(crate) fn lines(&self) -> &[Portion] {
        match self {
            Self::Move { lines, .. } | Self::Return { lines } => lines,
            _ => &[],
        }
    }

    /// The customer that a lock or a replacement names.
    pub(crate) fn customer(&self) -> Option<&Customer> {
        match self {
            Self::Lock { customer } | Self::Replace { customer } => customer.as_ref(),
            _ => None,
        }
    }

    /// The new expiry, if this is an extension.
    pub(crate) fn expires_in(&self) -> Option<ExpiresIn> {
        match self {
            Self::Extend { expires_in } => Some(*expires_in),
            _ => None,
        }
    }

    /// Whether the request brings its own changes. The other kinds derive their changes from the
    /// order's holds.
    pub(crate) fn has_own_changes(&self) -> bool {
        matches!(self, Self::Lock { .. } | Self::Replace { .. })
    }

    pub(crate) fn is_payment(&self) -> bool {
        self.operation() == Operation::Reserve
    }
}

impl WholeOrder {
    /// Builds the change that a move, an extension or a cancellation makes to one hold.
    pub(crate) fn change_for_hold(&self, key: StockKey, quantity: Quantity) -> Change {
        self.add_order_details(Change {
            expires_in: self.kind.expires_in(),
            intent: Intent::WholeOrder,
            ..Change::new(key, self.kind.operation(), quantity)
        })
    }

    /// Adds the order, the reason and the reference to a change.
    pub(crate) fn add_order_details(&self, change: Change) -> Change {
        Change {
            order_id: Some(self.order_id.clone()),
            reason: self.note.reason.clone(),
            reference: self.note.reference.clone(),
            ..change
        }
    }

    /// Returns the fingerprint that a move or a return would have if its lines followed the
    /// sequence of these variants. `None` for a request without such lines.
    pub(crate) fn fingerprint_with_lines_sorted_like(
        &self,
        variant_ids: impl Iterator<Item = Id>,
    ) -> Option<String> {
        let mut sorted = self.clone();
        let (OrderKind::Move { lines, .. } | OrderKind::Return { lines }) = &mut sorted.kind else {
            return None;
        };
        let mut places = HashMap::new();
        for (place, variant_id) in variant_ids.enumerate() {
            places.entry(variant_id).or_insert(place);
        }
        lines.sort_by_key(|line| places.get(&line.variant_id).copied());
        sorted.fingerprint(&[])
    }

    /// NOTE: the digested text must never change, because retries are compared with stored
    /// fingerprints.
    pub(super) fn fingerprint(&self, changes: &[Change]) -> Option<String> {
        let order_id = self.order_id.as_str();
        let reason = self.note.reason.as_ref().map(Reason::as_str);
        let reference = self.note.reference.as_ref().map(Reference::as_str);
        let asked = match &self.kind {
            OrderKind::Lock { customer } => {
                let limits = changes.iter().map(|change| change.limit.map(Quantity::get));
                json!([customer.as_ref()?.as_str(), Vec::from_iter(limits)])
            }
            OrderKind::Replace { customer } => {
                let first = changes.first()?;
                json!([
                    order_id,
                    "replace",
                    first.reason.as_ref().map(Reason::as_str),
                    first.reference.as_ref().map(Reference::as_str),
                    first.expires_in.map(ExpiresIn::get),
                    customer.as_ref().map(Customer::as_str),
                    Vec::from_iter(changes.iter().map(change_digest_input)),
                ])
            }
            OrderKind::Move { lines, .. } if lines.is_empty() => return None,
            OrderKind::Move { lines, .. } | OrderKind::Return { lines } => {
                let operation = self.kind.operation().name();
                let lines = Vec::from_iter(lines.iter().map(portion_digest_input));
                json!([order_id, operation, reason, reference, lines])
            }
            OrderKind::Extend { .. } => return None,
            OrderKind::Cancel => json!([order_id, "cancel", reason, reference]),
        };
        let digest = Sha256::digest(asked.to_string());
        Some(hex::encode(&digest[..FINGERPRINT_BYTES]))
    }
}

/// Returns the fields of a cart's line that go into the fingerprint.
fn change_digest_input(line: &Change) -> Value {
    json!([
        line.key.variant_id.get(),
        Vec::from_iter(line.candidate_keys().map(|key| key.warehouse_id.get())),
        line.quantity.get(),
        line.units_to_keep_available(),
        line.limit.map(Quantity::get),
    ])
}

/// Returns the fields that a line of a move or a return contributes to the fingerprint.
fn portion_digest_input(line: &Portion) -> Value {
    json!([
        line.variant_id.get(),
        Vec::from_iter(line.warehouse_ids.iter().map(|id| id.get())),
        line.quantity.get(),
        line.keep.map_or(0, Quantity::get),
    ])
}
