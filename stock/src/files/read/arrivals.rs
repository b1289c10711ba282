//! Rejects a delivery whose quantity may be a stock level or an ordered quantity, because another
//! column has the units that arrived.

use super::columns::{Columns, Role};
use super::options::Options;
use super::quantity_words::leading_units;
use crate::files::error::quoted;

/// Looks for an unread column that may hold the delivered units, which makes the chosen quantity
/// ambiguous. A column with only text, such as dates or `yes`, does not count. An empty column
/// does, because it can mean that nothing has arrived.
pub(super) struct ArrivalSearch<'a> {
    columns: &'a Columns,
    candidates: Vec<ArrivalCandidate>,
}

struct ArrivalCandidate {
    position: usize,
    has_number: bool,
    has_text: bool,
}

impl<'a> ArrivalSearch<'a> {
    pub(super) fn new(columns: &'a Columns, options: &Options) -> Self {
        let positions = columns.arrival_columns().into_iter();
        let positions = positions.filter(|_| options.guesses_delivery_column());
        let candidate = |position| ArrivalCandidate {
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
            candidate.has_number |= leading_units(cell).is_some();
            candidate.has_text |= cell.contains(char::is_alphanumeric);
        }
    }

    /// Returns an error message if the quantity column is ambiguous.
    pub(super) fn into_ambiguity(self) -> Option<String> {
        let mut candidates = self.candidates.iter();
        let position = candidates
            .find(|candidate| candidate.has_number || !candidate.has_text)?
            .position;
        let headers = self.columns.headers();
        let guessed = self.columns.position(Role::Quantity)?;
        let quantity = quoted(&headers[guessed]);
        Some(format!(
            "{quantity} would be added to the stock, but {} may show the delivered units: {}. If \
             {quantity} shows the delivered units, rather than a stock level or the ordered \
             quantity, use {}",
            quoted(&headers[position]),
            self.columns.advice_for_arrival(position),
            self.columns.flag_or_placeholder(Role::Quantity, guessed)
        ))
    }
}
