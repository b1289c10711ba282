//! Searches that run over all rows when a file is opened, to find unread columns that the user may
//! have meant: delivered units, locations, or identifiers for items without a SKU.

use std::collections::HashSet;
use std::hash::{BuildHasher as _, RandomState};

use super::columns::{ColumnRole, Columns};
use super::number::{NO_QUANTITY_WORDS, is_number, is_one_of, leading_units, parse_whole_number};
use super::options::Options;
use super::sku_cell::unescape_sku;
use super::source::{ENCODING_ADVICE, is_illegible};
use super::totals::is_reserved_label;
use crate::domain::operation::Id;
use crate::domain::sku::Sku;
use crate::files::quoting::quoted;

/// Looks for an unread column that may hold the delivered units, which makes the chosen quantity
/// ambiguous. A column with only text, such as dates or `yes`, does not count. An empty column
/// does, because it can mean that nothing has arrived.
pub(super) struct DeliveredColumnSearch<'a> {
    columns: &'a Columns,
    candidates: Vec<DeliveredColumnCandidate>,
}

struct DeliveredColumnCandidate {
    position: usize,
    has_number: bool,
    has_text: bool,
}

impl<'a> DeliveredColumnSearch<'a> {
    pub(super) fn new(columns: &'a Columns, options: &Options) -> Self {
        let positions = columns.delivered_units_columns().into_iter();
        let positions = positions.filter(|_| options.guesses_delivery_quantity_column());
        let candidate = |position| DeliveredColumnCandidate {
            position,
            has_number: false,
            has_text: false,
        };
        Self {
            columns,
            candidates: positions.map(candidate).collect(),
        }
    }

    pub(super) fn inspect_row(&mut self, cells: &[&str]) {
        for candidate in &mut self.candidates {
            let cell = cells.get(candidate.position).copied().unwrap_or_default();
            candidate.has_number |= leading_units(cell).is_some();
            candidate.has_text |= cell.contains(char::is_alphanumeric);
        }
    }

    /// Returns an error message if the quantity column is ambiguous.
    pub(super) fn into_ambiguity_error(self) -> Option<String> {
        let mut candidates = self.candidates.iter();
        let position = candidates
            .find(|candidate| candidate.has_number || !candidate.has_text)?
            .position;
        let headers = self.columns.headers();
        let guessed = self.columns.position(ColumnRole::Quantity)?;
        let quantity = quoted(&headers[guessed]);
        Some(format!(
            "{quantity} would be added to the stock, but {} may show the delivered units: {}. If \
             {quantity} shows the delivered units, rather than a stock level or the ordered \
             quantity, use {}",
            quoted(&headers[position]),
            self.columns.advice_for_delivered_units(position),
            self.columns
                .flag_or_placeholder(ColumnRole::Quantity, guessed)
        ))
    }
}

/// Looks for a column that lists several locations but is not read as the warehouse. A file with a
/// single location does not need a warehouse column.
pub(super) struct LocationColumnSearch<'a> {
    columns: &'a Columns,
    /// The first location in each of the `unread_locations`.
    first: Vec<Option<String>>,
}

impl<'a> LocationColumnSearch<'a> {
    pub(super) fn new(columns: &'a Columns) -> Self {
        let first = vec![None; columns.unread_locations.len()];
        Self { columns, first }
    }

    /// Returns an error message if the row has a second location.
    pub(super) fn inspect_row(&mut self, cells: &[&str]) -> Option<String> {
        let columns = self.columns;
        for (&position, first) in columns.unread_locations.iter().zip(&mut self.first) {
            let location = cells.get(position).copied().unwrap_or_default();
            if is_illegible(location) {
                let header = quoted(&columns.headers()[position]);
                return Some(format!("the column {header} is garbled; {ENCODING_ADVICE}"));
            }
            if cells == columns.headers() || !columns.cell_names_location(position, location) {
                continue;
            }
            let first = first.get_or_insert_with(|| location.to_owned());
            if first != location && first.to_lowercase() != location.to_lowercase() {
                return Some(format!(
                    "the column {} lists several locations, such as {} and {}, but is not read as \
                     the warehouse. Read it with {}, or ignore it with --column warehouse=",
                    quoted(&columns.headers()[position]),
                    quoted(first),
                    quoted(location),
                    columns.flag_or_placeholder(ColumnRole::Warehouse, position)
                ));
            }
        }
        None
    }
}

/// Looks for a column that could identify the items if no row has a SKU. Every row with a quantity
/// must have a valid, unique value in that column.
pub(super) struct IdentifierColumnSearch<'a> {
    columns: &'a Columns,
    has_named_row: bool,
    candidates: Vec<IdentifierColumnCandidate>,
    hasher: RandomState,
}

struct IdentifierColumnCandidate {
    role: ColumnRole,
    position: usize,
    /// The hash of each value so far, with its warehouse.
    seen: HashSet<u64>,
}

impl<'a> IdentifierColumnSearch<'a> {
    pub(super) fn new(columns: &'a Columns) -> Self {
        let candidates =
            columns
                .identifier_columns()
                .map(|(role, position)| IdentifierColumnCandidate {
                    role,
                    position,
                    seen: HashSet::new(),
                });
        Self {
            columns,
            has_named_row: false,
            candidates: candidates.collect(),
            hasher: RandomState::new(),
        }
    }

    /// Drops the candidates that this row rules out.
    pub(super) fn inspect_row(&mut self, cells: &[&str]) {
        let at = |position: usize| cells.get(position).copied().unwrap_or_default();
        let cell = |role| self.columns.position(role).map_or("", at);
        let lacks = |role| is_one_of(cell(role), &NO_QUANTITY_WORDS);
        if self.has_named_row || (lacks(ColumnRole::Quantity) && lacks(ColumnRole::Expected)) {
            return;
        }
        if cells == self.columns.headers() || is_reserved_label(cell(ColumnRole::Sku)) {
            return;
        }
        self.has_named_row =
            !cell(ColumnRole::Sku).is_empty() || !cell(ColumnRole::VariantId).is_empty();
        self.candidates.retain_mut(|candidate| {
            let name = at(candidate.position);
            let record = self.hasher.hash_one((name, cell(ColumnRole::Warehouse)));
            is_valid_identifier(name, candidate.role) && candidate.seen.insert(record)
        });
    }

    /// Returns the advice for a row that has neither a SKU nor a variant id.
    pub(super) fn into_advice(self) -> String {
        if self.has_named_row {
            return "delete it if it is a subtotal, or else fill in its SKU, even if the row above \
                has the same one. If such rows are other items, you can skip them with \
                --skip-invalid"
                .into();
        }
        let advice = "no row has one, so fill in a SKU for each item";
        let flag = |candidate: &IdentifierColumnCandidate| {
            self.columns
                .role_flag_if_shell_safe(candidate.role, candidate.position)
        };
        match self.candidates.iter().find_map(flag) {
            Some(flag) => format!("{advice}, or identify the items with {flag}"),
            None => advice.into(),
        }
    }
}

fn is_valid_identifier(name: &str, role: ColumnRole) -> bool {
    match role {
        ColumnRole::VariantId => name.parse().is_ok_and(|number| Id::new(number).is_ok()),
        _ => unescape_sku(name).is_ok_and(|sku| Sku::new(sku).is_ok()),
    }
}

/// Finds out whether a column such as `Available` has 1 for "yes", instead of a number of units.
#[derive(Debug, Default)]
pub(super) struct AvailableFlagSearch {
    has_other_numbers: bool,
    ones_next_to_more_units: usize,
}

impl AvailableFlagSearch {
    pub(super) fn inspect_cells(&mut self, quantity: &str, available: &str) {
        let is_zero_or_one = |cell| matches!(parse_whole_number(cell, None), Ok(0 | 1));
        let is_other_number = |cell| is_number(cell) && !is_zero_or_one(cell);
        self.has_other_numbers |= is_other_number(available);
        self.ones_next_to_more_units += usize::from(available == "1" && is_other_number(quantity));
    }

    pub(super) fn is_flag(&self) -> bool {
        !self.has_other_numbers && self.ones_next_to_more_units > 1
    }
}
