//! Columns without a role, which explain the quantity or which a message can offer.

use std::collections::BTreeSet;
use std::fmt::Display;

use super::headers::{
    AVAILABLE, COUNTS, FALLBACK_LEVELS, LEVELS, ONLY_OF_EXPORT, OTHER_IDS, OTHER_NAMES, TRACKERS,
    arrival_rank, may_have_units,
};
use super::{AVAILABLE_UNITS, Columns, Role, Work};
use crate::files::error::{argument, shown};

/// How many columns a message offers for the quantity.
const OFFERED: usize = 6;

/// Follows the advice to name the column of quantities. An unknown header, such as `received`, may
/// mean a delivery.
const SETS_COUNTS: &str =
    "An import sets the stock to these quantities; to add a delivery instead, also use --add ID";

impl Columns {
    /// The flag that gives a role to the column at this position. `None` if a shell would need
    /// escapes for it.
    pub(crate) fn flag(&self, role: Role, position: usize) -> Option<String> {
        // A header may be wrapped in its cell, and `--column` ignores all white space.
        let header = self.headers[position]
            .replace("\r\n", " ")
            .replace('\n', " ");
        let value = argument(&format!("{}={header}", role.name()))?;
        Some(format!("--column {value}"))
    }

    /// Like [`flag`](Self::flag), but with a placeholder for a header that would need escapes.
    pub(in crate::files::read) fn flag_or_placeholder(
        &self,
        role: Role,
        position: usize,
    ) -> String {
        let flag = self.flag(role, position);
        flag.unwrap_or_else(|| format!("--column {}=HEADER", role.name()))
    }

    /// Says how to read only the available units. `None` if no column can have them.
    pub(crate) fn advice_for_available_units(&self) -> Option<String> {
        if let Some(&position) = self.with_header(AVAILABLE).first() {
            let flag = self.flag(Role::Quantity, position)?;
            return Some(format!("read only the available units with {flag}"));
        }
        // No header is known to mean "available units". The column that is read as the quantity may
        // hold them, but only the user can tell. Suggest that column, unless its header is known to
        // mean the total stock.
        let is_known = [COUNTS, LEVELS, FALLBACK_LEVELS]
            .iter()
            .any(|headers| self.quantity_is_one_of(headers));
        let header = &self.headers[self.position(Role::Quantity).filter(|_| !is_known)?];
        let value = argument(&format!("{AVAILABLE_UNITS}={header}"));
        let value = value.unwrap_or_else(|| format!("{AVAILABLE_UNITS}=HEADER"));
        Some(format!(
            "if {} has only the available units, use --column {value}",
            shown(header)
        ))
    }

    /// Whether the file has a header that only `stock export` writes.
    pub(crate) fn is_surely_export(&self) -> bool {
        self.has(ONLY_OF_EXPORT)
    }

    /// The columns that may name an article, each with the role that it would get. Ids come first.
    /// A delivery has none, because its `ID` is the supplier's, or the number of a line.
    pub(crate) fn other_names(&self) -> impl Iterator<Item = (Role, usize)> {
        let with_role = |role, headers| {
            let positions = self.with_header(headers).into_iter();
            positions.map(move |position| (role, position))
        };
        with_role(Role::VariantId, OTHER_IDS)
            .chain(with_role(Role::Sku, OTHER_NAMES))
            .filter(|_| self.work != Work::Delivery)
    }

    /// For a delivery, adds the advice to ignore this column of ids, which is probably the
    /// supplier's.
    pub(crate) fn about_ids(&self, role: Role, cause: impl Display) -> String {
        let can_be_ignored = match role {
            Role::VariantId => self.position(Role::Sku).is_some(),
            role => role == Role::ProductId,
        };
        if self.work != Work::Delivery || !can_be_ignored || self.position(role).is_none() {
            return cause.to_string();
        }
        let name = role.name();
        format!("{cause}. If these ids are the supplier's, ignore them with --column {name}=")
    }

    /// The columns without a role whose headers speak of units that have arrived, the surest first.
    pub(in crate::files::read) fn arrivals(&self) -> Vec<usize> {
        let unread = (0..self.headers.len()).filter(|at| !self.positions.contains(&Some(*at)));
        let ranked = unread.filter_map(|at| Some((arrival_rank(&self.headers[at])?, at)));
        let ranked = BTreeSet::from_iter(ranked).into_iter();
        ranked.map(|(_, position)| position).collect()
    }

    /// Says how to read the units of a delivery from this column.
    pub(in crate::files::read) fn advice_for_arrival(&self, position: usize) -> String {
        format!(
            "if {} has the units that this delivery adds, use {}. If it holds something else, \
             such as a date or a running total, name another column",
            shown(&self.headers[position]),
            self.flag_or_placeholder(Role::Quantity, position)
        )
    }

    /// The warning for a delivery whose quantity was recognized by a header such as `Stock`. Of the
    /// recognized headers, only `Quantity` and `Qty` do not mean a stock level.
    pub(in crate::files::read) fn warning_about_level(&self) -> Option<String> {
        let position = self.position(Role::Quantity)?;
        (!self.quantity_is_one_of(&["quantity", "qty"])).then(|| {
            format!(
                "{} usually means a stock level, but this delivery adds it to the stock. Name the \
                 units that have arrived with --column quantity=HEADER, even if they are in this column",
                shown(&self.headers[position])
            )
        })
    }

    /// What to do about a file without a column of quantities. A delivery is offered no stock
    /// level.
    pub(super) fn advice_for_quantities(&self) -> String {
        match self.work {
            Work::Delivery => match self.arrivals().first() {
                Some(&position) => self.advice_for_arrival(position),
                None => "name the units that have arrived with --column quantity=HEADER".into(),
            },
            Work::Regrouping => format!("use {} or --column product_id=HEADER", self.offers()),
            Work::Count if self.position(Role::ProductId).is_some() => format!(
                "use {}, or --regroup to change only products. {SETS_COUNTS}",
                self.offers()
            ),
            Work::Count => format!("use {}. {SETS_COUNTS}", self.offers()),
        }
    }

    /// The flags for the columns that may have stock levels.
    fn offers(&self) -> String {
        let likely = (0..self.headers.len()).filter(|at| may_have_units(&self.headers[*at]));
        let flags = likely.filter_map(|position| self.flag(Role::Quantity, position));
        let flags: Vec<_> = flags.take(OFFERED).collect();
        if flags.is_empty() {
            return "--column quantity=HEADER".into();
        }
        flags.join(" or ")
    }

    pub(super) fn find_on_hand(&self) -> Option<usize> {
        if self.quantity_is_one_of(COUNTS) || self.quantity_is_one_of(LEVELS) {
            return None;
        }
        self.with_header(LEVELS).first().copied()
    }

    pub(super) fn find_tracker(&self) -> Option<(usize, &'static str)> {
        let find = |&(header, no)| Some((*self.with_header(&[header]).first()?, no));
        TRACKERS.iter().find_map(find)
    }
}
