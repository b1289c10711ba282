//! Replaces an order's locked units with a new cart, or cancels the order.
//!
//! Both log only the difference. A cart that goes from three shirts to two has one entry, an
//! `unlock` of one shirt. So the two other shirts never become available, and the order's totals
//! count one cancelled unit.
//!
//! An unchanged line only renews its hold. The first line is logged even then, as a `lock` of zero
//! units, because retries are recognized by the request id in the log.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::draft::Draft;
use super::rejection::{Rejection, RejectionWithLine};
use super::short_lines::lock_each_line;
use crate::domain::customer::CustomerRow;
use crate::domain::hold::{Expiry, HoldState, RejectionReason};
use crate::domain::hold_row::HoldRow;
use crate::domain::levels::LevelsError;
use crate::domain::operation::{Id, Operation, Quantity, StockKey};
use crate::domain::request::{Change, Intent, MAX_CHANGES, OrderKind, WholeOrder};

/// For each record, the units that the order has locked and that no line of the new cart has taken
/// yet.
type UnassignedLockedUnits = BTreeMap<StockKey, u64>;

impl WholeOrder {
    /// The records whose holds a replacement or a cancellation has to write.
    pub(crate) fn records_to_clear(&self, holds: &[&HoldRow]) -> Vec<StockKey> {
        let is_cancellation = self.kind == OrderKind::Cancel;
        let is_affected = |row: &&&HoldRow| {
            let held = row.hold.held;
            held.locked > 0 || has_expired_units(row) || (is_cancellation && held.reserved > 0)
        };
        let mut keys = Vec::from_iter(holds.iter().filter(is_affected).map(|row| row.hold.key));
        // A cancellation is logged even if the order holds no units any more, and each log entry
        // needs a stock record. Add the order's first record for that case.
        if is_cancellation && holds.iter().all(|row| row.hold.state != HoldState::Open) {
            keys.splice(..0, holds.first().map(|row| row.hold.key));
        }
        keys
    }
}

impl Draft<'_> {
    /// Replaces everything that the order has locked with the lines of the request. The log gets
    /// one entry for the first line and for each changed one, with the line's index as its
    /// position, and then one for each record that has units left over.
    pub(super) fn replace_cart(&mut self, order: &WholeOrder) -> Result<(), RejectionWithLine> {
        let lines = &self.request.changes;
        self.give_up_expired_units(order)?;
        let holds = self.holds_of(&order.order_id);
        let mut spare = UnassignedLockedUnits::from_iter(
            holds.iter().map(|row| (row.hold.key, row.hold.held.locked)),
        );
        let mut claims = assign_spare_units(lines, &mut spare);
        let last_lines: BTreeMap<Id, usize> = lines
            .iter()
            .map(|line| line.key.variant_id)
            .zip(0..)
            .collect();

        lock_each_line(lines, |index, line| {
            let (claimed_key, claimed) = &mut claims[index];
            *spare.entry(*claimed_key).or_default() += std::mem::take(claimed);
            let is_last = last_lines[&line.key.variant_id] == index;
            let change = self.choose_record_and_change(line, &mut spare, is_last)?;
            let key = if index > 0 && change.only_sets_expiry() {
                self.apply_without_entry(index, &change)?
            } else {
                self.apply(index, &change)?
            };
            if let Some(mut row) = self.hold(&order.order_id, key).cloned() {
                row.hold.expiry = line.expires_in.map_or(Expiry::Never, Expiry::In);
                self.put_hold(row);
            }
            Ok(())
        })?;
        if let Some(line) = lines.first() {
            for (key, units) in spare.into_iter().filter(|(_, units)| *units > 0) {
                self.apply(
                    lines.len(),
                    &change_on_behalf_of_line(line, key, Operation::Unlock, units)?,
                )?;
            }
        }

        let holds = self.holds_of(&order.order_id);
        order.check_record_count(
            holds
                .iter()
                .filter(|row| row.hold.state == HoldState::Open)
                .count(),
        )?;
        let revisions = self
            .state
            .customer_rows(&order.order_id.cart_revisions_id());
        let next = revisions.last().map_or(0, |row| row.position + 1);
        self.edits
            .customer_rows
            .push(CustomerRow::for_cart_revision(&order.order_id, next));
        Ok(())
    }

    /// Chooses the record for a line, and uses up the order's spare units in it. Returns the change
    /// that makes up the difference.
    ///
    /// The last line of a variant also unlocks the units that are left over in its record.
    fn choose_record_and_change(
        &self,
        line: &Change,
        spare: &mut UnassignedLockedUnits,
        is_last: bool,
    ) -> Result<Change, Rejection> {
        let quantity = line.quantity.get();
        let key = self.choose_record(line, spare)?;
        let units = spare.entry(key).or_default();
        let own = quantity.min(*units);
        *units -= own;
        if is_last && *units > 0 {
            return change_on_behalf_of_line(line, key, Operation::Unlock, std::mem::take(units));
        }
        change_on_behalf_of_line(line, key, Operation::Lock, quantity - own)
    }

    /// Chooses a record that can supply all units of a line, counting those that the order has
    /// already locked. Prefers the record in which the order has the most.
    fn choose_record(
        &self,
        line: &Change,
        spare: &UnassignedLockedUnits,
    ) -> Result<StockKey, Rejection> {
        let quantity = line.quantity.get();
        let keep = line.units_to_keep_available();
        let offer = |key| {
            Some((
                key,
                quantity.min(spare_units_in(spare, key)),
                self.available(key)?,
            ))
        };
        let mut offers = Vec::from_iter(line.candidate_keys().filter_map(offer));
        let &(first, own, available) = offers
            .first()
            .ok_or(Rejection::NotFound { key: line.key })?;
        offers.sort_by_key(|&(_, own, _)| Reverse(own));
        let mut most = 0;
        for (key, own, available) in offers {
            most = most.max(own + available.saturating_sub(keep));
            if most >= quantity {
                return Ok(key);
            }
        }
        // No record has enough units for this line of the new cart. In the error, count the units
        // that the order has already locked as available, because the caller asked for the line's
        // full quantity. For example, if the order has 2 units, 1 more is free and the line asks
        // for 5, report 3 as available.
        let reason = match line.intent {
            Intent::FirstOf(_) => RejectionReason::NoWarehouse { quantity, most },
            _ if keep == 0 => LevelsError::InsufficientStock {
                available: most,
                quantity,
            }
            .into(),
            _ => RejectionReason::Kept {
                available: own + available,
                quantity,
                keep: keep.min(available),
            },
        };
        Err(Rejection::not_allowed(first, reason))
    }

    /// Unlocks the locked units of an order, releases the paid ones, and gives up the expired ones.
    pub(super) fn cancel(&mut self, order: &WholeOrder) -> Result<(), Rejection> {
        let keys = self.give_up_expired_units(order)?;
        order.check_record_count_within(keys.len(), MAX_CHANGES)?;
        let mut moves = Vec::new();
        for row in self.holds_of(&order.order_id) {
            moves.push((row.hold.key, Operation::Unlock, row.hold.held.locked));
            moves.push((row.hold.key, Operation::Release, row.hold.held.reserved));
        }
        moves.retain(|(_, _, units)| *units > 0);
        if moves.is_empty() {
            // The order holds no units, but log an unlock of zero units anyway, because retries are
            // recognized by the request id in the log. Otherwise a retry of this cancellation would
            // run again, and cancel units that the order has locked in the meantime.
            let order_id = order.order_id.clone();
            let key = keys.first().ok_or(Rejection::UnknownOrder { order_id })?;
            moves.push((*key, Operation::Unlock, 0));
        }
        for (key, operation, units) in moves {
            let change = order.change_for_hold(key, to_quantity(key, units)?);
            self.apply(
                0,
                &Change {
                    operation,
                    ..change
                },
            )?;
        }
        Ok(())
    }

    /// Forgets the order's expired units, so that no late payment can take them. Returns the
    /// records whose holds the request must write, after checking that it has locked their rows.
    fn give_up_expired_units(&mut self, order: &WholeOrder) -> Result<Vec<StockKey>, Rejection> {
        let holds = self.holds_of(&order.order_id);
        let keys = order.records_to_clear(&holds);
        order.require_rows_locked(&self.request.keys(), keys.iter().copied())?;
        let expired = Vec::from_iter(
            holds
                .into_iter()
                .filter(|row| has_expired_units(row))
                .cloned(),
        );
        for mut row in expired {
            row.hold.lapsed = false;
            if let Some(totals) = &mut row.totals {
                totals.lost = 0;
                totals.replaced = 0;
            }
            self.put_hold(row);
        }
        Ok(keys)
    }
}

/// Distributes the units that the order has already locked among the new lines. Returns a record
/// and a number of units for each line.
///
/// Lines with fewer warehouses choose first. Otherwise a line for "warehouse 0 or 1" could take the
/// only unit that a later line for "warehouse 0" can get.
fn assign_spare_units(lines: &[Change], spare: &mut UnassignedLockedUnits) -> Vec<(StockKey, u64)> {
    let mut claims = Vec::from_iter(lines.iter().map(|line| (line.key, 0)));
    let mut narrowest_first = Vec::from_iter(lines.iter().zip(&mut claims));
    narrowest_first.sort_by_key(|(line, _)| line.candidate_keys().count());
    for (line, claim) in narrowest_first {
        let own = |key| (key, line.quantity.get().min(spare_units_in(spare, key)));
        if let Some((key, units)) = line
            .candidate_keys()
            .map(own)
            .min_by_key(|(_, units)| Reverse(*units))
        {
            *claim = (key, units);
            *spare.entry(key).or_default() -= units;
        }
    }
    claims
}

/// Builds a change that moves `units` units on behalf of a line. A lock of zero units only sets the
/// hold's expiry.
fn change_on_behalf_of_line(
    line: &Change,
    key: StockKey,
    operation: Operation,
    units: u64,
) -> Result<Change, Rejection> {
    Ok(Change {
        key,
        operation,
        quantity: to_quantity(key, units)?,
        expires_in: line.expires_in.filter(|_| operation == Operation::Lock),
        keep: None,
        intent: if units == 0 {
            Intent::WholeOrder
        } else {
            Intent::Plain
        },
        ..line.clone()
    })
}

fn spare_units_in(spare: &UnassignedLockedUnits, key: StockKey) -> u64 {
    spare.get(&key).copied().unwrap_or(0)
}

fn has_expired_units(row: &HoldRow) -> bool {
    row.hold.lapsed || row.has_lost_or_replaced_units()
}

fn to_quantity(key: StockKey, units: u64) -> Result<Quantity, Rejection> {
    Quantity::new(units).map_err(|error| Rejection::not_allowed(key, LevelsError::from(error)))
}
