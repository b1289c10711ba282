//! The columns that an import does not read. It names them, because one of them may change what the
//! quantities mean.

use super::headers::{LOCATION_HEADERS, is_shortfall, may_name_locations, mentions_units};
use super::{Columns, Role};
use crate::files::error::quoted;
use crate::files::read::quantity_words::may_be_units;

/// How many unread columns to list. Columns that may get a warning are always listed, even beyond
/// this limit.
const MAX_LISTED_COLUMNS: usize = 10;

/// How many columns are checked for each kind of warning.
const MAX_CHECKED_COLUMNS: usize = 20;

impl Columns {
    /// Lists the unread columns, starting with all that may get a warning, and then those that may
    /// have quantities. `None` if there are none.
    pub(crate) fn list_unread(&self) -> Option<String> {
        let mut listed = [&self.unread_locations[..], &self.shortfalls].concat();
        let mut others = Vec::from_iter(self.unread_positions().filter(|at| !listed.contains(at)));
        others.sort_by_cached_key(|at| !mentions_units(&self.headers[*at]));
        let room = MAX_LISTED_COLUMNS
            .saturating_sub(listed.len())
            .min(others.len());
        listed.extend(&others[..room]);
        let headers = Vec::from_iter(listed.iter().map(|at| quoted(&self.headers[*at])));
        let list = match others.len() - room {
            0 => headers.join(", "),
            left_out => format!("{} and {left_out} more", headers.join(", ")),
        };
        (!listed.is_empty()).then_some(list)
    }

    /// Whether this header certainly means a warehouse, unlike `Store` or `Ship To`.
    pub(in crate::files::read) fn surely_has_warehouses(&self, position: usize) -> bool {
        LOCATION_HEADERS.contains(&self.simplified[position].as_str())
    }

    /// Whether a cell in one of the columns of
    /// [`find_location_columns`](Self::find_location_columns) names a place. With `--column
    /// available=`, a column such as `Depot` may have another location's units.
    pub(in crate::files::read) fn is_location(&self, position: usize, cell: &str) -> bool {
        if self.surely_has_warehouses(position) {
            return !cell.is_empty();
        }
        let is_units = self.is_named_available && may_be_units(cell);
        cell.contains(char::is_alphanumeric) && !is_units
    }

    /// The unread columns that may have warehouses, the certain ones first.
    pub(super) fn find_location_columns(&self) -> Vec<usize> {
        let is_likely =
            |at: &usize| !self.surely_has_warehouses(*at) && may_name_locations(&self.headers[*at]);
        let certain = self.unassigned_with_header(LOCATION_HEADERS).into_iter();
        let all = certain.chain(self.unread_positions().filter(is_likely));
        all.take(MAX_CHECKED_COLUMNS).collect()
    }

    /// The unread columns of a delivery that count units which its quantity may wrongly include.
    pub(super) fn find_shortfall_columns(&self) -> Vec<usize> {
        let position = self.position(Role::Quantity);
        let quantity = position.map_or("", |at| &self.headers[at]);
        let found = self
            .unread_positions()
            .filter(|at| is_shortfall(&self.headers[*at], quantity));
        found.take(MAX_CHECKED_COLUMNS).collect()
    }

    fn unread_positions(&self) -> impl Iterator<Item = usize> {
        let is_read =
            |at: usize| self.positions.contains(&Some(at)) || self.committed.contains(&at);
        (0..self.headers.len()).filter(move |at| !self.headers[*at].is_empty() && !is_read(*at))
    }
}
