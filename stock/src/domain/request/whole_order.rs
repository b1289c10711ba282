//! The part of a request that concerns a whole order.

use super::change::{Change, Intent};
use super::ids::{ExpiresIn, OrderId};
use crate::domain::note::{Reason, Reference};
use crate::domain::operation::{Operation, Quantity, StockKey};

/// The order of a request. Its holds are read when the rows are locked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct WholeOrder {
    pub(crate) order_id: OrderId,
    /// `None` if the request locks lines. These are its changes.
    pub(crate) step: Option<Step>,
    /// The records that are locked for the order's holds, beside those of the request's changes.
    pub(crate) keys: Vec<StockKey>,
}

/// What a request does with each hold of an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Step {
    /// A lock moves no units, and only sets the time.
    pub(crate) operation: Operation,
    pub(crate) expires_in: Option<ExpiresIn>,
    pub(crate) reason: Option<Reason>,
    pub(crate) reference: Option<Reference>,
}

impl Step {
    /// The change of one hold.
    pub(crate) fn change(&self, order_id: &OrderId, key: StockKey, quantity: Quantity) -> Change {
        Change {
            order_id: Some(order_id.clone()),
            expires_in: self.expires_in,
            reason: self.reason.clone(),
            reference: self.reference.clone(),
            intent: Intent::WholeOrder,
            ..Change::new(key, self.operation, quantity)
        }
    }
}
