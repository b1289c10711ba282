//! The limits of a request, and the error for a request that breaks them.

use crate::domain::code::Code;
use crate::domain::note::InvalidText;
use crate::domain::operation::{InvalidOperation, InvalidQuantity};

/// The maximum number of changes in one request.
pub const MAX_CHANGES: usize = 1_000;

/// The longest request id and order id, in characters.
pub const MAX_ID: usize = 64;

/// The longest time until a hold expires: ten years, in seconds.
pub const MAX_EXPIRES_IN: u64 = 10 * 365 * 24 * 60 * 60;

/// The maximum number of records that an order may hold after a lock of the whole order. The other
/// verbs can move up to [`MAX_CHANGES`] records.
pub const MAX_ORDER_RECORDS: usize = 500;

/// The maximum number of warehouses that an order line can choose from.
pub const MAX_WAREHOUSES: usize = 16;

/// Why a request is invalid. Messages quote at most a few characters of it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the messages say it")]
pub enum InvalidRequest {
    #[error("the {which} {reason}; expected 1 to {MAX_ID} visible ASCII characters")]
    Id {
        which: &'static str,
        reason: &'static str,
    },
    #[error("{count} changes in one request; expected 1 to {MAX_CHANGES}")]
    Changes { count: usize },
    #[error("a hold cannot expire in {seconds} seconds; expected 1 to {MAX_EXPIRES_IN}")]
    ExpiresIn { seconds: u64 },
    #[error("`expires_in` is only for `lock` with an `order_id`")]
    NothingExpires,
    #[error("`expected_stock` is for `reset` only; `version` is for all operations")]
    NothingCounted,
    #[error("`keep` is only for `lock`")]
    NothingKept,
    #[error("{count} lines in one order; expected 1 to {MAX_ORDER_RECORDS}")]
    Lines { count: usize },
    #[error("{count} warehouses in `warehouse_ids`; expected 1 to {MAX_WAREHOUSES}")]
    Warehouses { count: usize },
    #[error("`limit` needs a `customer`")]
    NoCustomer,
    #[error("`lines` is only for reserve, unlock, release, deduct and return")]
    LinesWithoutMove,
    #[error(
        "0 lines in one order; expected 1 to {MAX_ORDER_RECORDS}. To empty the cart, unlock the order"
    )]
    EmptyCart,
    #[error(transparent)]
    Text(#[from] InvalidText),
    #[error(transparent)]
    Quantity(#[from] InvalidQuantity),
    #[error(transparent)]
    Operation(#[from] InvalidOperation),
}

impl InvalidRequest {
    /// The code of this error.
    #[must_use]
    pub fn code(&self) -> Code {
        match self {
            Self::Quantity(_) => Code::InvalidQuantity,
            Self::Operation(_) => Code::InvalidOperation,
            _ => Code::InvalidRequest,
        }
    }
}
