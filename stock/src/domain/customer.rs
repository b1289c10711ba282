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

/// A check of a limit that has let a request pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Check {
    /// Counts the checks of the customer from 1. Two transactions that miss each other's units choose the same number,
    /// so only one of them can commit.
    pub(crate) turn: u64,
    pub(crate) product_id: Id,
    pub(crate) limit: u64,
}
