//! Why the levels or the holds of a record do not allow a change.

use crate::domain::code::Code;
use crate::domain::held::Held;
use crate::domain::levels::LevelsError;
use crate::domain::operation::{Id, Operation};
use crate::domain::plural::count_of;
use crate::domain::request::OrderId;

/// Why a change is rejected. Nothing has changed, and the same change may be possible later.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages say it")]
pub enum RejectionReason {
    #[error(transparent)]
    Levels(#[from] LevelsError),
    #[error(
        "not enough {level} units outside orders ({quantity} requested, {units} {level}, of which \
         orders hold {held}): name the order in `order_id`"
    )]
    IsHeld {
        units: u64,
        level: &'static str,
        held: u64,
        quantity: u64,
    },
    #[error("order {order_id} has no units of this item: lock some with this `order_id` first")]
    HoldNotFound { order_id: OrderId },
    #[error(
        "order {order_id} has no units of this item to return; if the order has been pruned, use \
         `add` to put them back in stock"
    )]
    NothingToReturn { order_id: OrderId },
    #[error(
        "{} requested, but order {order_id} has {}",
        count_of(*quantity, "unit"), held.describe_shortage(*operation)
    )]
    HoldExceeded {
        order_id: OrderId,
        held: Held,
        operation: Operation,
        quantity: u64,
    },
    #[error(
        "units of order {order_id} have expired, and have already been freed; to pay, send `lines`, \
         and to go on with the order, set its whole cart with `replace`"
    )]
    HoldExpired { order_id: OrderId },
    #[error("the record has version {version}, not {expected}: read it again")]
    VersionConflict { version: u64, expected: u64 },
    #[error("the record has {} on hand, not {expected}: count again", count_of(*stock, "unit"))]
    StockConflict { stock: u64, expected: u64 },
    /// The hold was paid, extended or ended before it could expire.
    #[error("the hold of order {order_id} has changed")]
    HoldChanged { order_id: OrderId },
    #[error(
        "not enough units ({quantity} requested, {available} available, of which {keep} must stay)"
    )]
    Kept {
        available: u64,
        quantity: u64,
        keep: u64,
    },
    /// `most` is the largest number of units that one of the warehouses can give.
    #[error(
        "{} requested, but none of the line's warehouses can supply more than {most}",
        count_of(*quantity, "unit")
    )]
    NoWarehouse { quantity: u64, most: u64 },
    #[error(
        "the customer would have {} of product {product_id}, and the limit is {limit}",
        count_of(*units, "unit")
    )]
    LimitExceeded {
        product_id: Id,
        limit: u64,
        units: u64,
    },
    #[error(
        "cannot return {}, because order {order_id} has {returnable} left to return",
        count_of(*quantity, "unit")
    )]
    ReturnExceeded {
        order_id: OrderId,
        returnable: u64,
        quantity: u64,
    },
    #[error(
        "cannot tell how many units order {order_id} can return, because an older version of \
         `stock` changed the order: use `add` to put them back in stock"
    )]
    ShippedUnknown { order_id: OrderId },
    #[error(
        "order {order_id} has too few locked units, and the number that expired is unknown because \
         an older version of `stock` changed the order: read the order and lock the missing units"
    )]
    LostUnknown { order_id: OrderId },
}

impl RejectionReason {
    /// Returns the order, if the change was rejected because that order holds too few units.
    pub(crate) fn order_id(&self) -> Option<&OrderId> {
        match self {
            Self::HoldNotFound { order_id }
            | Self::NothingToReturn { order_id }
            | Self::HoldExceeded { order_id, .. }
            | Self::HoldExpired { order_id }
            | Self::ReturnExceeded { order_id, .. }
            | Self::LostUnknown { order_id } => Some(order_id),
            _ => None,
        }
    }

    /// The largest quantity that would have succeeded, if too few units are available.
    pub(crate) fn available(&self) -> Option<u64> {
        match *self {
            Self::Levels(LevelsError::InsufficientStock { available, .. }) => Some(available),
            Self::Kept {
                available, keep, ..
            } => Some(available.saturating_sub(keep)),
            Self::NoWarehouse { most, .. } => Some(most),
            _ => None,
        }
    }

    /// The code of this error.
    #[must_use]
    pub fn code(&self) -> Code {
        match self {
            Self::Levels(error) => error.code(),
            Self::IsHeld {
                level: "reserved", ..
            } => Code::InsufficientReserved,
            Self::IsHeld { .. } => Code::InsufficientLocked,
            Self::Kept { .. } | Self::NoWarehouse { .. } => Code::InsufficientStock,
            Self::LimitExceeded { .. } => Code::LimitExceeded,
            Self::HoldNotFound { .. } | Self::NothingToReturn { .. } => Code::HoldNotFound,
            Self::HoldExceeded { .. }
            | Self::ReturnExceeded { .. }
            | Self::ShippedUnknown { .. } => Code::HoldExceeded,
            Self::HoldExpired { .. } | Self::LostUnknown { .. } => Code::HoldExpired,
            Self::HoldChanged { .. } => Code::HoldChanged,
            Self::VersionConflict { .. } | Self::StockConflict { .. } => Code::VersionConflict,
        }
    }
}
