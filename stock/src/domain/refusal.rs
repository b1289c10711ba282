//! Why the levels or the holds of a record do not allow a change.

use crate::domain::code::Code;
use crate::domain::held::Held;
use crate::domain::levels::LevelsError;
use crate::domain::operation::Operation;
use crate::domain::request::OrderId;

/// Why a change is refused. Nothing has changed, and the same change may be possible later.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the messages say it")]
pub enum Refusal {
    #[error(transparent)]
    Levels(#[from] LevelsError),
    #[error(
        "{quantity} units asked for, {units} {level}, of which orders hold {held}: name the order in `order_id`"
    )]
    IsHeld {
        units: u64,
        level: &'static str,
        held: u64,
        quantity: u64,
    },
    #[error("order {order_id} has no units of this article: lock some with this `order_id` first")]
    HoldNotFound { order_id: OrderId },
    #[error("{quantity} units asked for, order {order_id} has {}", held.shortage(*operation))]
    HoldExceeded {
        order_id: OrderId,
        held: Held,
        operation: Operation,
        quantity: u64,
    },
    #[error(
        "the hold of order {order_id} has expired, and its units are free already; \
         only an order that still wants them needs a new lock"
    )]
    HoldExpired { order_id: OrderId },
    #[error("the record has version {version}, not {expected}: read it again")]
    VersionConflict { version: u64, expected: u64 },
    #[error("{stock} units were on hand, not {expected}: count them again")]
    StockConflict { stock: u64, expected: u64 },
    /// The hold was paid, prolonged or ended before it could expire.
    #[error("the hold of order {order_id} has changed")]
    HoldChanged { order_id: OrderId },
    #[error("{quantity} units asked for, {available} available, of which {keep} must stay")]
    Kept {
        available: u64,
        quantity: u64,
        keep: u64,
    },
    /// `most` is the largest number of units that one of the warehouses can give.
    #[error(
        "{quantity} units asked for, but no warehouse of `warehouse_ids` can give more than {most}"
    )]
    NoWarehouse { quantity: u64, most: u64 },
}

impl Refusal {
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
            Self::HoldNotFound { .. } => Code::HoldNotFound,
            Self::HoldExceeded { .. } => Code::HoldExceeded,
            Self::HoldExpired { .. } => Code::HoldExpired,
            Self::HoldChanged { .. } => Code::HoldChanged,
            Self::VersionConflict { .. } | Self::StockConflict { .. } => Code::VersionConflict,
        }
    }
}
