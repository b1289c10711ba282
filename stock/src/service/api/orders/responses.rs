//! The JSON responses that only orders have.

use serde::Serialize;
use utoipa::ToSchema;

use crate::domain::hold_row::LostLine;
use crate::domain::sku::Sku;
use crate::inventory::{LineStatus, OrderStatus};
use crate::service::api::response::{Records, moment};

/// An order.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Order)]
pub(super) struct OrderBody {
    order_id: String,
    /// The customer that the first lock has named.
    customer: Option<String>,
    /// One for each record, sorted by variant and warehouse.
    lines: Vec<OrderLineStatus>,
    /// Only if more lines follow: the `cursor` of the next page.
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

/// What has become of an order's units of one record. The five totals are null once an older
/// release has changed the hold.
#[derive(Debug, Serialize, ToSchema)]
struct OrderLineStatus {
    /// Null if the variant has no SKU.
    sku: Option<String>,
    variant_id: u64,
    warehouse_id: u64,
    /// Units that are ordered and not paid yet.
    locked: u64,
    /// Units that are paid and not shipped yet.
    reserved: u64,
    /// When the locked units become available again, by the database's clock. Null: never.
    #[schema(format = DateTime)]
    expires_at: Option<String>,
    /// The total of `deduct`.
    shipped: Option<u64>,
    /// The total of `unlock`.
    cancelled: Option<u64>,
    /// The total of `release`.
    refunded: Option<u64>,
    /// The total of expired units, including those that were locked again.
    #[schema(example = 0)]
    expired: Option<u64>,
    /// The total of `return`.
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
            expires_at: line.expires_at.map(moment),
            shipped: line.shipped,
            cancelled: line.cancelled,
            refunded: line.refunded,
            expired: line.expired,
            returned: line.returned,
        }
    }
}

/// The records after a request for an order, and what a lock has found expired.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct OrderRecords {
    #[serde(flatten)]
    pub(super) records: Records,
    /// Only if the order has lost units by expiry, and has not locked them again.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub(super) expired: Vec<ExpiredLine>,
}

/// Units that an order has lost.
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
    pub(super) fn new(line: &LostLine, sku: Option<&Sku>) -> Self {
        Self {
            sku: sku.map(Sku::to_string),
            variant_id: line.key.variant_id.get(),
            warehouse_id: line.key.warehouse_id.get(),
            quantity: line.quantity,
        }
    }
}
