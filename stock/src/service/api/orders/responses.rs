//! The JSON responses that are specific to orders.

use serde::Serialize;
use utoipa::ToSchema;

use crate::domain::hold;
use crate::domain::sku::Sku;
use crate::inventory::{LineStatus, OrderStatus};
use crate::service::api::response::{Records, format_timestamp};

/// An order.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Order)]
pub(super) struct OrderBody {
    order_id: String,
    /// The order's customer, if it has one.
    customer: Option<String>,
    /// One line per record, sorted by variant and warehouse.
    lines: Vec<OrderLineStatus>,
    /// The `cursor` for the next page. Present only if there are more lines.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    next_cursor: Option<u64>,
}

impl OrderBody {
    pub(super) fn new(order_id: String, status: OrderStatus) -> Self {
        Self {
            order_id,
            customer: status.customer,
            lines: status.lines.into_iter().map(Into::into).collect(),
            next_cursor: status.next,
        }
    }
}

/// What happened to an order's units of one record. The five totals are null if an older release
/// has changed the hold.
#[derive(Debug, Serialize, ToSchema)]
struct OrderLineStatus {
    /// Null if the variant has no SKU.
    sku: Option<String>,
    variant_id: u64,
    warehouse_id: u64,
    /// Units that are ordered but not yet paid for.
    locked: u64,
    /// Units that are paid for but not yet shipped.
    reserved: u64,
    /// When the locked units expire, by the database's clock, or null if they never do.
    #[schema(format = DateTime)]
    expires_at: Option<String>,
    /// The total number of units shipped with `deduct`.
    shipped: Option<u64>,
    /// The total number of units freed by `unlock`.
    cancelled: Option<u64>,
    /// The total number of units freed by `release`.
    refunded: Option<u64>,
    /// The total number of units that expired, including any that were locked again.
    #[schema(example = 0)]
    expired: Option<u64>,
    /// The total number of units restocked with `return`.
    returned: Option<u64>,
}

impl From<LineStatus> for OrderLineStatus {
    fn from(line: LineStatus) -> Self {
        Self {
            sku: line.sku.as_ref().map(Sku::to_string),
            variant_id: line.key.variant_id.get(),
            warehouse_id: line.key.warehouse_id.get(),
            locked: line.held.locked,
            reserved: line.held.reserved,
            expires_at: line.expires_at.map(format_timestamp),
            shipped: line.shipped,
            cancelled: line.cancelled,
            refunded: line.refunded,
            expired: line.expired,
            returned: line.returned,
        }
    }
}

/// The records after a change to an order, and any expired units that a lock found.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct OrderRecords {
    #[serde(flatten)]
    pub(super) records: Records,
    /// Units that expired and have not been locked again. Present only if there are any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub(super) expired: Vec<ExpiredLine>,
}

/// Units that an order lost because its hold expired.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct ExpiredLine {
    /// Null if the variant has no SKU.
    sku: Option<String>,
    variant_id: u64,
    warehouse_id: u64,
    /// Null if an older release has changed the hold.
    quantity: Option<u64>,
}

impl ExpiredLine {
    pub(super) fn new(line: &hold::ExpiredLine, sku: Option<&Sku>) -> Self {
        Self {
            sku: sku.map(Sku::to_string),
            variant_id: line.key.variant_id.get(),
            warehouse_id: line.key.warehouse_id.get(),
            quantity: line.quantity,
        }
    }
}
