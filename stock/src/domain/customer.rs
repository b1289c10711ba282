//! The database rows that link an order to its customer and record each purchase limit check.

use crate::domain::operation::Id;
use crate::domain::request::{Customer, OrderId};

/// A row that links an order to a customer. These rows are append-only.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CustomerRow {
    pub(crate) order_id: OrderId,
    /// The index of this row among the order's rows, starting at 0.
    pub(crate) position: u64,
    pub(crate) customer: Customer,
    /// The limit check that this row records, or `None` if the row only names the customer.
    pub(crate) check: Option<LimitCheck>,
}

impl CustomerRow {
    /// The row that a replacement adds for this revision of an order's cart.
    ///
    /// Two replacements of a new order may have no record in common, so row locks cannot serialize
    /// them. If neither sees the other's changes, both add the same revision, and the primary key
    /// rejects the slower one. The row belongs to neither a real order nor a real customer, so
    /// no limit counts it.
    pub(crate) fn for_cart_revision(order_id: &OrderId, position: u64) -> Self {
        Self {
            order_id: order_id.cart_revisions_id(),
            position,
            customer: Customer::new_unchecked("no customer".to_owned()),
            check: None,
        }
    }
}

/// A purchase limit check that a request has passed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LimitCheck {
    /// The sequence number among this customer's checks, starting at 1. Two transactions that
    /// cannot see each other's units choose the same number, so only one of them can commit.
    pub(crate) turn: u64,
    pub(crate) product_id: Id,
    pub(crate) limit: u64,
}
