//! The totals of an order in an error response.

use serde::Serialize;
use utoipa::ToSchema;

use crate::inventory::OrderTotals;

/// What has become of all units of an order. The five totals are null once an older release has
/// changed a hold.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = OrderTotals)]
pub(super) struct Totals {
    /// Units that are ordered and not paid yet.
    locked: u64,
    /// Units that are paid and not shipped yet.
    reserved: u64,
    /// The total of `deduct`.
    shipped: Option<u64>,
    /// The total of units that were unlocked, cancelled before their payment, or taken out of the
    /// cart.
    cancelled: Option<u64>,
    /// The total of units that were released, or cancelled after their payment.
    refunded: Option<u64>,
    /// The total of expired units, including those that were locked again.
    #[schema(example = 0)]
    expired: Option<u64>,
    /// The total of `return`.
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
