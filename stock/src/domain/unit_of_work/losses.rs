//! Updates an order's expired units after a lock of the whole order or a late payment.

use super::draft::Draft;
use super::rejection::Rejection;
use crate::domain::hold::ExpiredLine;
use crate::domain::hold::HoldState;
use crate::domain::hold_row::{HoldRow, is_same_variant, lost_units_per_hold};
use crate::domain::operation::Id;
use crate::domain::request::{MAX_ORDER_RECORDS, WholeOrder};

impl Draft<'_> {
    /// Completes the lock of a whole order, by settling the losses that it has made up for in other
    /// warehouses.
    pub(super) fn finish_order_lock(&mut self, order: &WholeOrder) -> Result<(), Rejection> {
        let holds = self.holds_of(&order.order_id);
        let open = holds.iter().filter(|row| row.hold.state == HoldState::Open);
        order.check_record_count(open.count())?;
        let has_replaced = |row: &HoldRow| row.totals.is_some_and(|totals| totals.replaced > 0);
        let is_locked_here = |row: &HoldRow| {
            let mut applied = self.edits.applied.iter();
            applied.any(|applied| applied.record.key == row.hold.key)
        };
        let mut rows = Vec::new();
        for holds in holds.chunk_by(is_same_variant) {
            let mut variant = holds.iter();
            if variant.any(|row| has_replaced(row) && is_locked_here(row)) {
                rows.extend(with_settled_losses(holds));
            }
        }
        if !rows.is_empty() {
            order.require_rows_locked(&self.request.keys(), rows.iter().map(|row| row.hold.key))?;
        }
        for row in rows {
            self.put_hold(row);
        }
        Ok(())
    }

    /// Completes a late payment of a variant.
    ///
    /// Every hold with losses is written, so that two late payments conflict even if they run on
    /// different nodes of a database cluster.
    pub(super) fn settle_losses_after_late_payment(&mut self, order: &WholeOrder, variant_id: Id) {
        let holds = self.holds_of_variant(&order.order_id, variant_id);
        for row in with_settled_losses(&holds) {
            self.put_hold(row);
        }
    }

    /// What the order has lost, sorted by record. Must be called before
    /// [`finish_order_lock`](Self::finish_order_lock).
    pub(super) fn lost_lines(&self, order: &WholeOrder) -> Vec<ExpiredLine> {
        let mut lines = Vec::new();
        for holds in self.holds_of(&order.order_id).chunk_by(is_same_variant) {
            let is_known = holds.iter().all(|row| row.totals.is_some());
            for (row, lost) in holds.iter().zip(lost_units_per_hold(holds)) {
                let has_expired = row.hold.lapsed || row.hold.state == HoldState::Expired;
                if lost > 0 || (row.totals.is_none() && has_expired) {
                    lines.push(ExpiredLine {
                        key: row.hold.key,
                        quantity: is_known.then_some(lost),
                    });
                }
            }
        }
        // Limit the number of lines, because the log stores all of them in one column.
        lines.truncate(MAX_ORDER_RECORDS);
        lines
    }
}

/// Returns the holds of one variant that have lost or replaced units, with the replaced units
/// subtracted from the lost ones.
fn with_settled_losses(holds: &[&HoldRow]) -> Vec<HoldRow> {
    let mut settled = Vec::new();
    for (&row, lost) in holds.iter().zip(lost_units_per_hold(holds)) {
        if row.has_lost_or_replaced_units() {
            let mut row = row.clone();
            if let Some(totals) = &mut row.totals {
                totals.lost = lost;
                totals.replaced = 0;
            }
            settled.push(row);
        }
    }
    settled
}
