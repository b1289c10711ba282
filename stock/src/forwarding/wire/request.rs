//! A request in a message. Each conversion names all fields, so that a new one cannot be forgotten.

use serde::{Deserialize, Serialize};

use super::{Key, key, of_key};
use crate::domain::note::{Reason, Reference};
use crate::domain::operation::{Id, Operation, Quantity};
use crate::domain::request::{
    Change, Customer, ExpiresIn, Intent, OrderId, Portion, Request, RequestId, Step, WholeOrder,
};

#[derive(Debug, Serialize, Deserialize)]
pub(in crate::forwarding) struct WireRequest {
    id: String,
    changes: Vec<WireChange>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    order: Option<WireOrder>,
}

#[derive(Debug, Serialize, Deserialize)]
struct WireOrder {
    id: String,
    step: Option<Action>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    lines: Vec<WireLine>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    customer: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    supersedes: bool,
    keys: Vec<Key>,
}

#[derive(Debug, Serialize, Deserialize)]
struct WireLine {
    variant: u64,
    warehouses: Vec<u64>,
    quantity: u64,
    keep: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize)]
struct WireChange {
    key: Key,
    action: Action,
    quantity: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    order: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    version: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    expected_stock: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    keep: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    limit: Option<u64>,
    intent: WireIntent,
}

/// What a change and the step of a whole order have in common.
#[derive(Debug, Serialize, Deserialize)]
struct Action {
    operation: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    expires_in: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    reference: Option<String>,
}

#[derive(Debug, Serialize, Deserialize)]
enum WireIntent {
    Plain,
    Remove,
    FirstOf(Vec<u64>),
    WholeOrder,
}

impl WireRequest {
    /// Converts a request for a message. Omits `resident_access` and each change's `ended_at`, because requests of
    /// clients neither change resident records nor expire holds.
    pub(in crate::forwarding) fn of(request: &Request) -> Self {
        let Request {
            request_id,
            changes,
            order,
            resident_access: _,
        } = request;
        Self {
            id: request_id.as_str().to_owned(),
            changes: changes.iter().map(WireChange::of).collect(),
            order: order.as_deref().map(WireOrder::of),
        }
    }

    /// Converts a received request. Returns `None` if a value is invalid.
    pub(in crate::forwarding) fn parse(self) -> Option<Request> {
        let changes = self.changes.into_iter().map(WireChange::parse);
        let mut request = Request::with_id(
            RequestId::new(&self.id).ok()?,
            changes.collect::<Option<_>>()?,
        );
        request.order = optional(self.order, WireOrder::parse)?.map(Box::new);
        Some(request)
    }
}

impl WireOrder {
    fn of(
        WholeOrder {
            order_id,
            step,
            lines,
            customer,
            supersedes,
            keys,
        }: &WholeOrder,
    ) -> Self {
        Self {
            id: order_id.as_str().to_owned(),
            step: step.clone().map(Action::of),
            lines: lines.iter().map(WireLine::of).collect(),
            customer: customer.as_ref().map(|id| id.as_str().to_owned()),
            supersedes: *supersedes,
            keys: keys.iter().copied().map(of_key).collect(),
        }
    }

    fn parse(self) -> Option<WholeOrder> {
        Some(WholeOrder {
            order_id: OrderId::new(&self.id).ok()?,
            step: optional(self.step, Action::parse)?,
            lines: self
                .lines
                .into_iter()
                .map(WireLine::parse)
                .collect::<Option<_>>()?,
            customer: optional(self.customer, |id| Customer::new(&id).ok())?,
            supersedes: self.supersedes,
            keys: self.keys.into_iter().map(key).collect::<Option<_>>()?,
        })
    }
}

impl WireLine {
    fn of(
        Portion {
            variant_id,
            warehouse_ids,
            quantity,
            keep,
        }: &Portion,
    ) -> Self {
        Self {
            variant: variant_id.get(),
            warehouses: warehouse_ids.iter().map(|id| id.get()).collect(),
            quantity: quantity.get(),
            keep: keep.map(Quantity::get),
        }
    }

    fn parse(self) -> Option<Portion> {
        let warehouse_ids = self.warehouses.into_iter().map(|id| Id::new(id).ok());
        Some(Portion {
            variant_id: Id::new(self.variant).ok()?,
            warehouse_ids: warehouse_ids.collect::<Option<_>>()?,
            quantity: Quantity::new(self.quantity).ok()?,
            keep: optional(self.keep, |units| Quantity::new(units).ok())?,
        })
    }
}

impl WireChange {
    fn of(change: &Change) -> Self {
        let Change {
            key,
            operation,
            quantity,
            order_id,
            expires_in,
            version,
            expected_stock,
            keep,
            reason,
            reference,
            intent,
            limit,
            ended_at: _,
        } = change.clone();
        Self {
            key: of_key(key),
            action: Action::of(Step {
                operation,
                expires_in,
                reason,
                reference,
            }),
            quantity: quantity.get(),
            order: order_id.map(|id| id.as_str().to_owned()),
            version,
            expected_stock,
            keep: keep.map(Quantity::get),
            limit: limit.map(Quantity::get),
            intent: match intent {
                Intent::Plain => WireIntent::Plain,
                Intent::Remove => WireIntent::Remove,
                Intent::FirstOf(ids) => {
                    WireIntent::FirstOf(ids.iter().map(|id| id.get()).collect())
                }
                Intent::WholeOrder => WireIntent::WholeOrder,
            },
        }
    }

    fn parse(self) -> Option<Change> {
        let action = self.action.parse()?;
        Some(Change {
            key: key(self.key)?,
            operation: action.operation,
            quantity: Quantity::new(self.quantity).ok()?,
            order_id: optional(self.order, |id| OrderId::new(&id).ok())?,
            expires_in: action.expires_in,
            version: self.version,
            expected_stock: self.expected_stock,
            keep: optional(self.keep, |units| Quantity::new(units).ok())?,
            reason: action.reason,
            reference: action.reference,
            intent: match self.intent {
                WireIntent::Plain => Intent::Plain,
                WireIntent::Remove => Intent::Remove,
                WireIntent::FirstOf(ids) => Intent::FirstOf(
                    ids.into_iter()
                        .map(Id::new)
                        .collect::<Result<_, _>>()
                        .ok()?,
                ),
                WireIntent::WholeOrder => Intent::WholeOrder,
            },
            limit: optional(self.limit, |units| Quantity::new(units).ok())?,
            ended_at: None,
        })
    }
}

impl Action {
    fn of(
        Step {
            operation,
            expires_in,
            reason,
            reference,
        }: Step,
    ) -> Self {
        Self {
            operation: operation.name().to_owned(),
            expires_in: expires_in.map(ExpiresIn::get),
            reason: reason.map(|reason| reason.as_str().to_owned()),
            reference: reference.map(|reference| reference.as_str().to_owned()),
        }
    }

    fn parse(self) -> Option<Step> {
        Some(Step {
            operation: self.operation.parse::<Operation>().ok()?,
            expires_in: optional(self.expires_in, |seconds| ExpiresIn::seconds(seconds).ok())?,
            reason: optional(self.reason, |text| Reason::new(&text).ok())?,
            reference: optional(self.reference, |text| Reference::new(&text).ok())?,
        })
    }
}

/// Parses a value that may be missing. `None` if it is there and invalid.
fn optional<T, U>(value: Option<T>, parse: impl FnOnce(T) -> Option<U>) -> Option<Option<U>> {
    value.map_or(Some(None), |value| parse(value).map(Some))
}
