//! Columns without a role. The import lists them and suggests them in its messages, because one of
//! them may explain or change what the quantities mean.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fmt::Display;

use super::headers::{
    AVAILABLE_HEADERS, COUNTED_UNITS_HEADERS, EXPORT_ONLY_HEADERS, FALLBACK_STOCK_LEVEL_HEADERS,
    FOREIGN_ID_HEADERS, OPT_IN_WAREHOUSE_HEADERS, SKU_SUBSTITUTE_HEADERS, STOCK_LEVEL_HEADERS,
    STOCK_TRACKING_HEADERS, counts_missing_or_damaged_units, delivered_units_rank,
    may_be_stock_of_one_location, may_count_open_orders, may_have_units, may_name_locations,
    mentions_units, start_alike,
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

/// How many unread columns to list. Columns that may get a warning are always listed, even beyond
/// this limit.
const MAX_LISTED_UNREAD_COLUMNS: usize = 10;

/// How many columns are checked for each kind of warning.
const MAX_CHECKED_COLUMNS_PER_WARNING: usize = 20;

impl Columns {
    /// The flag that gives a role to the column at this position. `None` if a shell would need
    /// escapes for it.
    pub(crate) fn role_flag_if_shell_safe(
        &self,
        role: ColumnRole,
        position: usize,
    ) -> Option<String> {
        // A header may be wrapped in its cell, and `--column` ignores all white space.
        let header = self.headers[position]
            .replace("\r\n", " ")
            .replace('\n', " ");
        let value = shell_argument_if_safe(&format!("{}={header}", role.name()))?;
        Some(format!("--column {value}"))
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

    /// Says how to read only the available units. `None` if no column can have them.
    pub(crate) fn advice_for_available_units(&self) -> Option<String> {
        if let Some(&position) = self.unassigned_with_header(AVAILABLE_HEADERS).first() {
            let flag = self.role_flag_if_shell_safe(ColumnRole::Quantity, position)?;
            return Some(format!("read only the available units with {flag}"));
        }
        // No header is known to mean "available units". The column that is read as the quantity may
        // hold them, but only the user can tell. Suggest that column, unless its header is known to
        // mean the total stock.
        let is_known = [
            COUNTED_UNITS_HEADERS,
            STOCK_LEVEL_HEADERS,
            FALLBACK_STOCK_LEVEL_HEADERS,
        ]
        .iter()
        .any(|headers| self.quantity_is_one_of(headers));
        let header = &self.headers[self.position(ColumnRole::Quantity).filter(|_| !is_known)?];
        let value = shell_argument_if_safe(&format!("{AVAILABLE_COLUMN_NAME}={header}"));
        let value = value.unwrap_or_else(|| format!("{AVAILABLE_COLUMN_NAME}=HEADER"));
        Some(format!(
            "if {} has only the available units, use --column {value}",
            quoted(header)
        ))
    }

    /// Whether the file has a header that only `stock export` writes.
    pub(crate) fn is_surely_export(&self) -> bool {
        self.has_any_header(EXPORT_ONLY_HEADERS)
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

    /// The warning for a delivery whose quantity was recognized by a header such as `Stock`. Of the
    /// recognized headers, only `Quantity` and `Qty` do not mean a stock level.
    pub(in crate::files::read) fn stock_level_as_delivery_warning(&self) -> Option<String> {
        let position = self.position(ColumnRole::Quantity)?;
        (!self.quantity_is_one_of(&["quantity", "qty"])).then(|| {
            format!(
                "{} usually means a stock level, but this delivery adds it to the stock. Name the \
                 units that have arrived with --column quantity=HEADER, even if they are in this \
                 column",
                quoted(&self.headers[position])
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

    pub(super) fn find_separate_on_hand_column(&self) -> Option<usize> {
        if self.quantity_is_one_of(COUNTED_UNITS_HEADERS)
            || self.quantity_is_one_of(STOCK_LEVEL_HEADERS)
        {
            return None;
        }
        self.unassigned_with_header(STOCK_LEVEL_HEADERS)
            .first()
            .copied()
    }

    pub(super) fn find_sale_status_column(&self) -> Option<usize> {
        let is_stock_sources = self.has_any_header(&["sourcecode"]);
        let header = if is_stock_sources {
            "status"
        } else {
            "isinstock"
        };
        self.unassigned_with_header(&[header]).first().copied()
    }

    pub(super) fn find_stock_tracking_column(&self) -> Option<(usize, &'static str)> {
        let find = |&(header, no)| Some((*self.unassigned_with_header(&[header]).first()?, no));
        STOCK_TRACKING_HEADERS.iter().find_map(find)
    }

    /// Lists the unread columns, starting with all that may get a warning, and then those that may
    /// have quantities. `numeric` has the positions of the columns with numbers. `None` if every
    /// column is read.
    pub(in crate::files::read) fn list_unread_columns(
        &self,
        numeric: &BTreeSet<usize>,
    ) -> Option<String> {
        let mut listed = [
            &self.unread_locations[..],
            &self.shortfalls,
            &self.unread_open_orders,
        ]
        .concat();
        let mut others = Vec::from_iter(self.unread_positions().filter(|at| !listed.contains(at)));
        others.sort_by_cached_key(|at| {
            let header = &self.headers[*at];
            let is_like_quantity = start_alike(header, self.quantity_header());
            Reverse((
                mentions_units(header),
                numeric.contains(at),
                is_like_quantity,
            ))
        });
        let room = MAX_LISTED_UNREAD_COLUMNS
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
        OPT_IN_WAREHOUSE_HEADERS.contains(&self.simplified[position].as_str())
    }

    /// Whether a cell in one of the columns of
    /// [`find_location_columns`](Self::find_location_columns) names a place. With `--column
    /// available=`, a column such as `Depot` may have another location's units, and so may
    /// `inventory_Depot` if a count reads `inventory_Main`.
    pub(in crate::files::read) fn cell_names_location(&self, position: usize, cell: &str) -> bool {
        if self.surely_has_warehouses(position) {
            return !cell.is_empty();
        }
        let headers = [self.quantity_header(), &self.headers[position]];
        let is_stock_elsewhere = || {
            self.mode != ImportMode::Delivery
                && headers.into_iter().all(may_be_stock_of_one_location)
        };
        let is_units = may_be_units(cell) && (self.is_named_available || is_stock_elsewhere());
        cell.contains(char::is_alphanumeric) && !is_units
    }

    /// The unread columns that may have warehouses, the certain ones first.
    pub(super) fn find_location_columns(&self) -> Vec<usize> {
        let is_likely =
            |at: &usize| !self.surely_has_warehouses(*at) && may_name_locations(&self.headers[*at]);
        let certain = self
            .unassigned_with_header(OPT_IN_WAREHOUSE_HEADERS)
            .into_iter();
        let all = certain.chain(self.unread_positions().filter(is_likely));
        all.take(MAX_CHECKED_COLUMNS_PER_WARNING).collect()
    }

    /// The unread columns of a delivery that count units which its quantity may wrongly include.
    pub(super) fn find_missing_or_damaged_columns(&self) -> Vec<usize> {
        let quantity = self.quantity_header();
        let found = self
            .unread_positions()
            .filter(|at| counts_missing_or_damaged_units(&self.headers[*at], quantity));
        found.take(MAX_CHECKED_COLUMNS_PER_WARNING).collect()
    }

    /// The unread columns that may count the units of open orders.
    pub(super) fn find_open_order_columns(&self) -> Vec<usize> {
        let found = self
            .unread_positions()
            .filter(|at| may_count_open_orders(&self.headers[*at]));
        found.take(MAX_CHECKED_COLUMNS_PER_WARNING).collect()
    }

    fn quantity_header(&self) -> &str {
        let position = self.position(ColumnRole::Quantity);
        position.map_or("", |at| &self.headers[at])
    }

    fn unread_positions(&self) -> impl Iterator<Item = usize> {
        let is_read =
            |at: usize| self.positions.contains(&Some(at)) || self.committed.contains(&at);
        (0..self.headers.len()).filter(move |at| !self.headers[*at].is_empty() && !is_read(*at))
    }
}
