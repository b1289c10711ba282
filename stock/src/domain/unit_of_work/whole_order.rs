//! Which units a request for a whole order moves, and when it is rejected.

use super::rejection::Rejection;
use crate::domain::hold::{Held, Hold, HoldState, RejectionReason};
use crate::domain::hold_row::HoldRow;
use crate::domain::levels::LevelsError;
use crate::domain::operation::{Operation, Quantity, StockKey};
use crate::domain::request::{Change, MAX_CHANGES, MAX_ORDER_RECORDS, OrderKind, WholeOrder};
use crate::failpoint::planted;

impl WholeOrder {
    /// Returns the changes of an extension, or of a move without lines: one for each hold that has
    /// units to extend or to move, sorted by record. `holds` must include at least the order's
    /// holds that are open or lapsed.
    pub(crate) fn changes_derived_from_holds(
        &self,
        holds: &[&HoldRow],
    ) -> Result<Vec<Change>, Rejection> {
        let is_extension = matches!(self.kind, OrderKind::Extend { .. });
        // Applying a payment or an extension to the other holds would hide that the order has lost
        // units, which someone else may have bought. Units that were locked since do not help,
        // because the customer may want them in addition to the lost ones.
        if (self.kind.is_payment() || is_extension)
            && let Some(row) = holds.iter().find(|row| row.hold.lapsed)
        {
            return Err(hold_expired_error(&row.hold));
        }
        let holds: Vec<_> = holds.iter().map(|row| &row.hold).collect();
        let mut changes = Vec::new();
        for hold in &holds {
            let units = match hold.held.source_level(self.kind.operation()) {
                (0, _) => continue,
                _ if is_extension => 0,
                (units, _) => units,
            };
            let quantity = Quantity::new(units)
                .map_err(|error| Rejection::not_allowed(hold.key, LevelsError::from(error)))?;
            changes.push(self.change_for_hold(hold.key, quantity));
        }
        if changes.is_empty() {
            return Err(self.nothing_to_move_error(&holds));
        }
        // Allow up to `MAX_CHANGES` records here, which is more than a request may lock for one
        // order. An order can exceed that smaller limit through concurrent requests, or through
        // requests that Redis accepted before the database saw them. Such an order must still be
        // usable.
        self.check_record_count_within(changes.len(), MAX_CHANGES)?;
        changes.sort_unstable_by_key(|change| change.key);
        if planted("orders-moved-in-part") {
            changes.truncate(1);
        }
        Ok(changes)
    }

    fn nothing_to_move_error(&self, holds: &[&Hold]) -> Rejection {
        let operation = self.kind.operation();
        // The order has no units for this operation. Report "expired" for an unlock if a hold has
        // expired. A release or a deduction needs paid units, which never expire. So report
        // "expired" for these two only if the whole order expired unpaid.
        let is_unpaid = holds.iter().all(|hold| hold.state == HoldState::Expired);
        let lapsed = holds.iter().find(|hold| hold.lapsed);
        match lapsed {
            Some(hold) if operation == Operation::Unlock || is_unpaid => hold_expired_error(hold),
            _ => Rejection::NothingHeld {
                order_id: self.order_id.clone(),
                level: Held::default().source_level(operation).1,
            },
        }
    }

    /// Rejects a lock that leaves the order with too many records.
    pub(super) fn check_record_count(&self, count: usize) -> Result<(), Rejection> {
        self.check_record_count_within(count, MAX_ORDER_RECORDS)
    }

    pub(super) fn check_record_count_within(
        &self,
        count: usize,
        most: usize,
    ) -> Result<(), Rejection> {
        if count <= most {
            return Ok(());
        }
        Err(Rejection::OrderTooLarge {
            order_id: self.order_id.clone(),
            count,
            most,
        })
    }

    /// Fails with `OrderChanged`, which makes the request start over, unless the rows of all
    /// `needed` records are locked. `locked` must be sorted.
    pub(super) fn require_rows_locked(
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

fn hold_expired_error(hold: &Hold) -> Rejection {
    let order_id = hold.order_id.clone();
    Rejection::not_allowed(hold.key, RejectionReason::HoldExpired { order_id })
}
