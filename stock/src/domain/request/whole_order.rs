//! The part of a request that concerns a whole order.

use sha2::{Digest as _, Sha256};

use super::change::{Change, Intent};
use super::ids::{Customer, ExpiresIn, OrderId};
use crate::domain::note::{Reason, Reference};
use crate::domain::operation::{Id, Operation, Quantity, StockKey};

/// How many bytes of a digest the log keeps.
const FINGERPRINT: usize = 16;

/// The order of a request. Its holds are read when the rows are locked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct WholeOrder {
    pub(crate) order_id: OrderId,
    /// `None` if the request locks lines. These are its changes.
    pub(crate) step: Option<Step>,
    /// The units that the step moves. Empty for all that the order holds.
    pub(crate) lines: Vec<Portion>,
    /// Only if the request locks lines.
    pub(crate) customer: Option<Customer>,
    /// Whether the request ends what earlier requests have locked. It is a replacement then, or with a step a cancellation.
    pub(crate) supersedes: bool,
    /// The records that are locked for the order's holds, beside those of the request's changes.
    pub(crate) keys: Vec<StockKey>,
}

/// Units of a variant that a step takes from the holds of an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Portion {
    pub(crate) variant_id: Id,
    /// Empty for all warehouses.
    pub(crate) warehouse_ids: Vec<Id>,
    pub(crate) quantity: Quantity,
    /// How many units must stay available if a payment locks lost units again.
    pub(crate) keep: Option<Quantity>,
}

impl Portion {
    /// The records that the line names.
    pub(crate) fn keys(&self) -> impl Iterator<Item = StockKey> {
        self.warehouse_ids.iter().map(|&warehouse_id| StockKey {
            variant_id: self.variant_id,
            warehouse_id,
        })
    }

    /// The record that an error names if the order has no hold for the line.
    pub(crate) fn first_key(&self) -> StockKey {
        StockKey {
            variant_id: self.variant_id,
            warehouse_id: self.warehouse_ids.first().copied().unwrap_or_default(),
        }
    }
}

impl WholeOrder {
    pub(crate) fn is_replacement(&self) -> bool {
        self.supersedes && self.step.is_none()
    }

    pub(crate) fn is_cancellation(&self) -> bool {
        self.supersedes && self.step.is_some()
    }

    /// NOTE: the digested text must never change, because retries are compared with stored fingerprints.
    pub(super) fn fingerprint(&self, changes: &[Change]) -> Option<String> {
        let asked = match (&self.step, &self.customer) {
            (None, customer) if self.supersedes => {
                let line = |line: &Change| {
                    let warehouse_ids =
                        Vec::from_iter(line.candidates().map(|key| key.warehouse_id.get()));
                    let limit = line.limit.map(Quantity::get);
                    (
                        line.key.variant_id.get(),
                        warehouse_ids,
                        line.quantity.get(),
                        line.kept(),
                        limit,
                    )
                };
                let first = changes.first()?;
                serde_json::json!([
                    self.order_id.as_str(),
                    "replace",
                    first.reason.as_ref().map(Reason::as_str),
                    first.reference.as_ref().map(Reference::as_str),
                    first.expires_in.map(ExpiresIn::get),
                    customer.as_ref().map(Customer::as_str),
                    Vec::from_iter(changes.iter().map(line)),
                ])
            }
            (Some(step), _) if self.supersedes => serde_json::json!([
                self.order_id.as_str(),
                "cancel",
                step.reason.as_ref().map(Reason::as_str),
                step.reference.as_ref().map(Reference::as_str),
            ]),
            (None, Some(customer)) => {
                let limits = changes.iter().map(|it| it.limit.map(Quantity::get));
                serde_json::json!([customer.as_str(), Vec::from_iter(limits)])
            }
            (Some(step), _) if !self.lines.is_empty() => {
                let lines = self.lines.iter().map(|line| {
                    let warehouse_ids =
                        Vec::from_iter(line.warehouse_ids.iter().map(|id| id.get()));
                    let keep = line.keep.map_or(0, Quantity::get);
                    (
                        line.variant_id.get(),
                        warehouse_ids,
                        line.quantity.get(),
                        keep,
                    )
                });
                serde_json::json!([
                    self.order_id.as_str(),
                    step.operation.name(),
                    step.reason.as_ref().map(Reason::as_str),
                    step.reference.as_ref().map(Reference::as_str),
                    Vec::from_iter(lines),
                ])
            }
            _ => return None,
        };
        let digest = Sha256::digest(asked.to_string());
        Some(hex::encode(&digest[..FINGERPRINT]))
    }
}

/// What a request does with each hold of an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Step {
    /// A lock moves no units, and only sets the time. An `add` is a return.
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
