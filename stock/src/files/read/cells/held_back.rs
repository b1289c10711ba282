//! Finds the units of a row that are not for sale: those of open orders, and unavailable ones.

use super::RowCells;
use crate::domain::operation::Quantity;
use crate::files::error::RowProblem;
use crate::files::read::number::is_nonzero_or_yes;
use crate::files::read::rows::{ColumnUnits, HeldBackUnits, UnreadUnits};

impl RowCells<'_> {
    /// Returns `None` if the row holds back no units.
    pub(super) fn held_back_units(&self) -> Result<Option<HeldBackUnits>, RowProblem> {
        let committed = self.open_order_units_in_quantity()?;
        // Treat an unreadable number of unavailable (damaged or held back) units as absent. That
        // number is used only for a warning, so it must not make the row invalid.
        let unavailable = self
            .first_nonzero_column(self.columns.unavailable())
            .unwrap_or(None)
            .or_else(|| self.units_off_sale_by_status());
        let unread = self.unread_open_order_units_in_quantity();
        let has_any = committed.or(unavailable).is_some() || unread.is_some();
        Ok(has_any.then_some(HeldBackUnits {
            line: self.line,
            committed,
            unavailable,
            unread,
        }))
    }

    /// The whole quantity, if the row's status says that it is not for sale.
    fn units_off_sale_by_status(&self) -> Option<ColumnUnits> {
        let position = self.columns.sale_status?;
        let units = self.readable_quantity()?.get();
        let is_off_sale = self.parse_number_at(Some(position)) == Ok(0);
        (is_off_sale && units > 0).then_some(ColumnUnits { position, units })
    }

    /// The units of open orders that the quantity includes.
    fn open_order_units_in_quantity(&self) -> Result<Option<ColumnUnits>, RowProblem> {
        let units = self.first_nonzero_column(self.columns.open_order_positions())?;
        Ok(units.filter(|_| !self.quantity_excludes_open_orders()))
    }

    /// The units of the first unread column that may count open orders, unless the row's own
    /// figures show that the quantity excludes them.
    fn unread_open_order_units_in_quantity(&self) -> Option<UnreadUnits> {
        let mut positions = self.columns.unread_open_orders.iter().copied();
        let position = positions.find(|at| is_nonzero_or_yes(self.text(Some(*at))))?;
        let units = self.parse_number_at(Some(position)).unwrap_or(u64::MAX);
        let on_hand = self.parse_number_at(self.columns.on_hand).unwrap_or(0);
        let is_excluded = |quantity: Quantity| quantity.get() <= on_hand.saturating_sub(units);
        (!self.readable_quantity().is_some_and(is_excluded)).then(|| UnreadUnits {
            position,
            text: self.text(Some(position)).to_owned(),
            units,
        })
    }

    /// Whether the row's own figures show that its quantity already excludes open orders, as with
    /// 10 on hand, 2 reserved and a quantity of 8.
    fn quantity_excludes_open_orders(&self) -> bool {
        let units = |position| Some(self.parse_quantity_at(Some(position)).ok()??.get());
        let Some(on_hand) = self.columns.on_hand.and_then(units) else {
            return false;
        };
        let ordered = self
            .columns
            .open_order_positions()
            .iter()
            .copied()
            .filter_map(units);
        let free = ordered.fold(on_hand, u64::saturating_sub);
        self.readable_quantity().map(Quantity::get) == Some(free)
    }

    /// The first of these columns that has any units.
    fn first_nonzero_column(&self, positions: &[usize]) -> Result<Option<ColumnUnits>, RowProblem> {
        for &position in positions {
            if let Some(units @ 1..) = self.parse_quantity_at(Some(position))?.map(Quantity::get) {
                return Ok(Some(ColumnUnits { position, units }));
            }
        }
        Ok(None)
    }
}
