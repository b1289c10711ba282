//! Which units a request for a whole order moves, and when it is refused.

use super::rejection::Rejection;
use crate::domain::hold::{Held, Hold, HoldState, Refusal};
use crate::domain::hold_row::HoldRow;
use crate::domain::levels::LevelsError;
use crate::domain::operation::{Operation, Quantity, StockKey};
use crate::domain::request::{Change, MAX_CHANGES, MAX_ORDER_RECORDS, OrderId, Step, WholeOrder};
use crate::failpoint::planted;

impl Step {
    /// One change for each hold that has units in the state that the step takes from, sorted by record. `holds` has
    /// at least the open and the lapsed holds of the order.
    pub(crate) fn changes(
        &self,
        order_id: &OrderId,
        holds: &[&HoldRow],
    ) -> Result<Vec<Change>, Rejection> {
        let holds: Vec<_> = holds.iter().map(|row| &row.hold).collect();
        // A payment or an extension of the rest would hide that the order has lost units.
        if matches!(self.operation, Operation::Reserve | Operation::Lock)
            && let Some(hold) = holds.iter().find(|hold| hold.lapsed)
        {
            return Err(expired(hold));
        }
        let mut changes = Vec::new();
        for hold in &holds {
            let units = match hold.held.source(self.operation) {
                (0, _) => continue,
                _ if self.operation == Operation::Lock => 0,
                (units, _) => units,
            };
            let quantity = Quantity::new(units)
                .map_err(|error| Rejection::refused(hold.key, LevelsError::from(error)))?;
            changes.push(self.change(order_id, hold.key, quantity));
        }
        if changes.is_empty() {
            return Err(self.nothing_to_move(order_id, &holds));
        }
        // Concurrent locks, and those that wait in Redis, can take an order past the limit of a lock.
        check_size(order_id, changes.len(), MAX_CHANGES)?;
        changes.sort_unstable_by_key(|change| change.key);
        if planted("orders-moved-in-part") {
            changes.truncate(1);
        }
        Ok(changes)
    }

    fn nothing_to_move(&self, order_id: &OrderId, holds: &[&Hold]) -> Rejection {
        // Paid units do not expire. So an expiry explains their absence only if the order was never paid.
        let is_unpaid = holds.iter().all(|hold| hold.state == HoldState::Expired);
        let lapsed = holds.iter().find(|hold| hold.lapsed);
        match lapsed {
            Some(hold) if self.operation == Operation::Unlock || is_unpaid => expired(hold),
            _ => Rejection::NothingHeld {
                order_id: order_id.clone(),
                level: Held::default().source(self.operation).1,
            },
        }
    }
}

impl WholeOrder {
    /// Refuses a lock that leaves the order with too many records.
    pub(super) fn check_size(&self, count: usize) -> Result<(), Rejection> {
        self.check_size_within(count, MAX_ORDER_RECORDS)
    }

    pub(super) fn check_size_within(&self, count: usize, most: usize) -> Result<(), Rejection> {
        check_size(&self.order_id, count, most)
    }

    /// Has the request start over unless it has locked all `needed` records. `locked` must be sorted.
    pub(super) fn require_locked(
        &self,
        locked: &[StockKey],
        needed: impl Iterator<Item = StockKey>,
    ) -> Result<(), Rejection> {
        let keys: Vec<_> = needed.collect();
        if keys.iter().all(|key| locked.binary_search(key).is_ok()) {
            return Ok(());
        }
        Err(Rejection::OrderChanged {
            order_id: self.order_id.clone(),
            keys,
        })
    }
}

fn check_size(order_id: &OrderId, count: usize, most: usize) -> Result<(), Rejection> {
    if count <= most {
        return Ok(());
    }
    Err(Rejection::OrderTooLarge {
        order_id: order_id.clone(),
        count,
        most,
    })
}

fn expired(hold: &Hold) -> Rejection {
    let order_id = hold.order_id.clone();
    Rejection::refused(hold.key, Refusal::HoldExpired { order_id })
}
