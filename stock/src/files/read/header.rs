//! Finds the header of a file, and its delimiter.

use std::cmp::Reverse;
use std::ops::Range;

use super::columns::{ColumnRole, Columns, HeaderMismatch};
use super::number::{NumberError, may_be_units, parse_whole_number};
use super::options::Options;
use super::source::{ENCODING_ADVICE, RereadableFile};
use super::table::TextRowReader;
use crate::files::error::FileError;
use crate::files::quoting::quoted;

const DELIMITERS: [char; 4] = [',', ';', '\t', '|'];

/// The header must be within this many rows of the start. Any rows above it are treated as titles.
const MAX_HEADER_SEARCH_ROWS: usize = 100;

/// The first row that names the needed columns.
#[derive(Debug)]
pub(super) struct Header {
    pub(super) line: u64,
    pub(super) delimiter: char,
    pub(super) columns: Columns,
}

impl Header {
    /// Finds the header. If there is none, the error describes the row that comes closest.
    ///
    /// A row such as `SKU,Inventory` is a title if another header follows before the first
    /// quantity.
    pub(super) fn find(source: &RereadableFile, options: &Options) -> Result<Self, FileError> {
        let first = Self::find_in(&(0..u64::MAX), source, options)?;
        if !first.columns.may_be_title() {
            return Ok(first);
        }
        let between = first.line + 1..first.line_of_first_quantity(source, options)?;
        Ok(Self::find_in(&between, source, options).unwrap_or(first))
    }

    /// Fails if the header may be the first row of data. A date such as `03.02` is no quantity.
    pub(super) fn check_is_not_data(&self) -> Result<(), FileError> {
        let header = self.columns.quantity_header();
        let number = parse_whole_number(header, None);
        let is_name = matches!(number, Err(NumberError::Text | NumberError::Fraction));
        if is_name || self.columns.has_known_sku_header() {
            return Ok(());
        }
        Err(self.error(format!(
            "this line is read as the header, but {} is a number. If it is a row of data, add a \
             header line above it. Otherwise, rename that column",
            quoted(header)
        )))
    }

    pub(super) fn error(&self, cause: String) -> FileError {
        let line = self.line;
        FileError::Column { line, cause }
    }

    /// Searches this range of lines for the header, trying each delimiter in turn.
    fn find_in(
        lines: &Range<u64>,
        source: &RereadableFile,
        options: &Options,
    ) -> Result<Self, FileError> {
        let mut closest = None;
        for delimiter in DELIMITERS {
            if let Some(header) = scan(lines, source, delimiter, options, &mut closest)? {
                return Ok(header);
            }
        }
        Err(closest.map_or(FileError::Empty, RejectedHeader::into_error))
    }

    /// Returns the first line below this header that has a quantity, or `u64::MAX` if none of the
    /// first rows has one.
    fn line_of_first_quantity(
        &self,
        source: &RereadableFile,
        options: &Options,
    ) -> Result<u64, FileError> {
        let mut table = TextRowReader::new(source, self.delimiter, options.quotes)?;
        let position = self.columns.position(ColumnRole::Quantity);
        for _ in 0..MAX_HEADER_SEARCH_ROWS {
            let Some(row) = table.next_row(None)? else {
                break;
            };
            let cell = position.map_or("", |position| row.cell(position));
            if row.line > self.line && !cell.is_empty() && may_be_units(cell) {
                return Ok(row.line);
            }
        }
        Ok(u64::MAX)
    }
}

/// A row that was tried as the header, but did not match.
#[derive(Debug)]
struct RejectedHeader {
    line: u64,
    delimiter: char,
    mismatch: HeaderMismatch,
}

impl RejectedHeader {
    /// Scores how much the row resembles a header. Higher is closer.
    fn header_likeness(&self) -> (usize, usize, Reverse<u64>) {
        (self.mismatch.known, self.mismatch.cells, Reverse(self.line))
    }

    fn into_error(self) -> FileError {
        let HeaderMismatch { cause, listed, .. } = self.mismatch;
        let cause = if self.mismatch.is_garbled {
            format!("{cause}. If the line is garbled, {ENCODING_ADVICE} or utf-16le")
        } else if self.mismatch.is_data {
            let delimiter = match self.delimiter {
                _ if self.mismatch.cells == 1 => ",".to_owned(),
                '\t' => "<tab>".to_owned(),
                other => other.to_string(),
            };
            format!(
                "the header line seems to be missing. Add a first line that names each column in \
                 order, such as `sku{delimiter}quantity`. If this line is the header, use --column \
                 sku=HEADER --column quantity=HEADER, but first rename the column of quantities if \
                its header is a whole number"
            )
        } else {
            cause
        };
        FileError::Column {
            line: self.line,
            cause: format!("{cause}. The line has {listed}"),
        }
    }
}

/// Searches the lines for a header with this delimiter. `closest` keeps the best rejected row,
/// which explains the failure if no header is found.
fn scan(
    lines: &Range<u64>,
    source: &RereadableFile,
    delimiter: char,
    options: &Options,
    closest: &mut Option<RejectedHeader>,
) -> Result<Option<Header>, FileError> {
    let mut table = TextRowReader::new(source, delimiter, options.quotes)?;
    let mut most_headers_above = 0;
    for _ in 0..MAX_HEADER_SEARCH_ROWS {
        let Some(row) = table.next_row(None)? else {
            break;
        };
        if !lines.contains(&row.line) {
            continue;
        }
        match Columns::new(&row.cells(), &options.column, options.mode()) {
            Ok(columns) => {
                return Ok(Some(Header {
                    line: row.line,
                    delimiter,
                    columns,
                }));
            }
            // Prefer a line of unknown headers to the data rows below it, even if they have
            // more cells.
            Err(mismatch) if mismatch.is_data && most_headers_above > 1 => {}
            // A row with more cells than any line above it may be the header below a title.
            Err(mismatch) if mismatch.may_be_data && mismatch.cells <= most_headers_above => {}
            Err(mismatch) => {
                if !mismatch.is_data {
                    most_headers_above = most_headers_above.max(mismatch.cells);
                }
                let rejected = RejectedHeader {
                    line: row.line,
                    delimiter,
                    mismatch,
                };
                // In a tie, any delimiter beats the comma, which may be a decimal mark.
                let best = closest.as_ref().map(RejectedHeader::header_likeness);
                if Some(rejected.header_likeness()) >= best {
                    *closest = Some(rejected);
                }
            }
        }
    }
    Ok(None)
}
