//! Reads the status of an order.

use std::time::SystemTime;

use super::error::Error;
use super::order::Order;
use super::reads::WriteBackScope;
use crate::domain::hold::Held;
use crate::domain::hold_row::HoldRow;
use crate::domain::operation::StockKey;
use crate::domain::request::OrderId;
use crate::domain::sku::{Sku, WithSku};
use crate::store::{MAX_PAGE, PageSize};

/// An order, with a page of its lines.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct OrderStatus {
    /// The order's customer, if it has one.
    pub customer: Option<String>,
    /// One line for each record, sorted by key.
    pub lines: Vec<LineStatus>,
    /// The cursor of the next page. `None` on the last page.
    pub next: Option<u64>,
}

/// What has become of an order's units of one record. The totals are `None` once an older version
/// has changed the hold.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct LineStatus {
    /// The record.
    pub key: StockKey,
    /// The variant's SKU, or `None` if it has none.
    pub sku: Option<Sku>,
    /// The units that are locked and reserved now.
    pub held: Held,
    /// When the locked units expire, by the database's clock.
    pub expires_at: Option<SystemTime>,
    /// The total of deducted units.
    pub shipped: Option<u64>,
    /// The total of unlocked units.
    pub cancelled: Option<u64>,
    /// The total of released units.
    pub refunded: Option<u64>,
    /// The total of expired units, including those that were locked again.
    pub expired: Option<u64>,
    /// The total of returned units.
    pub returned: Option<u64>,
}

impl Order<'_> {
    /// Returns the order with its first 1,000 lines, or `None` if it was never locked, or was
    /// pruned.
    pub async fn status(&self) -> Result<Option<OrderStatus>, Error> {
        self.status_page(None, PageSize::clamped(MAX_PAGE)).await
    }

    /// Like [`status`](Self::status), with any page of the lines. `cursor` is the `next` of the
    /// previous page.
    pub async fn status_page(
        &self,
        cursor: Option<u64>,
        size: PageSize,
    ) -> Result<Option<OrderStatus>, Error> {
        let status = self.read_status_page(cursor, size);
        self.inventory.with_timeout(status).await
    }

    async fn read_status_page(
        &self,
        cursor: Option<u64>,
        size: PageSize,
    ) -> Result<Option<OrderStatus>, Error> {
        let inventory = self.inventory;
        let order_id = OrderId::new(&self.id)?;
        let page = inventory
            .store()
            .order_holds_in_key_order(&order_id, cursor, size);
        let page = inventory
            .write_back_then_read(WriteBackScope::All, page)
            .await?;
        let Some(first) = page.items.first() else {
            return Ok(None);
        };
        let customer = first
            .customer
            .as_ref()
            .map(|customer| customer.as_str().to_owned());
        let lines = inventory.with_skus(page.items, |row| row.hold.key).await?;
        Ok(Some(OrderStatus {
            customer,
            lines: lines.into_iter().map(line_status).collect(),
            next: page.next,
        }))
    }
}

fn line_status(WithSku { item: row, sku }: WithSku<HoldRow>) -> LineStatus {
    LineStatus {
        key: row.hold.key,
        sku,
        held: row.hold.held,
        expires_at: row.hold.ends_at(),
        shipped: row.totals.map(|totals| totals.shipped),
        cancelled: row.totals.map(|totals| totals.cancelled),
        refunded: row.totals.map(|totals| totals.refunded),
        expired: row.totals.map(|totals| totals.expired),
        returned: row.totals.map(|totals| totals.returned),
    }
}
