//! Checks that the cells of a row are in their columns.

use super::RowCells;
use crate::files::error::{Problem, quoted};
use crate::files::read::columns::Role;
use crate::files::read::table::QuoteIssue;

const BROKEN_QUOTES_ERROR: &str = "a quote is never closed, or text follows it; double any quote inside a \
    quoted cell, or add --quotes text if the file does not quote its cells";

const EMBEDDED_ROWS_ERROR: &str = "a quoted cell holds whole rows; add --quotes text if its quotes belong \
    to the text, or --quotes csv if it is one cell";

const EMBEDDED_ROWS_WARNING: &str = "a quoted cell may hold whole rows, which are not read; add --quotes \
    text if its quotes belong to the text, or --quotes csv if it is one cell";

const REPAIRED_QUOTES_WARNING: &str =
    "a quote is not closed or not doubled, so it is read as text; check that the file is complete";

const SHORT_ROW_WARNING: &str = "this value is read as the quantity, but the row has fewer cells than the \
    header; if the value belongs to another column, add the missing cells";

impl RowCells<'_> {
    /// Rejects a row whose cells may be in the wrong columns.
    pub(super) fn check_shape(&self) -> Result<(), Problem> {
        match self.quote_issue {
            Some(QuoteIssue::Broken) => return Err(self.row_problem(BROKEN_QUOTES_ERROR)),
            Some(QuoteIssue::HoldsRows) => return Err(self.row_problem(EMBEDDED_ROWS_ERROR)),
            Some(QuoteIssue::Repaired | QuoteIssue::MayHoldRows) | None => {}
        }
        let headers = self.columns.headers();
        let found = self.cells.len();
        let expected = headers.len();
        let unnamed = headers.iter().rev().take_while(|header| header.is_empty());
        let mut beyond = self.cells.iter().skip(expected - unnamed.count());
        let quotes = "a cell that contains the delimiter needs quotes";
        let cause = if found > expected {
            format!("expected {expected} cells, found {found}; {quotes}")
        } else if let Some(lacking) = headers.get(found).filter(|_| !self.columns.can_read(found)) {
            let lacking = quoted(lacking);
            format!(
                "the row ends before the column {lacking}; add the missing cells, or delete \
                the row"
            )
        } else if beyond.any(|cell| !cell.is_empty()) {
            format!("a value is in a column without a header; {quotes}")
        } else {
            return Ok(());
        };
        Err(self.row_problem(cause))
    }

    /// The warning for a row that is read although its shape is unusual.
    pub(super) fn shape_warning(&self) -> Option<Problem> {
        let cause = match self.quote_issue {
            Some(QuoteIssue::Repaired) => REPAIRED_QUOTES_WARNING,
            Some(QuoteIssue::MayHoldRows) => EMBEDDED_ROWS_WARNING,
            _ if !self.columns.is_complete(self.cells.len()) => {
                return Some(self.short_row_warning());
            }
            _ => return None,
        };
        Some(self.row_problem(cause))
    }

    /// Warns about a row with too few cells, quoting the cell that a new record would get its stock
    /// from.
    fn short_row_warning(&self) -> Problem {
        let quantity = self.position(Role::Quantity);
        let is_uncounted = self.text(quantity).is_empty();
        let expected = self.position(Role::Expected).filter(|_| is_uncounted);
        self.problem(expected.or(quantity), SHORT_ROW_WARNING)
    }
}
