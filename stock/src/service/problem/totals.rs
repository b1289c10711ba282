//! The totals of an order in an error response.

use serde::Serialize;
use utoipa::ToSchema;

use crate::inventory::OrderTotals;

/// What happened to all of an order's units. The five totals are null if an older release has
/// changed one of its holds.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = OrderTotals)]
pub(super) struct Totals {
    /// Units that are ordered but not yet paid for.
    locked: u64,
    /// Units that are paid for but not yet shipped.
    reserved: u64,
    /// The total number of units shipped with `deduct`.
    shipped: Option<u64>,
    /// The total number of units that were unlocked, cancelled before payment, or removed from the
    /// cart.
    cancelled: Option<u64>,
    /// The total number of units that were released, or cancelled after payment.
    refunded: Option<u64>,
    /// The total number of units that expired, including any that were locked again.
    #[schema(example = 0)]
    expired: Option<u64>,
    /// The total number of units restocked with `return`.
    returned: Option<u64>,
}

impl From<OrderTotals> for Totals {
    fn from(totals: OrderTotals) -> Self {
        Self {
            locked: totals.locked,
            reserved: totals.reserved,
            shipped: totals.shipped,
            cancelled: totals.cancelled,
            refunded: totals.refunded,
            expired: totals.expired,
            returned: totals.returned,
        }
    }
}
