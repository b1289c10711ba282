//! A request in a message. Each conversion names all fields, so that a new one cannot be forgotten.

use serde::{Deserialize, Serialize};

use super::{WireKey, decode_key, encode_key};
use crate::domain::note::{Note, Reason, Reference};
use crate::domain::operation::{Id, Operation, Quantity};
use crate::domain::request::{
    Change, Customer, ExpiresIn, Intent, Movement, OrderId, OrderKind, Portion, Request, RequestId,
    WholeOrder,
};

#[derive(Debug, Serialize, Deserialize)]
pub(in crate::forwarding) struct WireRequest {
    id: String,
    changes: Vec<WireChange>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    order: Option<WireOrder>,
}

/// A whole order. The fields `step` and `supersedes` together encode its [`OrderKind`]:
///
/// | kind | `step` | `supersedes` |
/// |---|---|---|
/// | lock | none | false |
/// | replace | none | true |
/// | move | `reserve`, `unlock`, `release` or `deduct` | false |
/// | extend | `lock` | false |
/// | return | `add` | false |
/// | cancel | `unlock` | true |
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
    keys: Vec<WireKey>,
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
    key: WireKey,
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
    /// Converts a request for a message. Omits `resident_access` and each change's `expired_at`,
    /// because requests of clients neither change resident records nor expire holds.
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
        request.order = parse_optional(self.order, WireOrder::parse)?.map(Box::new);
        Some(request)
    }
}

impl WireOrder {
    fn of(order: &WholeOrder) -> Self {
        let WholeOrder {
            order_id,
            kind,
            note,
            keys,
        } = order;
        let step = || Action::of(kind.operation(), kind.expires_in(), note);
        Self {
            id: order_id.as_str().to_owned(),
            step: (!kind.has_own_changes()).then(step),
            lines: kind.lines().iter().map(WireLine::of).collect(),
            customer: kind.customer().map(|id| id.as_str().to_owned()),
            supersedes: matches!(kind, OrderKind::Replace { .. } | OrderKind::Cancel),
            keys: keys.iter().copied().map(encode_key).collect(),
        }
    }

    fn parse(self) -> Option<WholeOrder> {
        let customer = parse_optional(self.customer, |id| Customer::new(&id).ok())?;
        let lines = self.lines.into_iter().map(WireLine::parse);
        let lines = lines.collect::<Option<_>>()?;
        let kind = match (&self.step, self.supersedes) {
            (None, false) => OrderKind::Lock { customer },
            (None, true) => OrderKind::Replace { customer },
            (Some(step), false) => step.parse_order_kind(lines)?,
            (Some(_), true) => OrderKind::Cancel,
        };
        Some(WholeOrder {
            order_id: OrderId::new(&self.id).ok()?,
            kind,
            note: parse_optional(self.step.as_ref(), Action::parse_note)?.unwrap_or_default(),
            keys: self
                .keys
                .into_iter()
                .map(decode_key)
                .collect::<Option<_>>()?,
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
            keep: parse_optional(self.keep, |units| Quantity::new(units).ok())?,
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
            expired_at: _,
        } = change.clone();
        let note = Note {
            reason,
            reference,
            asked: None,
        };
        Self {
            key: encode_key(key),
            action: Action::of(operation, expires_in, &note),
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
        let note = self.action.parse_note()?;
        Some(Change {
            key: decode_key(self.key)?,
            operation: self.action.parse_operation()?,
            quantity: Quantity::new(self.quantity).ok()?,
            order_id: parse_optional(self.order, |id| OrderId::new(&id).ok())?,
            expires_in: parse_optional(self.action.expires_in, parse_expires_in)?,
            version: self.version,
            expected_stock: self.expected_stock,
            keep: parse_optional(self.keep, |units| Quantity::new(units).ok())?,
            reason: note.reason,
            reference: note.reference,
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
            limit: parse_optional(self.limit, |units| Quantity::new(units).ok())?,
            expired_at: None,
        })
    }
}

impl Action {
    fn of(operation: Operation, expires_in: Option<ExpiresIn>, note: &Note) -> Self {
        Self {
            operation: operation.name().to_owned(),
            expires_in: expires_in.map(ExpiresIn::get),
            reason: note.reason.as_ref().map(|text| text.as_str().to_owned()),
            reference: note.reference.as_ref().map(|text| text.as_str().to_owned()),
        }
    }

    fn parse_operation(&self) -> Option<Operation> {
        self.operation.parse().ok()
    }

    fn parse_note(&self) -> Option<Note> {
        Some(Note {
            reason: parse_optional(self.reason.as_deref(), |text| Reason::new(text).ok())?,
            reference: parse_optional(self.reference.as_deref(), |text| Reference::new(text).ok())?,
            asked: None,
        })
    }

    /// Returns the kind of order request that this step encodes: a move, an extension or a return.
    fn parse_order_kind(&self, lines: Vec<Portion>) -> Option<OrderKind> {
        let movement = match self.parse_operation()? {
            Operation::Reserve => Movement::Reserve,
            Operation::Unlock => Movement::Unlock,
            Operation::Release => Movement::Release,
            Operation::Deduct => Movement::Deduct,
            Operation::Lock => {
                let expires_in = parse_expires_in(self.expires_in?)?;
                return Some(OrderKind::Extend { expires_in });
            }
            Operation::Add if !lines.is_empty() => return Some(OrderKind::Return { lines }),
            Operation::Add | Operation::Reset => return None,
        };
        Some(OrderKind::Move { movement, lines })
    }
}

fn parse_expires_in(count: u64) -> Option<ExpiresIn> {
    ExpiresIn::seconds(count).ok()
}

/// Parses an optional value. Returns `Some(None)` if it is absent, and `None` if it is invalid.
fn parse_optional<T, U>(value: Option<T>, parse: impl FnOnce(T) -> Option<U>) -> Option<Option<U>> {
    value.map_or(Some(None), |value| parse(value).map(Some))
}
