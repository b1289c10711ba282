//! Why the levels do not allow an operation.

use crate::domain::code::Code;
use crate::domain::operation::{InvalidQuantity, MAX_INTEGER};
use crate::domain::plural::count_of;

/// Why a change of the levels is rejected. Nothing has changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages say it")]
pub enum LevelsError {
    #[error("not enough units ({quantity} requested, {available} available)")]
    InsufficientStock { available: u64, quantity: u64 },
    #[error("not enough locked units ({quantity} requested, {locked} locked): lock them first")]
    InsufficientLocked { locked: u64, quantity: u64 },
    #[error(
        "not enough reserved units ({quantity} requested, {reserved} reserved): \
         lock and reserve them first"
    )]
    InsufficientReserved { reserved: u64, quantity: u64 },
    #[error("adding {quantity} to a stock of {stock} would exceed the maximum of {MAX_INTEGER}")]
    Overflow { stock: u64, quantity: u64 },
    #[error(
        "cannot reset the stock to {}, with {locked} locked and {reserved} \
         reserved: count those too. If units are missing, `remove` the available ones, then \
         `unlock` or `release` orders in the same basket as the count, or their units go on sale",
        count_of(*quantity, "unit")
    )]
    BelowCommitted {
        locked: u64,
        reserved: u64,
        quantity: u64,
    },
    #[error(transparent)]
    InvalidQuantity(#[from] InvalidQuantity),
}

impl LevelsError {
    /// The code of this error.
    #[must_use]
    pub fn code(&self) -> Code {
        match self {
            Self::InsufficientStock { .. } => Code::InsufficientStock,
            Self::InsufficientLocked { .. } => Code::InsufficientLocked,
            Self::InsufficientReserved { .. } => Code::InsufficientReserved,
            Self::Overflow { .. } => Code::Overflow,
            Self::BelowCommitted { .. } => Code::BelowCommitted,
            Self::InvalidQuantity(_) => Code::InvalidQuantity,
        }
    }
}
