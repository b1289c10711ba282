//! The customer of an order, and the checks of its limits.

use crate::domain::operation::Id;
use crate::domain::request::{Customer, OrderId};

/// Says that an order belongs to a customer. Rows are only added.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CustomerRow {
    pub(crate) order_id: OrderId,
    /// Counts the rows of the order from 0.
    pub(crate) position: u64,
    pub(crate) customer: Customer,
    /// `None` if the row only names the customer.
    pub(crate) check: Option<Check>,
}

impl CustomerRow {
    /// The row that a replacement adds for this revision of an order's cart.
    ///
    /// Two replacements of a new order may have no record in common, so row locks cannot order
    /// them. If they miss each other, both add the same revision, and the primary key rejects the
    /// slower one. The row belongs to neither a real order nor a real customer, so older versions
    /// never read it.
    pub(crate) fn revision(order_id: &OrderId, position: u64) -> Self {
        Self {
            order_id: order_id.of_revisions(),
            position,
            customer: Customer::stored("no customer".to_owned()),
            check: None,
        }
    }
}

/// A check of a limit that has let a request pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Check {
    /// Counts the checks of the customer from 1. Two transactions that miss each other's units
    /// choose the same number, so only one of them can commit.
    pub(crate) turn: u64,
    pub(crate) product_id: Id,
    pub(crate) limit: u64,
}
