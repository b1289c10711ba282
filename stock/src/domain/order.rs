//! Requests for whole orders: lock its lines, or move what it holds.
//!
//! While the rows are locked, each request is translated into the seven basic operations, and those
//! are what the log records.

use crate::domain::note::{Note, Reason, Reference};
use crate::domain::operation::{Id, Operation, Quantity, StockKey};
use crate::domain::request::{
    Change, Customer, ExpiresIn, InvalidRequest, MAX_ORDER_RECORDS, MAX_WAREHOUSES, Movement,
    OrderId, OrderKind, Portion, Request, RequestId, WholeOrder,
};

/// A request for a whole order: all or nothing, for at most [`MAX_ORDER_RECORDS`] records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OrderRequest {
    /// The repository applies the request only once under this id. A retry gets the first
    /// response, even if the order has changed since.
    pub request_id: RequestId,
    /// The order.
    pub order_id: OrderId,
    /// What happens to the order.
    pub verb: Verb,
    /// The reason of each change.
    pub reason: Option<Reason>,
    /// The reference of each change.
    pub reference: Option<Reference>,
    /// The units that a verb moves, if not all: 1 to [`MAX_ORDER_RECORDS`] lines. A lock, an
    /// extension or a cancellation must not set this field.
    pub lines: Option<Vec<OrderLine>>,
    /// The customer's id, in 1 to 64 visible ASCII characters. Only a lock may set it. The first
    /// lock of an order fixes its customer, or none.
    pub customer: Option<String>,
    /// Whether the lines replace all that the order has locked, which also gives up its expired
    /// units. Only a lock may set it. While nothing is paid, such a lock may also give the order a
    /// customer.
    pub replace: bool,
}

/// What happens to an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verb {
    /// The order was placed: locks its lines, in addition to what it holds or
    /// [instead](OrderRequest::replace).
    Lock {
        /// 1 to [`MAX_ORDER_RECORDS`] lines.
        lines: Vec<OrderLine>,
        /// When the holds of these lines expire, if they are not paid by then.
        expires_in: Option<ExpiresIn>,
    },
    /// The order was paid: reserves all its locked units. The request is rejected while the order
    /// has lost units by expiry. With [`lines`](OrderRequest::lines), it locks
    /// expired units again and pays them.
    Reserve,
    /// The order was cancelled before it was paid: unlocks all its locked units.
    Unlock,
    /// The order was refunded: releases all its reserved units.
    Release,
    /// The order was shipped: deducts all its reserved units.
    Deduct,
    /// Sets when all its locked units expire, counted from now. The request is rejected in the same
    /// cases as [`Reserve`](Self::Reserve).
    Extend(ExpiresIn),
    /// Shipped units came back, and are available again. Needs [`lines`](OrderRequest::lines).
    Return,
    /// The order is over: unlocks its locked units, releases the paid ones, and gives up the
    /// expired ones. Succeeds for a known order in any state.
    Cancel,
}

/// Units of a variant that an order locks in one warehouse, or moves.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OrderLine {
    /// The variant.
    pub variant_id: Id,
    /// 1 to [`MAX_WAREHOUSES`] warehouses. The first one that has the whole quantity gets the
    /// hold. A line that moves units may have none: it then takes from all holds of the
    /// variant, the lowest warehouse first.
    pub warehouse_ids: Vec<Id>,
    /// The number of units.
    pub quantity: Quantity,
    /// A warehouse is skipped if fewer than this many units would stay available there.
    pub keep: Option<Quantity>,
    /// A lock is rejected if the customer would then have more units of the product. Other verbs
    /// ignore it.
    pub limit: Option<Quantity>,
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
            limit: None,
        }
    }

    /// Replaces the warehouse by several, which are tried in this order.
    #[cfg(feature = "internals")]
    #[must_use]
    pub fn warehouses(mut self, warehouse_ids: impl IntoIterator<Item = Id>) -> Self {
        self.warehouse_ids = warehouse_ids.into_iter().collect();
        self
    }

    /// Sets how many units must stay available.
    #[cfg(feature = "internals")]
    #[must_use]
    pub fn keep(mut self, keep: Quantity) -> Self {
        self.keep = Some(keep);
        self
    }

    /// Converts this line into a `lock` change that has no order id yet.
    pub(crate) fn to_lock_change(&self) -> Result<Change, InvalidRequest> {
        let mut change =
            Change::lock_in_first_of(self.variant_id, &self.warehouse_ids, self.quantity)?;
        change.keep = self.keep;
        change.limit = self.limit;
        change.check()?;
        Ok(change)
    }

    /// Validates this line and converts it into the units that a move or a return takes.
    fn to_portion(&self) -> Result<Portion, InvalidRequest> {
        let count = self.warehouse_ids.len();
        if count > MAX_WAREHOUSES {
            return Err(InvalidRequest::Warehouses { count });
        }
        self.quantity.for_operation(Operation::Lock)?;
        Ok(Portion {
            variant_id: self.variant_id,
            warehouse_ids: self.warehouse_ids.clone(),
            quantity: self.quantity,
            keep: self.keep,
        })
    }
}

impl OrderRequest {
    /// Makes a request with a new id.
    #[must_use]
    pub fn new(order_id: OrderId, verb: Verb) -> Self {
        Self {
            request_id: RequestId::generate(),
            order_id,
            verb,
            reason: None,
            reference: None,
            lines: None,
            customer: None,
            replace: false,
        }
    }

    /// Sets the id.
    #[must_use]
    pub fn id(mut self, request_id: RequestId) -> Self {
        self.request_id = request_id;
        self
    }

    /// Returns the record of each line, using the first warehouse that the line names.
    pub(crate) fn first_key_of_each_line(&self) -> Vec<StockKey> {
        let lines = match &self.verb {
            Verb::Lock { lines, .. } => lines,
            _ => self.lines.as_deref().unwrap_or_default(),
        };
        let key = |line: &OrderLine| StockKey {
            variant_id: line.variant_id,
            warehouse_id: line.warehouse_ids.first().copied().unwrap_or_default(),
        };
        lines.iter().map(key).collect()
    }

    /// Builds the [`Request`] that a repository runs. It names the records of the lines, but not
    /// yet the records of the order's holds.
    pub(crate) fn to_request(&self) -> Result<Request, InvalidRequest> {
        let customer = self.customer.as_deref().map(Customer::new).transpose()?;
        let changes = match &self.verb {
            Verb::Lock { lines, .. } if self.replace && lines.is_empty() => {
                return Err(InvalidRequest::EmptyCart);
            }
            Verb::Lock { lines, expires_in } => self.lock_changes(lines, *expires_in)?,
            _ if self.replace => return Err(InvalidRequest::ReplaceWithoutLock),
            _ if customer.is_some() => return Err(InvalidRequest::CustomerWithoutLock),
            _ => Vec::new(),
        };
        let mut request = Request::with_id(self.request_id.clone(), changes);
        request.order = Some(Box::new(WholeOrder {
            order_id: self.order_id.clone(),
            kind: self.order_kind(customer)?,
            note: self.note(),
            keys: Vec::new(),
        }));
        Ok(request)
    }

    fn order_kind(&self, customer: Option<Customer>) -> Result<OrderKind, InvalidRequest> {
        let lines = self.lines_to_move()?;
        let moving = |movement, lines| OrderKind::Move { movement, lines };
        Ok(match self.verb {
            Verb::Lock { .. } if self.replace => OrderKind::Replace { customer },
            Verb::Lock { .. } => OrderKind::Lock { customer },
            Verb::Reserve => moving(Movement::Reserve, lines),
            Verb::Unlock => moving(Movement::Unlock, lines),
            Verb::Release => moving(Movement::Release, lines),
            Verb::Deduct => moving(Movement::Deduct, lines),
            Verb::Extend(expires_in) => OrderKind::Extend { expires_in },
            Verb::Return => OrderKind::Return { lines },
            Verb::Cancel => OrderKind::Cancel,
        })
    }

    fn note(&self) -> Note {
        let reason = match self.verb {
            Verb::Lock { .. } => return Note::default(),
            Verb::Return => self
                .reason
                .clone()
                .or_else(|| Some(Reason::default_for_return())),
            _ => self.reason.clone(),
        };
        Note {
            reason,
            reference: self.reference.clone(),
            asked: None,
        }
    }

    fn lines_to_move(&self) -> Result<Vec<Portion>, InvalidRequest> {
        match (&self.verb, &self.lines) {
            (Verb::Return, None) => Err(InvalidRequest::Lines { count: 0 }),
            (_, None) => Ok(Vec::new()),
            (Verb::Lock { .. } | Verb::Extend(_) | Verb::Cancel, Some(_)) => {
                Err(InvalidRequest::LinesWithoutMove)
            }
            (_, Some(lines)) => {
                check_line_count(lines)?;
                lines.iter().map(OrderLine::to_portion).collect()
            }
        }
    }

    fn lock_changes(
        &self,
        lines: &[OrderLine],
        expires_in: Option<ExpiresIn>,
    ) -> Result<Vec<Change>, InvalidRequest> {
        check_line_count(lines)?;
        if self.customer.is_none() && lines.iter().any(|line| line.limit.is_some()) {
            return Err(InvalidRequest::NoCustomer);
        }
        let lock = |line: &OrderLine| {
            Ok(Change {
                order_id: Some(self.order_id.clone()),
                expires_in,
                reason: self.reason.clone(),
                reference: self.reference.clone(),
                ..line.to_lock_change()?
            })
        };
        lines.iter().map(lock).collect()
    }
}

fn check_line_count(lines: &[OrderLine]) -> Result<(), InvalidRequest> {
    match lines.len() {
        1..=MAX_ORDER_RECORDS => Ok(()),
        count => Err(InvalidRequest::Lines { count }),
    }
}
