//! Why a request was not applied.

use crate::domain::code::Code;
use crate::domain::hold::RejectionReason;
use crate::domain::operation::StockKey;
use crate::domain::request::{OrderId, RequestId};

/// Why a request was not applied. Nothing has changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages say it")]
pub enum Rejection {
    #[error("there is no record of {key}")]
    NotFound { key: StockKey },
    #[error(
        "{key} is resident: its stock is kept in Redis, so only the resident repository can change \
         it; run `stock residents release` to move it back to the database"
    )]
    Resident { key: StockKey },
    /// The levels or the holds of a record do not allow a change.
    #[error("{key}: {reason}")]
    NotAllowed {
        key: StockKey,
        #[source]
        reason: RejectionReason,
    },
    #[error(
        "request id {request_id} was already used for a different request: use a new id for each \
         new request"
    )]
    Conflict { request_id: RequestId },
    /// The order has no units to move at this `level`, which is `locked` or `reserved`.
    #[error("order {order_id} has no {level} units")]
    NothingHeld {
        order_id: OrderId,
        level: &'static str,
    },
    #[error(
        "{count} records in order {order_id}; expected at most {most}. \
         Use baskets to move the units of a larger order"
    )]
    OrderTooLarge {
        order_id: OrderId,
        count: usize,
        most: usize,
    },
    /// The request needs the rows of `keys`, which it has not locked. `apply_order` tries again
    /// with them.
    #[error("the records of order {order_id} keep changing: retry the request")]
    OrderChanged {
        order_id: OrderId,
        keys: Vec<StockKey>,
    },
    #[error(
        "order {order_id} was first locked with a different customer, or with none; to change the \
         customer, move the units to a new order (see \"Merging carts\" in docs/recipes.md)"
    )]
    OtherCustomer { order_id: OrderId },
    #[error("order {order_id} was never locked, or was pruned")]
    UnknownOrder { order_id: OrderId },
}

impl Rejection {
    /// Creates the rejection for a change that this record does not allow.
    pub fn not_allowed(key: StockKey, reason: impl Into<RejectionReason>) -> Self {
        Self::NotAllowed {
            key,
            reason: reason.into(),
        }
    }

    /// The code of this error.
    #[must_use]
    pub fn code(&self) -> Code {
        match self {
            Self::NotFound { .. } | Self::UnknownOrder { .. } => Code::NotFound,
            Self::Resident { .. } => Code::Resident,
            Self::NotAllowed { reason, .. } => reason.code(),
            Self::Conflict { .. } => Code::RequestConflict,
            Self::NothingHeld { .. } => Code::HoldNotFound,
            Self::OrderTooLarge { .. } | Self::OtherCustomer { .. } => Code::InvalidRequest,
            Self::OrderChanged { .. } => Code::StoreConflict,
        }
    }
}

/// A rejection, and the change that has caused it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RejectionWithLine {
    /// The cause.
    pub rejection: Rejection,
    /// The index of the change in its request. `None` if the rejection concerns the whole request.
    pub(crate) line: Option<usize>,
    /// If that change is a short line of an order's lock: the later lines that are short too.
    pub(crate) further_shortages: Box<[LineShortage]>,
}

impl Rejection {
    /// Attributes the rejection to the change at this index.
    pub(crate) fn at_line(self, line: usize) -> RejectionWithLine {
        RejectionWithLine {
            line: Some(line),
            ..self.into()
        }
    }
}

impl From<Rejection> for RejectionWithLine {
    fn from(rejection: Rejection) -> Self {
        Self {
            rejection,
            line: None,
            further_shortages: Box::default(),
        }
    }
}

/// A line that asks for more units than it can have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LineShortage {
    /// The index of the line in its request.
    pub(crate) index: usize,
    pub(crate) key: StockKey,
    /// The largest quantity that the line can have, if the other short lines get theirs.
    pub(crate) available: u64,
}

impl LineShortage {
    /// Returns `None` if the line was rejected for another reason.
    pub(crate) fn of(index: usize, rejection: &Rejection) -> Option<Self> {
        let Rejection::NotAllowed { key, reason } = rejection else {
            return None;
        };
        Some(Self {
            index,
            key: *key,
            available: reason.available()?,
        })
    }
}
