//! Finds the rows that would put units on sale which the file holds back, or hold back the units
//! of an order twice.

use std::collections::HashMap;

use super::batches::ResolvedRow;
use super::objections::{Objection, Objections};
use super::plan::units_in_open_orders;
use crate::domain::operation::StockKey;
use crate::files::read::file::StockFile;

/// For each record, the ordered units that its rows list, and the lines that have no objection yet.
#[derive(Debug, Default)]
pub(super) struct HeldBackCheck(HashMap<StockKey, (u64, Vec<u64>)>);

impl HeldBackCheck {
    /// Ordered units are no doubt as long as the orders here hold as many.
    pub(super) fn add(&mut self, resolved: &ResolvedRow, file: &StockFile, to: &mut Objections) {
        let ResolvedRow { row, record, .. } = resolved;
        if file.options.create_only && record.is_some() {
            return;
        }
        let has_orders = record.is_some_and(|record| units_in_open_orders(record) > 0);
        let sets_stock = row.quantity.is_some() && file.options.add.is_none();
        if has_orders && sets_stock && file.columns().quantity_is_available_units() {
            return to.raise(row.line, Objection::OrdersLeftOut);
        }
        let is_summed = file.options.sums_repeated_rows();
        let units = row
            .quantity
            .or(row.expected.filter(|_| record.is_none() || is_summed));
        let stores_units = units.is_some_and(|units| units.get() > 0);
        let Some(held_back) = row.held_back.as_ref().filter(|_| stores_units) else {
            return;
        };
        let (Some(record), Some(ordered)) = (*record, held_back.ordered) else {
            return to.raise(row.line, Objection::HeldBack);
        };
        // The orders in an export are this shop's own, although some may have ended since.
        if file.columns().is_surely_export() && row.expected.is_some() {
            return;
        }
        let (listed, lines) = self.0.entry(record.key).or_default();
        *listed = if is_summed {
            ordered.saturating_add(*listed)
        } else {
            ordered.max(*listed)
        };
        lines.push(row.line);
        if *listed > units_in_open_orders(record) {
            for line in lines.drain(..) {
                to.raise(line, Objection::HeldBack);
            }
        }
    }
}
