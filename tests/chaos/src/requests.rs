//! The requests that buyers send to an instance, and their outcomes.

use std::collections::BTreeMap;
use std::fmt;

/// A request to an instance.
#[derive(Debug, Clone)]
pub(crate) enum Question {
    /// Carry out these changes, all or nothing.
    Change { id: String, parts: Vec<Part> },
    /// Carry out this request for a whole order.
    Order(WholeOrder),
    /// Apply this call of the checkout.
    Checkout(Checkout),
    /// Read a record, possibly from a cache.
    Read { variant: u64 },
    /// Read a record from the database, as a list does.
    List { variant: u64 },
}

/// The name of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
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
#[derive(Debug, Clone, PartialEq, Eq)]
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
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Line {
    pub(crate) variant: u64,
    pub(crate) warehouses: Vec<u64>,
    pub(crate) quantity: u64,
    /// How many units must stay available.
    pub(crate) keep: u64,
}

/// A request of the checkout that the manual advises.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Checkout {
    pub(crate) id: String,
    pub(crate) order: String,
    pub(crate) call: Call,
}

/// The quantity of each variant.
pub(crate) type Cart = BTreeMap<u64, u32>;

/// A call of the checkout. `seconds` is the time until the cart expires.
#[derive(Debug, Clone, PartialEq, Eq)]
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
#[derive(Debug, Clone, PartialEq, Eq)]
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

/// The outcome of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// Done, with the records after it.
    Done { records: Vec<Levels> },
    /// Not done, and why.
    Refused { code: String },
    /// It is unknown whether the change was made.
    Unknown { why: String },
}

/// The levels of a record in an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Levels {
    pub(crate) key: Key,
    pub(crate) version: u64,
    pub(crate) available: u64,
    pub(crate) locked: u64,
    pub(crate) reserved: u64,
}
