//! Rejects a delivery whose quantity may be a stock level or an ordered quantity, because another
//! column has the units that arrived.

use super::columns::{Columns, NamedColumn, Role};
use super::options::Options;
use super::quantity_words::is_number;
use crate::files::error::shown;

/// The search for such a column. One that has only text, such as dates or `yes`, does not count. An
/// empty one does, because it can mean that nothing has arrived.
pub(super) struct ArrivalSearch<'a> {
    columns: &'a Columns,
    candidates: Vec<Candidate>,
}

struct Candidate {
    position: usize,
    has_number: bool,
    has_text: bool,
}

impl<'a> ArrivalSearch<'a> {
    pub(super) fn new(columns: &'a Columns, options: &Options) -> Self {
        let is_chosen = options.column.iter().any(NamedColumn::is_quantity);
        let positions = columns.arrivals().into_iter();
        let positions = positions.filter(|_| options.add.is_some() && !is_chosen);
        let candidate = |position| Candidate {
            position,
            has_number: false,
            has_text: false,
        };
        Self {
            columns,
            candidates: positions.map(candidate).collect(),
        }
    }

    pub(super) fn add(&mut self, cells: &[&str]) {
        for candidate in &mut self.candidates {
            let cell = cells.get(candidate.position).copied().unwrap_or_default();
            candidate.has_number |= has_units(cell);
            candidate.has_text |= cell.contains(char::is_alphanumeric);
        }
    }

    /// Why the file is ambiguous, if it is.
    pub(super) fn into_cause(self) -> Option<String> {
        let mut candidates = self.candidates.iter();
        let position = candidates
            .find(|it| it.has_number || !it.has_text)?
            .position;
        let headers = self.columns.headers();
        Some(format!(
            "{} would be added to the stock, but {} may have what arrived: {}",
            shown(&headers[self.columns.position(Role::Quantity)?]),
            shown(&headers[position]),
            self.columns.advice_for_arrival(position)
        ))
    }
}

/// True for `12`, `12 pcs`, `12pcs` and `12 of 20`, but not for `12 Dec 2026`.
fn has_units(cell: &str) -> bool {
    let count = cell.split(" of ").next().unwrap_or_default();
    is_number(count.trim_end_matches(char::is_alphabetic).trim_end())
}
