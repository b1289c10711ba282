//! A line of an order, as callers write it.

use super::Inventory;
use super::error::Error;
use super::name::RecordName;
use crate::domain::operation::{Id, Quantity, StockKey};
use crate::domain::order::OrderLine;
use crate::domain::request::{InvalidRequest, MAX_ORDER_RECORDS, RequestId};

/// Units that an order locks or moves. The call that takes the line checks it.
///
/// Without a warehouse, a line locks in warehouse 0, and moves the order's units of its variant in
/// any warehouse, the lowest first.
///
/// ```
/// use stock::Line;
///
/// assert_eq!(Line::from(("TEE-M", 2)), Line::new("TEE-M", 2));
/// let from_the_nearest = Line::new("TEE-M", 2).warehouses([3, 1, 0]).keep(5);
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct Line {
    name: RecordName,
    quantity: u64,
    warehouse_ids: Option<Vec<u64>>,
    keep: Option<u64>,
    limit: Option<u64>,
}

impl Line {
    /// Creates a line for this many units of a record.
    pub fn new(name: impl Into<RecordName>, quantity: u64) -> Self {
        Self {
            name: name.into(),
            quantity,
            warehouse_ids: None,
            keep: None,
            limit: None,
        }
    }

    /// Sets 1 to 16 warehouses to try instead of the record's own. The first one that has the whole
    /// quantity gets the hold.
    pub fn warehouses(mut self, warehouse_ids: impl IntoIterator<Item = u64>) -> Self {
        self.warehouse_ids = Some(warehouse_ids.into_iter().collect());
        self
    }

    /// Skips a warehouse if fewer than this many units would remain available there. The default is
    /// 0.
    pub fn keep(mut self, units: u64) -> Self {
        self.keep = Some(units);
        self
    }

    /// Rejects the lock with `limit_exceeded` if the [customer](super::Call::customer) would then
    /// have more units of the record's product: locked, paid, or shipped and not returned, over all
    /// orders. The order keeps the limit. Other verbs ignore it.
    pub fn limit(mut self, units: u64) -> Self {
        self.limit = Some(units);
        self
    }

    /// Whether the caller named a warehouse for this line.
    pub(super) fn has_warehouse(&self) -> bool {
        self.warehouse_ids.is_some() || self.name.has_warehouse
    }

    /// Resolves the SKUs and validates the lines. An error includes the number of the line that
    /// caused it.
    pub(super) async fn resolve(
        lines: &[Self],
        inventory: &Inventory,
        id: &RequestId,
    ) -> Result<Vec<OrderLine>, Error> {
        let count = lines.len();
        if count > MAX_ORDER_RECORDS {
            return Err(InvalidRequest::Lines { count }.into());
        }
        let names: Vec<_> = lines.iter().map(|line| line.name.clone()).collect();
        let keys = inventory.keys_of_request(id, &names).await?;
        let lines = lines.iter().zip(keys).enumerate();
        lines
            .map(|(index, (line, key))| {
                line.to_order_line(key)
                    .map_err(|error| error.at_line_index(index))
            })
            .collect()
    }

    fn to_order_line(&self, key: StockKey) -> Result<OrderLine, Error> {
        let mut line = OrderLine::new(key, Quantity::new(self.quantity)?);
        if let Some(ids) = &self.warehouse_ids {
            line.warehouse_ids = ids.iter().copied().map(Id::new).collect::<Result<_, _>>()?;
        }
        line.keep = self.keep.map(Quantity::new).transpose()?;
        line.limit = self.limit.map(Quantity::new).transpose()?;
        line.to_lock_change()?;
        Ok(line)
    }
}

impl<Name: Into<RecordName>> From<(Name, u64)> for Line {
    fn from((name, quantity): (Name, u64)) -> Self {
        Self::new(name, quantity)
    }
}
