//! The rows of a file as cells of text.
//!
//! Each row is first read as CSV. If that fails or gives the wrong number of cells, the other
//! quoting styles are tried, and the result is checked against the header.

use super::columns::{ColumnRole, Columns};
use super::lines::{LineReader, MAX_ROW_BYTES};
use super::number::may_be_units;
use super::options::Quotes;
use super::source::RereadableFile;
use super::split::{QuoteStyle, RowSplitter, SplitError};
use crate::files::error::FileError;

/// How many lines a row with non-CSV quoting may span.
const MAX_LINES_PER_REPAIRED_ROW: usize = 500;

/// Reads rows of text cells, skipping blank rows.
#[derive(Debug)]
pub(super) struct TextRowReader {
    lines: LineReader,
    delimiter: char,
    quotes: Option<Quotes>,
}

/// The text of one row.
#[derive(Debug)]
pub(super) struct TextRow {
    /// The line on which the row starts.
    pub(super) line: u64,
    /// How many lines the row spans.
    lines: usize,
    cells: Vec<String>,
    pub(super) has_line_ending: bool,
    /// Whether its line leaves a quoted cell open.
    pub(super) ends_in_quotes: bool,
    pub(super) quote_issue: Option<QuoteIssue>,
}

/// Why the quotes of a row leave its cells in doubt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum QuoteIssue {
    /// No style gives cells that fit.
    Broken,
    /// A quoted cell has lines that look like rows.
    HoldsRows,
}

impl TextRow {
    /// The cells without padding.
    pub(super) fn cells(&self) -> Vec<&str> {
        self.cells.iter().map(|cell| cell.trim()).collect()
    }

    pub(super) fn width(&self) -> usize {
        self.cells.len()
    }

    fn has_text(&self) -> bool {
        self.cells.iter().any(|cell| !cell.trim().is_empty())
    }

    pub(super) fn cell(&self, position: usize) -> &str {
        self.cells.get(position).map_or("", |cell| cell.trim())
    }
}

impl TextRowReader {
    pub(super) fn new(
        source: &RereadableFile,
        delimiter: char,
        quotes: Option<Quotes>,
    ) -> Result<Self, FileError> {
        Ok(Self {
            lines: LineReader::new(source)?,
            delimiter,
            quotes,
        })
    }

    /// Reads the next row. Pass `None` for `columns` until the header has been read.
    pub(super) fn next_row(
        &mut self,
        columns: Option<&Columns>,
    ) -> Result<Option<TextRow>, FileError> {
        while let Some(line) = self.lines.peek(0)? {
            let row = if self.quotes == Some(Quotes::Text) || !line.contains('"') {
                self.peek_line_as_row(0, QuoteStyle::Text)?
            } else {
                self.read_quoted_row(columns)?
            };
            self.lines.advance(row.lines);
            if row.has_text() {
                return Ok(Some(row));
            }
        }
        Ok(None)
    }

    fn read_quoted_row(&mut self, columns: Option<&Columns>) -> Result<TextRow, FileError> {
        let mut row = match self.read_row_if_valid_in_style(QuoteStyle::Csv, None)? {
            Some(row) => row,
            None => TextRow {
                quote_issue: Some(QuoteIssue::Broken),
                ..self.peek_line_as_row(0, QuoteStyle::Mixed)?
            },
        };
        let Some(columns) = columns else {
            return Ok(row);
        };
        if row.lines > 1 && self.quotes.is_none() && self.holds_rows(&row, columns)? {
            row.quote_issue = Some(QuoteIssue::HoldsRows);
        }
        let is_misread = match row.quote_issue {
            Some(QuoteIssue::Broken) => true,
            // Try other quoting styles if a quoted cell of a tab-separated file seems to contain
            // whole rows. Programs that write tabs often quote nothing, and real cells hardly ever
            // contain a tab.
            Some(QuoteIssue::HoldsRows) if self.delimiter == '\t' => true,
            _ => !columns.accepts_cell_count(row.cells.len()),
        };
        if is_misread && let Some(repaired) = self.repair_row_if_unambiguous(columns)? {
            row = repaired;
        }
        let mut splitter = RowSplitter::new(self.delimiter, QuoteStyle::Csv);
        row.ends_in_quotes = is_misread
            && row.lines == 1
            && splitter.add_line(self.lines.peek(0)?.unwrap_or_default()) == Err(SplitError::Open);
        Ok(row)
    }

    /// Reads the next row in the given style. Returns `None` if its quotes are broken, or are not
    /// closed in time.
    fn read_row_if_valid_in_style(
        &mut self,
        style: QuoteStyle,
        mut limit: Option<RepairLimit<'_>>,
    ) -> Result<Option<TextRow>, FileError> {
        let mut splitter = RowSplitter::new(self.delimiter, style);
        let mut length = 0;
        let mut lines = 0;
        while let Some(line) = self.lines.peek(lines)? {
            length += line.len() + 1;
            lines += 1;
            match splitter.add_line(line) {
                Ok(()) => return Ok(Some(self.finish_row(splitter, lines))),
                Err(SplitError::Open) if length < MAX_ROW_BYTES => {}
                Err(_) => break,
            }
            if let Some(limit) = &mut limit
                && !limit.allows_line(lines, self)?
            {
                break;
            }
        }
        Ok(None)
    }

    /// Reads a line as a row of its own, in a style that cannot fail.
    fn peek_line_as_row(
        &mut self,
        distance: usize,
        style: QuoteStyle,
    ) -> Result<TextRow, FileError> {
        let mut splitter = RowSplitter::new(self.delimiter, style);
        let ended = splitter.add_line(self.lines.peek(distance)?.unwrap_or_default());
        debug_assert_eq!(ended, Ok(()));
        Ok(self.finish_row(splitter, 1))
    }

    fn finish_row(&self, splitter: RowSplitter, lines: usize) -> TextRow {
        let line = self.lines.next_line_number();
        TextRow {
            line,
            lines,
            has_line_ending: self.lines.unterminated_line != Some(line + lines as u64 - 1),
            ends_in_quotes: false,
            cells: splitter.cells,
            quote_issue: None,
        }
    }

    /// Tries to read the next row in the non-CSV styles. All styles that fit the header must agree
    /// on the imported values, and none of those values may contain a quote.
    fn repair_row_if_unambiguous(
        &mut self,
        columns: &Columns,
    ) -> Result<Option<TextRow>, FileError> {
        let mut fitting = Vec::new();
        for style in [
            QuoteStyle::Backslash,
            QuoteStyle::Undoubled,
            QuoteStyle::Mixed,
        ] {
            let row = self.read_row_if_valid_in_style(style, Some(RepairLimit::new(columns)))?;
            fitting.extend(row.filter(|row| columns.is_expected_cell_count(row.cells.len())));
        }
        let is_sure = |position: usize| {
            let mut values = fitting.iter().map(|row| row.cell(position));
            let first = values.next().unwrap_or_default();
            !first.contains('"') && values.all(|value| value == first)
        };
        let is_sure = columns.positions_in_use().all(is_sure);
        Ok(fitting.into_iter().next().filter(|_| is_sure))
    }

    /// Detects rows that were accidentally joined into one cell, because one item's title starts
    /// with a quote and a later title ends with one.
    fn holds_rows(&mut self, row: &TextRow, columns: &Columns) -> Result<bool, FileError> {
        let needed = columns.min_cells_per_row();
        let has_room_for_a_row =
            |cell: &String| cell.contains('\n') && cell.split(self.delimiter).count() >= needed;
        if !row.cells.iter().any(has_room_for_a_row) {
            return Ok(false);
        }
        let mut lines = Vec::new();
        for distance in 0..row.lines {
            lines.push(self.peek_line_as_row(distance, QuoteStyle::Mixed)?);
        }
        let starts_like_a_row = lines[0].cells.len() >= needed;
        lines.retain(TextRow::has_text);
        let rows = lines
            .iter()
            .filter(|line| looks_like_row(line, columns))
            .count();
        // Joining the lines loses nothing if they have no values but those of the joined row.
        let has_other_value = |line: &TextRow| {
            let mut values = columns
                .positions_in_use()
                .map(|at| (line.cell(at), row.cell(at)));
            values.any(|(own, joined)| !own.is_empty() && own != joined)
        };
        let is_likely = starts_like_a_row && 2 * rows > lines.len();
        Ok(self.delimiter == '\t' || (is_likely && lines.iter().any(has_other_value)))
    }
}

/// Limits how many lines a row with non-CSV quoting can span: it must end before the second line
/// that is a complete row by itself.
struct RepairLimit<'a> {
    columns: &'a Columns,
    examined_lines: usize,
    complete_lines: usize,
}

impl<'a> RepairLimit<'a> {
    fn new(columns: &'a Columns) -> Self {
        Self {
            columns,
            examined_lines: 0,
            complete_lines: 0,
        }
    }

    /// Whether the reader's next row may include the line at this distance.
    fn allows_line(
        &mut self,
        distance: usize,
        reader: &mut TextRowReader,
    ) -> Result<bool, FileError> {
        while self.examined_lines <= distance {
            let line = reader.peek_line_as_row(self.examined_lines, QuoteStyle::Mixed)?;
            self.complete_lines +=
                usize::from(self.columns.is_expected_cell_count(line.cells.len()));
            self.examined_lines += 1;
        }
        Ok(self.complete_lines < 2 && distance < MAX_LINES_PER_REPAIRED_ROW)
    }
}

fn looks_like_row(line: &TextRow, columns: &Columns) -> bool {
    let position = columns.position(ColumnRole::Quantity);
    let quantity = position.map_or("", |position| line.cell(position));
    let has_its_cells = if quantity.is_empty() {
        columns.is_expected_cell_count(line.cells.len())
    } else {
        columns.accepts_cell_count(line.cells.len())
    };
    has_its_cells && may_be_units(quantity)
}
