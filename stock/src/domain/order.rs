//! Requests for whole orders: lock its lines, or move everything that it holds.
//!
//! [`StockRepository::apply_order`](crate::repository::StockRepository::apply_order) carries them out. They are turned
//! into the seven operations while the rows are locked, and the log has those.

use crate::domain::note::{Reason, Reference};
use crate::domain::operation::{Id, Operation, Quantity, StockKey};
use crate::domain::request::{
    Change, ExpiresIn, Intent, InvalidRequest, MAX_ORDER_RECORDS, MAX_WAREHOUSES, OrderId, Request,
    RequestId, Step, WholeOrder,
};

/// A request for a whole order: all or nothing, for at most [`MAX_ORDER_RECORDS`] records.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct OrderRequest {
    /// The repository carries the request out only once under this id. A repeated request gets the first answer, even
    /// if the order has changed since.
    pub request_id: RequestId,
    /// The order.
    pub order_id: OrderId,
    /// What happens to the order.
    pub verb: Verb,
    /// The reason of each change.
    pub reason: Option<Reason>,
    /// The reference of each change.
    pub reference: Option<Reference>,
}

/// What happens to an order.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Verb {
    /// The order was placed: locks its lines, in addition to what it holds.
    Lock {
        /// 1 to [`MAX_ORDER_RECORDS`] lines.
        lines: Vec<OrderLine>,
        /// When the holds of these lines expire, if they are not paid by then.
        expires_in: Option<ExpiresIn>,
    },
    /// The order was paid: reserves all its locked units. Refused if a hold has expired since the latest
    /// [`Lock`](Self::Lock).
    Reserve,
    /// The order was cancelled before it was paid: unlocks all its locked units.
    Unlock,
    /// The order was refunded: releases all its reserved units.
    Release,
    /// The order was shipped: deducts all its reserved units.
    Deduct,
    /// Sets when all its locked units expire, counted from now. Refused like [`Reserve`](Self::Reserve).
    Extend(ExpiresIn),
}

/// Units of a variant that an order locks in one warehouse.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct OrderLine {
    /// The variant.
    pub variant_id: Id,
    /// 1 to [`MAX_WAREHOUSES`] warehouses. The first one that has the whole quantity gets the hold.
    pub warehouse_ids: Vec<Id>,
    /// The number of units.
    pub quantity: Quantity,
    /// A warehouse is passed over if fewer units would stay available there.
    pub keep: Option<Quantity>,
}

impl OrderLine {
    /// Makes a line for one record.
    #[must_use]
    pub fn new(key: StockKey, quantity: Quantity) -> Self {
        Self {
            variant_id: key.variant_id,
            warehouse_ids: vec![key.warehouse_id],
            quantity,
            keep: None,
        }
    }

    /// Replaces the warehouse by several, which are tried in this order.
    #[must_use]
    pub fn warehouses(mut self, warehouse_ids: impl IntoIterator<Item = Id>) -> Self {
        self.warehouse_ids = warehouse_ids.into_iter().collect();
        self
    }

    /// Sets how many units must stay available.
    #[must_use]
    pub fn keep(mut self, keep: Quantity) -> Self {
        self.keep = Some(keep);
        self
    }

    /// The lock of this line, without its order.
    pub(crate) fn change(&self) -> Result<Change, InvalidRequest> {
        let count = self.warehouse_ids.len();
        let intent = match count {
            1 => Intent::Plain,
            2..=MAX_WAREHOUSES => Intent::FirstOf(self.warehouse_ids.as_slice().into()),
            _ => return Err(InvalidRequest::Warehouses { count }),
        };
        let key = StockKey {
            variant_id: self.variant_id,
            warehouse_id: self.warehouse_ids[0],
        };
        let mut change = Change::new(key, Operation::Lock, self.quantity);
        change.keep = self.keep;
        change.intent = intent;
        change.check()?;
        Ok(change)
    }
}

impl OrderRequest {
    /// Makes a request with a new id.
    #[must_use]
    pub fn new(order_id: OrderId, verb: Verb) -> Self {
        Self {
            request_id: RequestId::make(),
            order_id,
            verb,
            reason: None,
            reference: None,
        }
    }

    /// Sets the id.
    #[must_use]
    pub fn id(mut self, request_id: RequestId) -> Self {
        self.request_id = request_id;
        self
    }

    /// The record of each line, in its first warehouse.
    pub(crate) fn line_keys(&self) -> Vec<StockKey> {
        let Verb::Lock { lines, .. } = &self.verb else {
            return Vec::new();
        };
        let key = |line: &OrderLine| StockKey {
            variant_id: line.variant_id,
            warehouse_id: line.warehouse_ids.first().copied().unwrap_or_default(),
        };
        lines.iter().map(key).collect()
    }

    /// The request for a repository. It names the records of lines, but not yet those of holds.
    pub(crate) fn request(&self) -> Result<Request, InvalidRequest> {
        let step = |operation, expires_in| Step {
            operation,
            expires_in,
            reason: self.reason.clone(),
            reference: self.reference.clone(),
        };
        let (changes, step) = match &self.verb {
            Verb::Lock { lines, expires_in } => (self.locks(lines, *expires_in)?, None),
            Verb::Reserve => (Vec::new(), Some(step(Operation::Reserve, None))),
            Verb::Unlock => (Vec::new(), Some(step(Operation::Unlock, None))),
            Verb::Release => (Vec::new(), Some(step(Operation::Release, None))),
            Verb::Deduct => (Vec::new(), Some(step(Operation::Deduct, None))),
            Verb::Extend(time) => (Vec::new(), Some(step(Operation::Lock, Some(*time)))),
        };
        let mut request = Request::batch(changes).id(self.request_id.clone());
        request.order = Some(Box::new(WholeOrder {
            order_id: self.order_id.clone(),
            step,
            keys: Vec::new(),
        }));
        Ok(request)
    }

    fn locks(
        &self,
        lines: &[OrderLine],
        expires_in: Option<ExpiresIn>,
    ) -> Result<Vec<Change>, InvalidRequest> {
        if !(1..=MAX_ORDER_RECORDS).contains(&lines.len()) {
            return Err(InvalidRequest::Lines { count: lines.len() });
        }
        let lock = |line: &OrderLine| {
            Ok(Change {
                order_id: Some(self.order_id.clone()),
                expires_in,
                reason: self.reason.clone(),
                reference: self.reference.clone(),
                ..line.change()?
            })
        };
        lines.iter().map(lock).collect()
    }
}
