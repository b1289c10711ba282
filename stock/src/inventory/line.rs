//! A line of an order or a basket, as callers write it.

use std::time::Duration;

use super::Inventory;
use super::call::{CallOptions, round_up_to_seconds};
use super::error::Error;
use super::name::RecordName;
use crate::domain::note::{Reason, Reference};
use crate::domain::operation::{Id, MAX_INTEGER, Quantity, StockKey};
use crate::domain::request::{
    Change, InvalidRequest, MAX_ORDER_RECORDS, OrderId, Portion, RequestId,
};

/// Some units of a record, in an [order](Inventory::order) or a [basket](Inventory::basket). If you
/// need no options, write a pair of SKU and quantity instead. The call that takes the line checks
/// it, and fails with `invalid_request` if an option is meant for the other kind of call.
///
/// Without a warehouse, a line means warehouse 0. The exception is a line that moves an order's
/// units, which takes them from any warehouse, the lowest first.
///
/// ```
/// use stock::Line;
///
/// assert_eq!(Line::from(("TEE-M", 2)), Line::new("TEE-M", 2));
/// let from_the_nearest = Line::new("TEE-M", 2).warehouses([3, 1, 0]).keep(5);
/// let counted = Line::new("MUG", 15).expected(16);
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct Line {
    pub(super) name: RecordName,
    quantity: u64,
    warehouse_ids: Option<Vec<u64>>,
    keep: Option<u64>,
    limit: Option<u64>,
    basket: Option<Box<BasketOptions>>,
}

/// The options that only the lines of a basket can have.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
struct BasketOptions {
    expected: Option<u64>,
    version: Option<u64>,
    order_id: Option<String>,
    expires_in: Option<Duration>,
    reason: Option<String>,
    reference: Option<String>,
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
            basket: None,
        }
    }

    /// In an order: sets 1 to 16 warehouses to try instead of the record's own. The first one that
    /// has the whole quantity gets the hold.
    pub fn warehouses(mut self, warehouse_ids: impl IntoIterator<Item = u64>) -> Self {
        self.warehouse_ids = Some(warehouse_ids.into_iter().collect());
        self
    }

    /// For a lock: skips a warehouse, or rejects the line, if fewer than this many units would
    /// remain available there. The default is 0.
    pub fn keep(mut self, units: u64) -> Self {
        self.keep = Some(units);
        self
    }

    /// In an order: rejects the lock with `limit_exceeded` if the [customer](super::Call::customer)
    /// would then have more units of the record's product: locked, paid, or shipped and not
    /// returned, over all orders. The order keeps the limit. Other verbs ignore it.
    pub fn limit(mut self, units: u64) -> Self {
        self.limit = Some(units);
        self
    }

    /// In a basket: rejects a count with `version_conflict` unless the record still has this stock.
    pub fn expected(mut self, stock: u64) -> Self {
        self.basket.get_or_insert_default().expected = Some(stock);
        self
    }

    /// In a basket: rejects the line with `version_conflict` unless the record still has this
    /// version.
    pub fn version(mut self, version: u64) -> Self {
        self.basket.get_or_insert_default().version = Some(version);
        self
    }

    /// In a basket: names the order whose units the line locks or moves. Without one, the line
    /// cannot touch any order's units.
    pub fn order(mut self, order_id: impl Into<String>) -> Self {
        self.basket.get_or_insert_default().order_id = Some(order_id.into());
        self
    }

    /// In a basket: sets when the units that the line locks for an [order](Self::order) are
    /// available again, rounded up to seconds.
    pub fn expires_in(mut self, expires_in: Duration) -> Self {
        self.basket.get_or_insert_default().expires_in = Some(expires_in);
        self
    }

    /// In a basket: gives the line another reason than the [whole basket](super::Call::reason).
    pub fn reason(mut self, reason: impl Into<String>) -> Self {
        self.basket.get_or_insert_default().reason = Some(reason.into());
        self
    }

    /// In a basket: gives the line another reference than the [whole
    /// basket](super::Call::reference).
    pub fn reference(mut self, reference: impl Into<String>) -> Self {
        self.basket.get_or_insert_default().reference = Some(reference.into());
        self
    }

    /// Returns the units that this line moves. `lock` is the [resolved](Self::resolve) line.
    pub(super) fn to_portion(&self, lock: &Change) -> Portion {
        if self.warehouse_ids.is_some() || self.name.has_warehouse {
            Portion::of(lock)
        } else {
            Portion::of(lock).in_any_warehouse()
        }
    }

    /// Resolves the SKUs and validates the lines of an order. Returns a lock for each line. An
    /// error includes the number of the line that caused it.
    pub(super) async fn resolve(
        lines: &[Self],
        inventory: &Inventory,
        id: &RequestId,
    ) -> Result<Vec<Change>, Error> {
        let count = lines.len();
        if count > MAX_ORDER_RECORDS {
            return Err(InvalidRequest::Lines { count }.into());
        }
        let names: Vec<_> = lines.iter().map(|line| line.name.clone()).collect();
        let keys = inventory.keys_of_request(id, &names).await?;
        let lines = lines.iter().zip(keys).enumerate();
        lines
            .map(|(index, (line, key))| {
                line.to_lock(key).map_err(|error| {
                    error
                        .at_line_index(index)
                        .with_named_sku(line.name.named_sku())
                })
            })
            .collect()
    }

    fn to_lock(&self, key: StockKey) -> Result<Change, Error> {
        if self.basket.is_some() {
            return Err(Error::invalid(
                "`expected`, `version`, `order`, `expires_in`, `reason` and `reference` are only \
                 for the lines of a basket; an order sets the last three on its call",
            ));
        }
        let quantity = Quantity::new(self.quantity)?;
        let warehouse_ids = match &self.warehouse_ids {
            Some(ids) => ids.iter().copied().map(Id::new).collect::<Result<_, _>>()?,
            None => vec![key.warehouse_id],
        };
        let lock = Change {
            keep: checked_number("keep", self.keep)?,
            limit: checked_number("limit", self.limit)?,
            ..Change::lock_in_first_of(key.variant_id, &warehouse_ids, quantity)?
        };
        lock.check()?;
        Ok(lock)
    }

    /// Converts the line of a basket. `change` makes the line's operation from its quantity.
    pub(super) fn to_change(
        &self,
        change: impl FnOnce(Quantity) -> Change,
        call: &CallOptions,
    ) -> Result<Change, Error> {
        if self.warehouse_ids.is_some() || self.limit.is_some() {
            return Err(Error::invalid(
                "`warehouses` and `limit` are only for the lines of an order",
            ));
        }
        let mut change = change(Quantity::new(self.quantity)?);
        change.keep = checked_number("keep", self.keep)?;
        change.reason.clone_from(&call.reason);
        change.reference.clone_from(&call.reference);
        let Some(own) = &self.basket else {
            return Ok(change);
        };
        change.order_id = own.order_id.as_deref().map(OrderId::new).transpose()?;
        change.expires_in = own.expires_in.map(round_up_to_seconds).transpose()?;
        change.version = checked_number("version", own.version)?.map(Quantity::get);
        change.expected_stock = checked_number("expected", own.expected)?.map(Quantity::get);
        if let Some(reason) = &own.reason {
            change.reason = Some(Reason::new(reason)?);
        }
        if let Some(reference) = &own.reference {
            change.reference = Some(Reference::new(reference)?);
        }
        Ok(change)
    }
}

impl<Name: Into<RecordName>> From<(Name, u64)> for Line {
    fn from((name, quantity): (Name, u64)) -> Self {
        Self::new(name, quantity)
    }
}

impl<Name: Into<RecordName> + Clone> From<&(Name, u64)> for Line {
    fn from(line: &(Name, u64)) -> Self {
        line.clone().into()
    }
}

impl From<&Self> for Line {
    fn from(line: &Self) -> Self {
        line.clone()
    }
}

/// Checks the number of an option. Unlike a line's quantity, it fails with `invalid_request`.
fn checked_number(option: &str, number: Option<u64>) -> Result<Option<Quantity>, Error> {
    let too_large = |_| Error::invalid(format!("`{option}` exceeds the maximum of {MAX_INTEGER}"));
    number.map(Quantity::new).transpose().map_err(too_large)
}
