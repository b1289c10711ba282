//! The orders to an instance, and its answers: lines of JSON.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use stock::domain::record::StockRecord;

/// The number of requests without an answer.
pub(crate) const NO_ANSWER: u64 = 0;

/// The first line that an instance reads.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Orders {
    pub(crate) name: String,
    pub(crate) database: String,
    pub(crate) nodes: Vec<String>,
    pub(crate) kind: Kind,
    pub(crate) ttl_ms: u64,
    pub(crate) bug: Option<String>,
}

/// The kind of the repository.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Kind {
    Redlock,
    RowLock,
}

/// A request with its number, which the answer repeats.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Ask {
    pub(crate) number: u64,
    pub(crate) question: Question,
}

/// A request to an instance.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Question {
    /// Carry out these changes, all or nothing.
    Change { id: String, parts: Vec<Part> },
    /// Carry out this request for a whole order.
    Order(WholeOrder),
    /// Apply this call of the checkout. Only for services.
    Checkout(Checkout),
    /// Read a record. A service may take it from its cache.
    Read { variant: u64 },
    /// Read a record from the database, as a list does. Only for services.
    List { variant: u64 },
    /// Pause at the given point.
    StopAt { moment: String },
    /// Do not pause there any more.
    GoOn { moment: String },
}

/// The name of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Key {
    pub(crate) variant: u64,
    pub(crate) warehouse: u64,
}

impl Key {
    /// The record of a variant in warehouse 0.
    pub(crate) fn of(variant: u64) -> Self {
        Self {
            variant,
            warehouse: 0,
        }
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.variant, self.warehouse)
    }
}

/// A request for a whole order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WholeOrder {
    pub(crate) id: String,
    pub(crate) order: String,
    pub(crate) verb: String,
    /// Only for `lock`.
    pub(crate) lines: Vec<Line>,
    /// For `lock` and `extend`, in seconds.
    pub(crate) expires_in: Option<u64>,
}

/// A line of a whole order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Line {
    pub(crate) variant: u64,
    pub(crate) warehouses: Vec<u64>,
    pub(crate) quantity: u64,
    /// How many units must stay available.
    pub(crate) keep: u64,
}

/// A request of the checkout that the manual advises.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Checkout {
    pub(crate) id: String,
    pub(crate) order: String,
    pub(crate) call: Call,
}

/// The quantity of each variant.
pub(crate) type Cart = BTreeMap<u64, u32>;

/// A call of the checkout. `seconds` is the time until the cart expires.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Call {
    SetCart { cart: Cart, seconds: u32 },
    EmptyCart,
    Extend { seconds: u32 },
    Pay { cart: Cart, reference: String },
    Cancel,
}

impl Call {
    /// The last part of the request's path.
    pub(crate) fn endpoint(&self) -> &'static str {
        match self {
            Self::SetCart { .. } => "lock",
            Self::EmptyCart => "unlock",
            Self::Extend { .. } => "extend",
            Self::Pay { .. } => "reserve",
            Self::Cancel => "cancel",
        }
    }
}

/// One change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Part {
    pub(crate) key: Key,
    pub(crate) operation: String,
    pub(crate) quantity: u64,
    /// The order, if there is one.
    pub(crate) order: Option<String>,
    /// The time until the order's hold expires, in seconds.
    pub(crate) expires_in: Option<u64>,
}

impl Part {
    /// A change in warehouse 0, without an order.
    pub(crate) fn new(variant: u64, operation: &str, quantity: u64) -> Self {
        Self {
            key: Key::of(variant),
            operation: operation.to_owned(),
            quantity,
            order: None,
            expires_in: None,
        }
    }
}

/// The answer to a request.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Answer {
    pub(crate) number: u64,
    pub(crate) outcome: Outcome,
}

/// The outcome of a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Outcome {
    /// Done, with the records after it.
    Done { records: Vec<Levels> },
    /// Not done, and why.
    Refused { code: String },
    /// It is unknown whether the change was made.
    Unknown { why: String },
}

/// The levels of a record in an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Levels {
    pub(crate) key: Key,
    pub(crate) version: u64,
    pub(crate) available: u64,
    pub(crate) locked: u64,
    pub(crate) reserved: u64,
}

impl Levels {
    pub(super) fn of(record: &StockRecord) -> Self {
        Self {
            key: Key {
                variant: record.key.variant_id.get(),
                warehouse: record.key.warehouse_id.get(),
            },
            version: record.version,
            available: record.levels.available(),
            locked: record.levels.locked(),
            reserved: record.levels.reserved(),
        }
    }
}
