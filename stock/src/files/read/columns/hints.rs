//! Columns without a role. The import lists them and suggests them in its messages, because one of
//! them may explain or change what the quantities mean.

use std::collections::BTreeSet;
use std::fmt::Display;

use super::headers::{
    AVAILABLE_HEADERS, EXPORT_ONLY_HEADERS, FOREIGN_ID_HEADERS, HeldBack, LOCATION_WORDS,
    SKU_SUBSTITUTE_HEADERS, STOCK_TRACKING_HEADERS, delivered_units_rank, held_back_kind,
    may_have_units, may_name_locations, mentions_units,
};
use super::{AVAILABLE_COLUMN_NAME, ColumnRole, Columns, ImportMode};
use crate::files::quoting::{quoted, shell_argument_if_safe};
use crate::files::read::number::may_be_units;

/// How many columns an error suggests for the quantity.
const MAX_SUGGESTED_QUANTITY_COLUMNS: usize = 6;

/// Appended to the advice to choose a quantity column, because an unknown header such as `received`
/// may mean that the file is a delivery.
const MAY_BE_DELIVERY_HINT: &str =
    "An import sets the stock to these quantities; to add a delivery instead, also use --add ID";

const MAX_LISTED_UNREAD_COLUMNS: usize = 20;

impl Columns {
    /// The flag that gives a role to the column at this position. `None` if a shell would need
    /// escapes for it.
    pub(crate) fn role_flag_if_shell_safe(
        &self,
        role: ColumnRole,
        position: usize,
    ) -> Option<String> {
        column_flag(role.name(), &self.headers[position])
    }

    /// Like [`role_flag_if_shell_safe`](Self::role_flag_if_shell_safe), but with a placeholder for
    /// a header that would need escapes.
    pub(in crate::files::read) fn flag_or_placeholder(
        &self,
        role: ColumnRole,
        position: usize,
    ) -> String {
        let flag = self.role_flag_if_shell_safe(role, position);
        flag.unwrap_or_else(|| format!("--column {}=HEADER", role.name()))
    }

    /// Says how to keep units off sale that the file holds back.
    pub(crate) fn advice_for_available_units(&self) -> String {
        let header = self.quantity_header();
        let flag = column_flag(AVAILABLE_COLUMN_NAME, header);
        let subtract = format!(
            "Subtract them from {} if it includes them, and then confirm with {} that it has only \
             available units",
            quoted(header),
            flag.unwrap_or_else(|| format!("--column {AVAILABLE_COLUMN_NAME}=HEADER"))
        );
        let advice = match self.first_unassigned(AVAILABLE_HEADERS) {
            _ if self.mode == ImportMode::Delivery => return subtract,
            Some(position) => {
                let flag = self.flag_or_placeholder(ColumnRole::Quantity, position);
                format!("Read only the available units with {flag}")
            }
            None => subtract,
        };
        format!(
            "{advice}. If an item has open orders here, instead lower its quantity in the file by \
             only the units that they do not hold, and accept the doubt. To bring another system's orders along, see \
             \"Moving in with open orders\" in docs/recipes.md"
        )
    }

    /// Whether the file has a header that only `stock export` writes.
    pub(crate) fn is_surely_export(&self) -> bool {
        self.has_any_header(EXPORT_ONLY_HEADERS)
    }

    /// Whether the file is an export that still shows all units of its shop's orders.
    pub(crate) fn lists_own_orders(&self) -> bool {
        self.has_any_header(&["lockedstock"])
    }

    /// In a delivery, the available units are not those that have arrived.
    pub(super) fn find_available_column(&self) -> Option<usize> {
        let first = self.first_unassigned(AVAILABLE_HEADERS);
        first.filter(|_| self.mode != ImportMode::Delivery && !self.lists_own_orders())
    }

    /// Returns the columns that could identify an item, each with the role that it would get. Ids
    /// come first. Returns nothing for a delivery, whose `ID` column holds the supplier's id or a
    /// line number.
    pub(crate) fn identifier_columns(&self) -> impl Iterator<Item = (ColumnRole, usize)> {
        let with_role = |role, headers| {
            let positions = self.unassigned_with_header(headers).into_iter();
            positions.map(move |position| (role, position))
        };
        with_role(ColumnRole::VariantId, FOREIGN_ID_HEADERS)
            .chain(with_role(ColumnRole::Sku, SKU_SUBSTITUTE_HEADERS))
            .filter(|_| self.mode != ImportMode::Delivery)
    }

    /// For a delivery, appends the advice to ignore this id column, because it probably holds the
    /// supplier's ids.
    pub(crate) fn with_supplier_id_advice(&self, role: ColumnRole, cause: impl Display) -> String {
        let can_be_ignored = match role {
            ColumnRole::VariantId => self.position(ColumnRole::Sku).is_some(),
            role => role == ColumnRole::ProductId,
        };
        if self.mode != ImportMode::Delivery || !can_be_ignored || self.position(role).is_none() {
            return cause.to_string();
        }
        let name = role.name();
        format!("{cause}. If these ids are the supplier's, ignore them with --column {name}=")
    }

    /// Returns the unassigned columns whose headers suggest delivered units, with the most reliable
    /// first.
    pub(in crate::files::read) fn delivered_units_columns(&self) -> Vec<usize> {
        let unread = (0..self.headers.len()).filter(|at| !self.positions.contains(&Some(*at)));
        let ranked = unread.filter_map(|at| Some((delivered_units_rank(&self.headers[at])?, at)));
        let ranked = BTreeSet::from_iter(ranked).into_iter();
        ranked.map(|(_, position)| position).collect()
    }

    /// Says how to read the units of a delivery from this column.
    pub(in crate::files::read) fn advice_for_delivered_units(&self, position: usize) -> String {
        format!(
            "if {} has the units that this delivery adds, use {}. If it holds something else, \
             such as a date or a running total, name another column",
            quoted(&self.headers[position]),
            self.flag_or_placeholder(ColumnRole::Quantity, position)
        )
    }

    /// The error for a delivery whose quantity was recognized by a header such as `Stock`. Of the
    /// recognized headers, only `Quantity` and `Qty` do not mean a stock level.
    pub(in crate::files::read) fn stock_level_as_delivery_error(&self) -> Option<String> {
        let position = self.position(ColumnRole::Quantity)?;
        (!self.quantity_is_one_of(&["quantity", "qty"])).then(|| {
            format!(
                "{} usually means a stock level, but --add would add it to the stock: {}",
                quoted(&self.headers[position]),
                self.advice_for_delivered_units(position)
            )
        })
    }

    /// Returns advice for a file without a quantity column. For a delivery, it never suggests a
    /// stock level column.
    pub(super) fn advice_for_choosing_quantity(&self) -> String {
        match self.mode {
            ImportMode::Delivery => match self.delivered_units_columns().first() {
                Some(&position) => self.advice_for_delivered_units(position),
                None => "name the units that have arrived with --column quantity=HEADER".into(),
            },
            ImportMode::Regrouping => format!(
                "use {} or --column product_id=HEADER",
                self.suggested_quantity_flags()
            ),
            ImportMode::Count if self.position(ColumnRole::ProductId).is_some() => format!(
                "use {}, or --regroup to change only products. {MAY_BE_DELIVERY_HINT}",
                self.suggested_quantity_flags()
            ),
            ImportMode::Count => {
                format!(
                    "use {}. {MAY_BE_DELIVERY_HINT}",
                    self.suggested_quantity_flags()
                )
            }
        }
    }

    /// Points to a column without a header, which no flag can give this role. Next to other unread
    /// columns, an empty header at the end of the line is probably just a stray delimiter.
    pub(super) fn with_missing_header_advice(&self, role: ColumnRole, flags: &str) -> String {
        let Some(position) = self.headers.iter().position(String::is_empty) else {
            return flags.to_owned();
        };
        let (number, name) = (position + 1, role.name());
        let advice = format!("column {number} needs a header, such as `{name}`");
        if self.unread_positions().next().is_none() {
            advice
        } else if self.headers[position..].iter().all(String::is_empty) {
            flags.to_owned()
        } else {
            format!("{advice}, if it has them. Otherwise, {flags}")
        }
    }

    /// The flags for the columns that may have stock levels.
    fn suggested_quantity_flags(&self) -> String {
        let likely = (0..self.headers.len()).filter(|at| may_have_units(&self.headers[*at]));
        let flags = likely
            .filter_map(|position| self.role_flag_if_shell_safe(ColumnRole::Quantity, position));
        let flags: Vec<_> = flags.take(MAX_SUGGESTED_QUANTITY_COLUMNS).collect();
        if flags.is_empty() {
            return "--column quantity=HEADER".into();
        }
        flags.join(" or ")
    }

    pub(super) fn find_sale_status_column(&self) -> Option<usize> {
        let is_stock_sources = self.has_any_header(&["sourcecode"]);
        let header = if is_stock_sources {
            "status"
        } else {
            "isinstock"
        };
        self.first_unassigned(&[header])
    }

    pub(super) fn find_stock_tracking_column(&self) -> Option<(usize, &'static str)> {
        let find = |&(header, no)| Some((self.first_unassigned(&[header])?, no));
        STOCK_TRACKING_HEADERS.iter().find_map(find)
    }

    /// Lists the unread columns, starting with those whose headers mention units. `None` if every
    /// column is read.
    pub(crate) fn list_unread_columns(&self) -> Option<String> {
        let mut unread = Vec::from_iter(self.unread_positions());
        unread.sort_by_cached_key(|at| !mentions_units(&self.headers[*at]));
        let listed = unread.iter().take(MAX_LISTED_UNREAD_COLUMNS);
        let headers = Vec::from_iter(listed.map(|at| quoted(&self.headers[*at])));
        let list = match unread.len() - headers.len() {
            0 => headers.join(", "),
            left_out => format!("{} and {left_out} more", headers.join(", ")),
        };
        (!unread.is_empty()).then_some(list)
    }

    /// Whether a cell in one of the `unread_locations` names a place. Next to `--column
    /// available=Leeds`, a column such as `Depot` has another location's units instead.
    pub(in crate::files::read) fn cell_names_location(&self, position: usize, cell: &str) -> bool {
        let is_stock_elsewhere = || {
            self.is_named_available
                && self.mode != ImportMode::Delivery
                && !mentions_units(self.quantity_header())
                && LOCATION_WORDS
                    .split(' ')
                    .any(|word| word == self.simplified[position])
        };
        cell.contains(char::is_alphanumeric) && !(may_be_units(cell) && is_stock_elsewhere())
    }

    /// The unread columns that may have warehouses.
    pub(super) fn find_location_columns(&self) -> Vec<usize> {
        let unread = self.unread_positions();
        unread
            .filter(|at| may_name_locations(&self.simplified[*at]))
            .collect()
    }

    /// The columns with units that are not for sale, unless the quantity's header shows that it
    /// excludes them. Only what was ordered from a supplier can include missing units, and what was
    /// accepted includes no damaged ones.
    pub(super) fn find_held_back_columns(&self) -> Vec<(usize, HeldBack)> {
        let arrival = delivered_units_rank(self.quantity_header());
        let may_be_included = |kind: &HeldBack| match kind {
            HeldBack::Ordered => true,
            HeldBack::Unsellable => arrival != Some(0),
            HeldBack::Missing => self.mode == ImportMode::Delivery && arrival.is_none(),
        };
        let kind_of = |at: usize| held_back_kind(&self.headers[at]).filter(may_be_included);
        let unread = self.unread_positions();
        unread.filter_map(|at| Some((at, kind_of(at)?))).collect()
    }

    fn unread_positions(&self) -> impl Iterator<Item = usize> {
        let checked = [
            self.available,
            self.sale_status,
            self.tracker.map(|(at, _)| at),
        ];
        let is_read = move |at: usize| {
            let is_held_back = self.held_back.iter().any(|held| held.0 == at);
            self.positions.contains(&Some(at)) || checked.contains(&Some(at)) || is_held_back
        };
        (0..self.headers.len()).filter(move |at| !self.headers[*at].is_empty() && !is_read(*at))
    }
}

/// `--column NAME=HEADER`, unless a shell would need escapes for it.
fn column_flag(name: &str, header: &str) -> Option<String> {
    // A header may be wrapped in its cell, and `--column` ignores all white space.
    let header = header.replace("\r\n", " ").replace('\n', " ");
    let value = shell_argument_if_safe(&format!("{name}={header}"))?;
    Some(format!("--column {value}"))
}
