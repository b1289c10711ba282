//! The units that orders hold, and the effect of a change on levels and holds. All repositories
//! share this arithmetic, which does no I/O.
//!
//! A lock with an order id opens a hold, or adds to one. From then on, operations with this order
//! id move only units of its hold: unlock and reserve take its locked units, release and deduct its
//! reserved ones. Operations without an order id cannot take units of open holds. `add` and `reset`
//! ignore holds, even if they name an order.
//!
//! A hold may expire while it has locked units. It ends only when a request has unlocked them
//! ([`Hold::expire`]), so a payment that commits before that still counts. The order keeps its paid
//! units. A later lock opens the hold again.

use std::time::SystemTime;

use crate::domain::levels::{LevelsError, StockLevels};
use crate::domain::operation::{MAX_INTEGER, Operation, Quantity, StockKey};
use crate::domain::record::StockRow;
use crate::domain::request::{Change, ExpiresIn, OrderId, Request, RequestId};
use crate::failpoint::planted;

pub use crate::domain::held::Held;
pub(crate) use crate::domain::rejection_reason::RejectionReason;

/// Whether anything is left of a hold, and if not, why.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum HoldState {
    /// The order holds units.
    Open,
    /// Nothing is left of it.
    Closed,
    /// Nothing is left of it, because it was not paid in time.
    Expired,
}

impl HoldState {
    /// Every state.
    pub const ALL: [Self; 3] = [Self::Open, Self::Closed, Self::Expired];

    /// The name used in responses and the database.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Closed => "closed",
            Self::Expired => "expired",
        }
    }
}

/// When a hold expires.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Expiry {
    /// It does not expire.
    Never,
    /// At this moment, by the database's clock.
    At(SystemTime),
    /// This long after it is stored.
    In(ExpiresIn),
}

/// What an order holds of a record.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Hold {
    /// The number in the database. `None` until it is stored.
    pub id: Option<u64>,
    /// The order that holds the units.
    pub order_id: OrderId,
    /// The number of the record.
    pub stock_id: u64,
    /// The key of the record.
    pub key: StockKey,
    /// The units that the order holds.
    pub held: Held,
    /// Whether the order still holds units, and if not, why.
    pub state: HoldState,
    /// When the locked units expire.
    pub expiry: Expiry,
    /// Whether locked units of the hold have expired since the order was last replaced or
    /// cancelled. Units that were paid for before the expiry are still held.
    pub lapsed: bool,
}

/// Units of a record that have expired, and that the order has not locked again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct ExpiredLine {
    /// The record.
    pub key: StockKey,
    /// The number of units, or `None` if an older version has changed the hold.
    pub quantity: Option<u64>,
}

impl Hold {
    /// When the locked units expire, if this is stored.
    #[must_use]
    pub fn ends_at(&self) -> Option<SystemTime> {
        match self.expiry {
            Expiry::At(moment) => Some(moment),
            _ => None,
        }
    }

    /// Returns the request that unlocks the expired units. It is applied only once, even if several
    /// instances send it. If the hold has changed meanwhile, it is rejected. Returns `None` for a
    /// hold that does not expire.
    #[must_use]
    pub fn expire(&self) -> Option<Request> {
        Self::request_to_expire_all(std::slice::from_ref(self))
    }

    /// Like [`expire`](Self::expire), for several holds: all or nothing.
    pub(crate) fn request_to_expire_all(holds: &[Self]) -> Option<Request> {
        let first = holds.first()?;
        let (id, ended_at) = (first.id?, first.ends_at()?);
        // NOTE: these ids are stored, and must not change. If two instances both expire the hold,
        // they use the same id. The second request then counts as a retry, so the units are
        // unlocked only once.
        let request_id = match holds.len() {
            1 => RequestId::for_expiry(id, ended_at, first.held.locked),
            count => RequestId::for_expiry(id, ended_at, format_args!("x{count}")),
        };
        let changes = holds.iter().map(Self::expiry_change);
        Some(Request::with_id(
            request_id,
            changes.collect::<Option<_>>()?,
        ))
    }

    fn expiry_change(&self) -> Option<Change> {
        let quantity = Quantity::new(self.held.locked).ok()?;
        let mut change =
            Change::new(self.key, Operation::Unlock, quantity).order(self.order_id.clone());
        change.expired_at = Some(self.ends_at()?);
        Some(change)
    }

    /// Returns the order's hold after `change`. `hold` is `None` if the order had no hold on this
    /// record.
    fn after_change(
        hold: Option<&Self>,
        stock_id: u64,
        order_id: &OrderId,
        change: &Change,
    ) -> Result<Self, RejectionReason> {
        let (operation, quantity) = (change.operation, change.quantity.get());
        let Some(hold) = hold.filter(|hold| hold.state == HoldState::Open) else {
            return Self::open(hold, stock_id, order_id, change);
        };
        if let Some(ended_at) = change.expired_at
            && (hold.ends_at() != Some(ended_at) || hold.held.locked != quantity)
        {
            return Err(RejectionReason::HoldChanged {
                order_id: order_id.clone(),
            });
        }
        let mut held = hold
            .held
            .apply(operation, quantity)
            .ok_or_else(|| hold.too_few_held_error(operation, quantity))?;
        if change.expired_at.is_some() && planted("holds-kept-when-over") {
            held = hold.held;
        }
        let state = match (held == Held::default(), change.expired_at) {
            (false, _) => HoldState::Open,
            (true, None) => HoldState::Closed,
            (true, Some(_)) => HoldState::Expired,
        };
        let expiry = match (held.locked, change.expires_in) {
            // Clear the expiry if no units are locked, because only locked units can expire.
            (0, _) => Expiry::Never,
            (_, Some(expires_in)) => Expiry::In(expires_in),
            (_, None) => hold.expiry,
        };
        Ok(Self {
            held,
            state,
            expiry,
            lapsed: hold.lapsed || change.expired_at.is_some(),
            ..hold.clone()
        })
    }

    /// Returns the error for a request that needs more units than the order holds, possibly because
    /// some have expired.
    fn too_few_held_error(&self, operation: Operation, quantity: u64) -> RejectionReason {
        let order_id = self.order_id.clone();
        match operation {
            Operation::Unlock | Operation::Reserve if self.lapsed => {
                RejectionReason::HoldExpired { order_id }
            }
            _ => RejectionReason::HoldExceeded {
                order_id,
                held: self.held,
                operation,
                quantity,
            },
        }
    }

    /// Opens a hold for an order that currently holds no units of this record. Fails unless the
    /// change is a lock.
    fn open(
        closed: Option<&Self>,
        stock_id: u64,
        order_id: &OrderId,
        change: &Change,
    ) -> Result<Self, RejectionReason> {
        if change.operation != Operation::Lock {
            return Err(match closed {
                None => RejectionReason::HoldNotFound {
                    order_id: order_id.clone(),
                },
                Some(_) if change.expired_at.is_some() => RejectionReason::HoldChanged {
                    order_id: order_id.clone(),
                },
                Some(hold) if hold.state == HoldState::Expired => RejectionReason::HoldExpired {
                    order_id: order_id.clone(),
                },
                Some(hold) => hold.too_few_held_error(change.operation, change.quantity.get()),
            });
        }
        Ok(Self {
            id: closed.and_then(|hold| hold.id),
            order_id: order_id.clone(),
            stock_id,
            key: change.key,
            held: Held {
                locked: change.quantity.get(),
                reserved: 0,
            },
            state: HoldState::Open,
            expiry: change.expires_in.map_or(Expiry::Never, Expiry::In),
            lapsed: closed.is_some_and(|hold| hold.lapsed),
        })
    }
}

/// Applies a change to the levels of a record, to the sum of its open holds, and to the hold of the
/// order, if one is named.
pub(crate) fn apply_change(
    row: &StockRow,
    hold: Option<&Hold>,
    change: &Change,
) -> Result<(StockLevels, Held, Option<Hold>), RejectionReason> {
    let (before, operation, quantity) = (row.record.levels, change.operation, change.quantity);
    let Some(order_id) = change.hold_of() else {
        let levels = before.apply(operation, quantity)?;
        if row.held.fits_within_levels(levels) {
            return Ok((levels, row.held, None));
        }
        let all = Held {
            locked: before.locked(),
            reserved: before.reserved(),
        };
        let ((units, level), (held, _)) = (
            all.source_level(operation),
            row.held.source_level(operation),
        );
        return Err(RejectionReason::IsHeld {
            units,
            level,
            held,
            quantity: quantity.get(),
        });
    };
    if change.is_empty_cancellation() {
        return Ok((before, row.held, None));
    }
    // Check the units that this order holds before the totals of the stock record, because the
    // first check gives the more precise error. For example, if the order's lock has expired, both
    // checks fail, but only the hold shows that it expired.
    let hold = Hold::after_change(hold, row.record.id, order_id, change)?;
    if change.only_sets_expiry() {
        return Ok((before, row.held, Some(hold)));
    }
    let levels = before.apply(operation, quantity)?;
    let held = row
        .held
        .apply(operation, quantity.get())
        .filter(|held| held.fits_within_levels(levels));
    // `row.held` is the sum of the units that all orders hold in this record. Report an overflow if
    // the change cannot be applied to that sum. Only a damaged row causes this, because the sum
    // includes this order's hold, which has just passed the same change.
    let held = held.ok_or(LevelsError::Overflow {
        stock: levels.stock(),
        quantity: MAX_INTEGER,
    })?;
    if planted("held-sums-not-moved") {
        return Ok((levels, row.held, Some(hold)));
    }
    Ok((levels, held, Some(hold)))
}

impl Change {
    /// The order whose hold must be read before this change, if there is one. `add` and `reset`
    /// move no units of orders.
    #[must_use]
    pub(crate) fn hold_of(&self) -> Option<&OrderId> {
        self.order_id
            .as_ref()
            .filter(|_| !matches!(self.operation, Operation::Add | Operation::Reset))
    }
}
