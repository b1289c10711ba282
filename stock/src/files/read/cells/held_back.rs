//! Finds what the other system says about a row's units: that it does not sell some of them, or
//! that it does not count them at all.

use super::RowCells;
use crate::files::read::columns::HeldBack;
use crate::files::read::number::{is_nonzero_or_yes, is_one_of};
use crate::files::read::rows::HeldBackUnits;

impl RowCells<'_> {
    /// Returns `None` if the row holds back no units.
    pub(super) fn held_back_units(&self) -> Option<HeldBackUnits> {
        let digits = |at| self.text(Some(at)).replace(char::REPLACEMENT_CHARACTER, "");
        // A status does not overrule the user's own count, but leaves it in doubt.
        let is_doubtful = self.is_off_sale() && !self.columns.quantity_is_available_units();
        let status = self.columns.sale_status.filter(|_| is_doubtful);
        let status = status.map(|at| (at, HeldBack::Unsellable));
        let columns = self.columns.held_back.iter().copied();
        let filled = columns
            .filter(|(at, _)| is_nonzero_or_yes(&digits(*at)))
            .chain(status);
        let other = filled.clone().find(|(_, kind)| *kind != HeldBack::Ordered);
        let unavailable = self.unavailable_units();
        let first = other.or_else(|| filled.clone().next());
        let position = first.map(|(at, _)| at);
        let position = position.or(unavailable.and(self.columns.available))?;
        let units = filled.map(|(at, _)| self.parse_number_at(Some(at)).unwrap_or(u64::MAX));
        let units = units.fold(0, u64::saturating_add);
        Some(HeldBackUnits {
            cell: self.cell(position),
            ordered: other.is_none().then(|| units.max(unavailable.unwrap_or(0))),
        })
    }

    /// By how many units the other system's stock exceeds its available units, if it does.
    fn unavailable_units(&self) -> Option<u64> {
        let available = self.signed_number_at(self.columns.available)?;
        let stock = self.signed_number_at(self.columns.stock_of_other_system())?;
        (stock > available).then(|| stock.abs_diff(available))
    }

    /// Whether the row's status says that none of its units is for sale.
    pub(super) fn is_off_sale(&self) -> bool {
        let status = self.columns.sale_status;
        status.is_some() && self.parse_number_at(status) == Ok(0)
    }

    /// Whether the number at this position is no quantity, because the other system does not track
    /// the item.
    pub(super) fn is_untracked(&self, position: Option<usize>) -> bool {
        let is_its_column = position == self.columns.stock_of_other_system();
        if is_its_column && self.is_listing_of_variations() {
            return true;
        }
        let Some((tracker, no)) = self.columns.tracker.filter(|_| is_its_column) else {
            return false;
        };
        let own = self.text(Some(tracker));
        // BigCommerce counts a product, or the options in the rows below it, or neither.
        let is_counted_elsewhere = match own {
            "" => is_one_of(&self.around.tracking_above, &["by product", "none"]),
            _ => is_one_of(own, &["by option", "none"]),
        };
        // The other systems write 0, so any other number is the user's.
        is_counted_elsewhere
            || (own.eq_ignore_ascii_case(no) && self.parse_number_at(position) == Ok(0))
    }

    /// Whether this is the row in which eBay sums up the variations below it. Its details list them
    /// all, as in `Colour=Red;Blue`, or repeat those of the only one.
    fn is_listing_of_variations(&self) -> bool {
        let Some((item, details)) = self.columns.variations else {
            return false;
        };
        let own = [item, details].map(|at| self.row.cell(at));
        let below = self.around.below.as_ref();
        let is_repeated = below.is_some_and(|row| own == [row.cell(item), row.cell(details)]);
        let details = self.row.cell(details);
        details.contains('=') && (details.contains(';') || is_repeated)
    }
}
