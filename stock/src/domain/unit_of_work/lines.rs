//! Moves the units that the lines of a request name. If some of those units have expired, a payment
//! locks them again.

use std::collections::BTreeSet;

use super::draft::{Draft, Edits};
use super::rejection::{Rejection, RejectionWithLine};
use crate::domain::hold::{Held, HoldState, RejectionReason};
use crate::domain::hold_row::{HoldRow, lost_units_per_hold};
use crate::domain::levels::LevelsError;
use crate::domain::operation::{Operation, Quantity, StockKey};
use crate::domain::request::{Change, OrderKind, Portion, WholeOrder};

/// A line of a request.
#[derive(Clone, Copy)]
struct RequestLine<'a> {
    order: &'a WholeOrder,
    index: usize,
    portion: &'a Portion,
}

impl WholeOrder {
    /// Returns the records that the lines need: where the order holds a line's variant, and where a
    /// payment may lock lost units again.
    pub(crate) fn records_needed_by_lines(&self, holds: &[&HoldRow]) -> Vec<StockKey> {
        let variants: BTreeSet<_> = self
            .kind
            .lines()
            .iter()
            .map(|line| line.variant_id)
            .collect();
        let mut keys: Vec<_> = holds.iter().map(|row| row.hold.key).collect();
        keys.retain(|key| variants.contains(&key.variant_id));
        if self.is_payment_of_lines() {
            let lost = holds.iter().filter(|row| row.has_lost_or_replaced_units());
            let lost: BTreeSet<_> = lost.map(|row| row.hold.key.variant_id).collect();
            let late = self
                .kind
                .lines()
                .iter()
                .filter(|line| lost.contains(&line.variant_id));
            keys.extend(late.flat_map(Portion::keys));
        }
        keys
    }

    /// Whether the request may lock lost units again.
    pub(crate) fn is_payment_of_lines(&self) -> bool {
        self.kind.is_payment() && !self.kind.lines().is_empty()
    }
}

impl Draft<'_> {
    /// Moves the units of each line, in the order of the request. If a line is rejected because an
    /// earlier one may have taken its units, starts over with the lines that have the fewest
    /// warehouses.
    ///
    /// The request's own line order is tried first, because it reproduces the choices that a lock
    /// with the same lines made.
    ///
    /// NOTE: the draft must have no edits yet.
    pub(super) fn move_lines(&mut self, order: &WholeOrder) -> Result<(), RejectionWithLine> {
        let needed = order.records_needed_by_lines(&self.holds_of(&order.order_id));
        order.require_rows_locked(&self.request.keys(), needed.into_iter())?;
        let line = |(index, portion)| RequestLine {
            order,
            index,
            portion,
        };
        let mut lines: Vec<_> = order.kind.lines().iter().enumerate().map(line).collect();
        match self.move_lines_in_order(&lines) {
            Err(rejected) if follows_line_with_more_warehouses(&rejected, &lines) => {
                self.edits = Edits::default();
                lines.sort_by_key(|line| line.warehouse_count());
                self.move_lines_in_order(&lines)
            }
            moved => moved,
        }
    }

    fn move_lines_in_order(&mut self, lines: &[RequestLine<'_>]) -> Result<(), RejectionWithLine> {
        for &line in lines {
            self.move_line(line)
                .map_err(|error| error.at_line(line.index))?;
        }
        Ok(())
    }

    fn move_line(&mut self, line: RequestLine<'_>) -> Result<(), Rejection> {
        let holds = self.holds_of_variant(&line.order.order_id, line.portion.variant_id);
        let mut missing = line.portion.quantity.get();
        let mut moves = Vec::new();
        for row in line.holds_in_taking_order(&holds) {
            let units = missing.min(line.movable_units(row));
            moves.extend((units > 0).then_some((row.hold.key, units)));
            missing -= units;
        }
        let keys = holds.iter().map(|row| row.hold.key);
        let lost: Vec<_> = keys.zip(lost_units_per_hold(&holds)).collect();
        let may_be_late = line.order.kind.is_payment()
            && holds.iter().all(|row| row.totals.is_some())
            && missing <= lost.iter().map(|(_, units)| units).sum();
        if missing > 0 && !may_be_late {
            return Err(line.shortage_error(&holds));
        }
        for (key, units) in moves {
            self.move_units(line, key, units)?;
        }
        if missing > 0 {
            self.relock_and_pay_lost_units(line, missing, lost)?;
        }
        Ok(())
    }

    fn move_units(
        &mut self,
        line: RequestLine<'_>,
        key: StockKey,
        units: u64,
    ) -> Result<(), Rejection> {
        let change = Change::new(key, line.order.kind.operation(), line.to_quantity(units)?);
        self.apply(line.index, &line.order.add_order_details(change))?;
        // If the customer returns goods, add them to the order's total of returned units here. The
        // call above applies a return as a plain `add` to the stock, which does not update the
        // order.
        if line.is_return()
            && let Some(mut row) = self.hold(&line.order.order_id, key).cloned()
            && let Some(totals) = &mut row.totals
        {
            totals.returned += units;
            self.put_hold(row);
        }
        Ok(())
    }

    /// Locks `missing` units again, and pays them. `lost` has the lost units of each record of the
    /// variant.
    fn relock_and_pay_lost_units(
        &mut self,
        line: RequestLine<'_>,
        mut missing: u64,
        mut lost: Vec<(StockKey, u64)>,
    ) -> Result<(), Rejection> {
        let portion = line.portion;
        if !portion.warehouse_ids.is_empty() {
            let quantity = line.to_quantity(missing)?;
            let lock =
                Change::lock_in_first_of(portion.variant_id, &portion.warehouse_ids, quantity);
            let key = portion.first_key();
            lost.retain(|(key, _)| portion.warehouse_ids.contains(&key.warehouse_id));
            let is_spread = lost.len() > 1 && missing <= lost.iter().map(|(_, units)| units).sum();
            match self.lock_and_pay(line, lock.map_err(|_| Rejection::NotFound { key })?) {
                Ok(()) => missing = 0,
                // This payment arrived after the order's units had expired, and no single warehouse
                // can supply them all again. The order had held them in several warehouses, so it
                // may be split again: ignore the rejection, and let the loop below take the units
                // from each of those warehouses.
                Err(Rejection::NotAllowed { .. }) if is_spread => {}
                Err(rejection) => return Err(rejection),
            }
        }
        // Take the missing units from the stock records in which the order's units expired. Start
        // with the records that still have enough available units, because a record with too few
        // fails the whole payment.
        let kept = portion.keep.map_or(0, Quantity::get);
        lost.sort_by_key(|&(key, units)| self.available(key) < Some(units.min(missing) + kept));
        for (key, units) in lost {
            let units = units.min(missing);
            if units > 0 {
                let lock = Change::new(key, Operation::Lock, line.to_quantity(units)?);
                self.lock_and_pay(line, lock)?;
                missing -= units;
            }
        }
        self.settle_losses_after_late_payment(line.order, portion.variant_id);
        Ok(())
    }

    fn lock_and_pay(&mut self, line: RequestLine<'_>, mut lock: Change) -> Result<(), Rejection> {
        let units = lock.quantity.get();
        lock.keep = line.portion.keep;
        let key = self.apply(line.index, &line.order.add_order_details(lock))?;
        self.move_units(line, key, units)
    }
}

impl RequestLine<'_> {
    /// The number of warehouses that the line may take from. A line that names none may take from
    /// all.
    fn warehouse_count(self) -> usize {
        match self.portion.warehouse_ids.len() {
            0 => usize::MAX,
            count => count,
        }
    }

    /// Returns the holds in the warehouses that the line names, in the order it names them. Returns
    /// all holds if it names none.
    fn holds_in_named_warehouses<'h>(self, holds: &[&'h HoldRow]) -> Vec<&'h HoldRow> {
        let warehouses = &self.portion.warehouse_ids;
        let rank = |row: &HoldRow| {
            warehouses
                .iter()
                .position(|id| *id == row.hold.key.warehouse_id)
        };
        let mut named = holds.to_vec();
        named.retain(|row| warehouses.is_empty() || rank(row).is_some());
        named.sort_by_key(|row| rank(row));
        named
    }

    /// Returns the holds in the order in which the line takes from them. A line with several
    /// warehouses prefers one that has the whole quantity, as its lock did, so that it leaves the
    /// units of other lines alone.
    fn holds_in_taking_order<'h>(self, holds: &[&'h HoldRow]) -> Vec<&'h HoldRow> {
        let mut named = self.holds_in_named_warehouses(holds);
        if self.portion.warehouse_ids.len() > 1 {
            named.sort_by_key(|row| self.movable_units(row) < self.portion.quantity.get());
        }
        named
    }

    fn is_return(self) -> bool {
        matches!(self.order.kind, OrderKind::Return { .. })
    }

    /// The units of a hold that the line can move.
    fn movable_units(self, row: &HoldRow) -> u64 {
        if self.is_return() {
            return row.returnable_units();
        }
        row.hold.held.source_level(self.order.kind.operation()).0
    }

    fn to_quantity(self, units: u64) -> Result<Quantity, Rejection> {
        let key = self.portion.first_key();
        Quantity::new(units).map_err(|error| Rejection::not_allowed(key, LevelsError::from(error)))
    }

    /// Returns the rejection that explains why the variant's holds cannot supply this line's units.
    fn shortage_error(self, holds: &[&HoldRow]) -> Rejection {
        let order_id = self.order.order_id.clone();
        let operation = self.order.kind.operation();
        let quantity = self.portion.quantity.get();
        let named = self.holds_in_named_warehouses(holds);
        let is_unknown = |holds: &[&HoldRow]| holds.iter().any(|row| row.totals.is_none());
        let has_lapsed = named.iter().any(|row| row.hold.lapsed);
        let is_unpaid = named.iter().all(|row| row.hold.state == HoldState::Expired);
        let reason = match operation {
            Operation::Reserve if is_unknown(holds) => RejectionReason::LostUnknown { order_id },
            _ if named.is_empty() && self.is_return() => {
                RejectionReason::NothingToReturn { order_id }
            }
            _ if named.is_empty() => RejectionReason::HoldNotFound { order_id },
            _ if self.is_return() && is_unknown(&named) => {
                RejectionReason::ShippedUnknown { order_id }
            }
            _ if self.is_return() => RejectionReason::ReturnExceeded {
                order_id,
                returnable: named.iter().map(|row| row.returnable_units()).sum(),
                quantity,
            },
            Operation::Unlock if has_lapsed => RejectionReason::HoldExpired { order_id },
            _ if is_unpaid && operation != Operation::Reserve => {
                RejectionReason::HoldExpired { order_id }
            }
            _ => RejectionReason::HoldExceeded {
                order_id,
                held: Held {
                    locked: named.iter().map(|row| row.hold.held.locked).sum(),
                    reserved: named.iter().map(|row| row.hold.held.reserved).sum(),
                },
                operation,
                quantity,
            },
        };
        let key = named.first().map(|row| row.hold.key);
        Rejection::not_allowed(key.unwrap_or_else(|| self.portion.first_key()), reason)
    }
}

/// Whether the rejected line lacks units, and an earlier line of its variant has more warehouses to
/// take from.
fn follows_line_with_more_warehouses(
    rejected: &RejectionWithLine,
    lines: &[RequestLine<'_>],
) -> bool {
    let (Rejection::NotAllowed { .. }, Some(index)) = (&rejected.rejection, rejected.line) else {
        return false;
    };
    let line = lines[index];
    lines[..index].iter().any(|earlier| {
        earlier.portion.variant_id == line.portion.variant_id
            && earlier.warehouse_count() > line.warehouse_count()
    })
}
