//! Requests for whole orders, for tests that call a repository without an `Inventory`.

use stock::internals::domain::{
    Customer, Movement, OrderKind, Portion, lock_in_first_of, order_request,
};
use stock::{Change, Note, OrderId, Request, StockKey};

use crate::support::records::{lock, quantity, seconds};

/// What a request does, with whichever order.
#[derive(Debug, Clone)]
pub(crate) struct Step {
    kind: OrderKind,
    locks: Vec<Change>,
}

impl Step {
    pub(crate) const RESERVE: Self = Self::new(OrderKind::move_all(Movement::Reserve));
    pub(crate) const UNLOCK: Self = Self::new(OrderKind::move_all(Movement::Unlock));
    pub(crate) const DEDUCT: Self = Self::new(OrderKind::move_all(Movement::Deduct));

    const fn new(kind: OrderKind) -> Self {
        let locks = Vec::new();
        Self { kind, locks }
    }

    pub(crate) fn lock(lines: &[Change]) -> Self {
        Self {
            kind: OrderKind::Lock { customer: None },
            locks: lines.into(),
        }
    }

    pub(crate) fn extend(time: u64) -> Self {
        let expires_in = seconds(time);
        Self::new(OrderKind::Extend { expires_in })
    }

    /// Makes a lock expire after this many seconds.
    pub(crate) fn expires_in(mut self, time: u64) -> Self {
        for lock in &mut self.locks {
            lock.expires_in = Some(seconds(time));
        }
        self
    }

    /// Makes a lock replace what its order has locked.
    pub(crate) fn replace(mut self) -> Self {
        self.kind = OrderKind::Replace { customer: None };
        self
    }

    /// Gives a lock its customer.
    pub(crate) fn customer(mut self, customer: &str) -> Self {
        let customer = Some(Customer::new(customer).expect("valid"));
        self.kind = OrderKind::Lock { customer };
        self
    }

    /// Limits a move or a return to these units.
    pub(crate) fn lines(mut self, portions: impl IntoIterator<Item = Portion>) -> Self {
        let (OrderKind::Move { lines, .. } | OrderKind::Return { lines }) = &mut self.kind else {
            panic!("{self:?} has no lines");
        };
        lines.extend(portions);
        self
    }

    /// The request for this order, with a new id.
    pub(crate) fn of(self, order_id: &OrderId) -> Request {
        self.with_note(order_id, Note::default())
    }

    pub(crate) fn with_note(self, order_id: &OrderId, note: Note) -> Request {
        order_request(order_id.clone(), self.kind, self.locks, note)
    }
}

/// The lock of these units of these records, for an hour.
pub(crate) fn lock_lines(lines: &[(StockKey, u64)]) -> Step {
    let locks: Vec<_> = lines.iter().map(|&(key, units)| lock(key, units)).collect();
    Step::lock(&locks).expires_in(3_600)
}

/// A line for the warehouses of these records of one variant.
pub(crate) fn line_in(keys: &[StockKey], units: u64) -> Change {
    let warehouses: Vec<_> = keys.iter().map(|key| key.warehouse_id).collect();
    lock_in_first_of(keys[0].variant_id, &warehouses, quantity(units)).expect("few warehouses")
}
