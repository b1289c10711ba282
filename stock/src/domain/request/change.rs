//! One operation on one record.

use std::sync::Arc;
use std::time::SystemTime;

use super::ids::{ExpiresIn, OrderId};
use super::invalid::{InvalidRequest, MAX_WAREHOUSES};
use crate::domain::note::{Note, Reason, Reference};
use crate::domain::operation::{Id, Operation, Quantity, StockKey};

/// One operation on one record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// The record.
    pub key: StockKey,
    /// The operation.
    pub operation: Operation,
    /// The number of units.
    pub quantity: Quantity,
    /// The order. A lock for an order opens a hold, or adds to one. Other operations then move
    /// only units of this hold.
    pub order_id: Option<OrderId>,
    /// When the hold expires, if it is not paid by then. Only a lock for an order may set it. It
    /// replaces the earlier time of an open hold.
    pub expires_in: Option<ExpiresIn>,
    /// The change is rejected if the record has another version.
    pub version: Option<u64>,
    /// The change is rejected if the record has another stock. Only a reset may set it.
    pub expected_stock: Option<u64>,
    /// The change is rejected if fewer units would stay available. Only a lock may set it.
    pub keep: Option<Quantity>,
    /// Why the change is made. The log keeps it.
    pub reason: Option<Reason>,
    /// The document that belongs to the change. The log keeps it.
    pub reference: Option<Reference>,
    /// Set when the change unlocks an expired hold. The change applies only if this is still the
    /// hold's expiry time.
    pub(crate) expired_at: Option<SystemTime>,
    pub(crate) intent: Intent,
    /// The maximum number of units of the product that the customer may have. Set only when
    /// locking a whole order.
    pub(crate) limit: Option<Quantity>,
}

/// How a change becomes one of the seven operations, once its rows are locked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Intent {
    /// The change is already one of the seven operations.
    Plain,
    /// The change writes off available units, and becomes a reset to the lower stock.
    Remove,
    /// A lock in the first of these warehouses that has the units.
    FirstOf(Arc<[Id]>),
    /// The change acts on one hold as part of a request for a whole order. A lock of zero units
    /// only sets the hold's expiry.
    WholeOrder,
}

impl Change {
    /// Makes a change without an order.
    #[must_use]
    pub fn new(key: StockKey, operation: Operation, quantity: Quantity) -> Self {
        Self {
            key,
            operation,
            quantity,
            order_id: None,
            expires_in: None,
            version: None,
            expected_stock: None,
            keep: None,
            reason: None,
            reference: None,
            expired_at: None,
            intent: Intent::Plain,
            limit: None,
        }
    }

    /// Makes a change that writes off `quantity` available units. It never takes units of orders.
    ///
    /// Its operation is [`Operation::Reset`], because it is logged as a reset to the lower stock.
    /// The reason is `removed`, unless another one is set.
    #[must_use]
    pub fn remove(key: StockKey, quantity: Quantity) -> Self {
        Self {
            intent: Intent::Remove,
            ..Self::new(key, Operation::Reset, quantity)
        }
    }

    /// Makes a lock in the first of these warehouses that has the units.
    pub(crate) fn lock_in_first_of(
        variant_id: Id,
        warehouse_ids: &[Id],
        quantity: Quantity,
    ) -> Result<Self, InvalidRequest> {
        let intent = match warehouse_ids.len() {
            1 => Intent::Plain,
            2..=MAX_WAREHOUSES => Intent::FirstOf(warehouse_ids.into()),
            count => return Err(InvalidRequest::Warehouses { count }),
        };
        let key = StockKey {
            variant_id,
            warehouse_id: warehouse_ids[0],
        };
        Ok(Self {
            intent,
            ..Self::new(key, Operation::Lock, quantity)
        })
    }

    /// Sets the order.
    #[must_use]
    pub fn order(mut self, order_id: OrderId) -> Self {
        self.order_id = Some(order_id);
        self
    }

    /// Sets the time until the hold expires. Without it, the hold does not expire.
    #[must_use]
    pub fn expires_in(mut self, expires_in: ExpiresIn) -> Self {
        self.expires_in = Some(expires_in);
        self
    }

    /// Sets how many units must stay available after a lock.
    #[must_use]
    pub fn keep(mut self, keep: Quantity) -> Self {
        self.keep = Some(keep);
        self
    }

    /// Sets the reason.
    #[must_use]
    pub fn reason(mut self, reason: Reason) -> Self {
        self.reason = Some(reason);
        self
    }

    /// Sets the reference.
    #[must_use]
    pub fn reference(mut self, reference: Reference) -> Self {
        self.reference = Some(reference);
        self
    }

    /// The records that the change may concern, in the order in which they are tried.
    pub(crate) fn candidate_keys(&self) -> impl Iterator<Item = StockKey> {
        let warehouses = match &self.intent {
            Intent::FirstOf(warehouses) => warehouses,
            _ => std::slice::from_ref(&self.key.warehouse_id),
        };
        warehouses.iter().map(|&warehouse_id| StockKey {
            warehouse_id,
            ..self.key
        })
    }

    /// How many units must stay available.
    pub(crate) fn units_to_keep_available(&self) -> u64 {
        self.keep.map_or(0, Quantity::get)
    }

    /// Whether the change only sets a hold's expiry.
    pub(crate) fn only_sets_expiry(&self) -> bool {
        self.intent == Intent::WholeOrder && self.operation == Operation::Lock
    }

    /// Whether the change moves no units, and exists only to record a cancellation in the log.
    pub(crate) fn is_empty_cancellation(&self) -> bool {
        self.intent == Intent::WholeOrder
            && self.operation == Operation::Unlock
            && self.quantity.get() == 0
    }

    /// Returns the extra details that the log stores alongside this change's entry, or `None` if
    /// there are none.
    pub(crate) fn note(&self) -> Option<Note> {
        let default_reason = || (self.intent == Intent::Remove).then(Reason::default_for_removal);
        let note = Note {
            reason: self.reason.clone().or_else(default_reason),
            reference: self.reference.clone(),
            asked: self.intent_for_log(),
        };
        note.non_empty()
    }

    /// Like [`note`](Self::note), but appends the request's fingerprint if there is one.
    pub(crate) fn note_with_fingerprint(&self, fingerprint: Option<&str>) -> Note {
        let mut note = self.note().unwrap_or_default();
        if let Some(fingerprint) = fingerprint {
            let asked = note.asked.map(|asked| asked + ", ").unwrap_or_default();
            note.asked = Some(asked + fingerprint);
        }
        note
    }

    /// NOTE: these texts must never change, because retries are compared with the stored ones.
    fn intent_for_log(&self) -> Option<String> {
        match (&self.intent, self.units_to_keep_available()) {
            (Intent::Plain, 0) => None,
            (Intent::Plain, keep) => Some(format!("keep {keep}")),
            (Intent::Remove, _) => Some("remove".to_owned()),
            (Intent::WholeOrder, _) => Some("whole order".to_owned()),
            (Intent::FirstOf(warehouses), keep) => {
                let warehouses: Vec<_> = warehouses.iter().map(Id::to_string).collect();
                Some(format!("keep {keep}, first of {}", warehouses.join(",")))
            }
        }
    }

    pub(crate) fn check(&self) -> Result<(), InvalidRequest> {
        let is_removal = self.intent == Intent::Remove;
        // A removal of units is stored with the operation `Reset`, which allows a quantity of zero.
        // Validate it as an `Add` instead, because a removal must move at least one unit.
        let operation = if is_removal {
            Operation::Add
        } else {
            self.operation
        };
        self.quantity.for_operation(operation)?;
        if self.expires_in.is_some() && (operation != Operation::Lock || self.order_id.is_none()) {
            return Err(InvalidRequest::NothingExpires);
        }
        if self.expected_stock.is_some() && operation != Operation::Reset {
            return Err(InvalidRequest::NothingCounted);
        }
        if self.keep.is_some() && operation != Operation::Lock {
            return Err(InvalidRequest::NothingKept);
        }
        Ok(())
    }
}
