//! Finds the header of a file, and its delimiter.

use super::columns::{Columns, Mismatch};
use super::options::Options;
use super::source::Source;
use super::table::Table;
use crate::files::error::FileError;

const DELIMITERS: [char; 4] = [',', ';', '\t', '|'];

/// The header is one of the first so many rows. Those above it are titles.
const MAX_TITLES: usize = 100;

/// The first row that names the needed columns.
#[derive(Debug)]
pub(super) struct Header {
    pub(super) line: u64,
    pub(super) delimiter: char,
    pub(super) columns: Columns,
}

impl Header {
    /// Reads the first rows with each delimiter. Without a header, the error describes the row that
    /// is most like one.
    pub(super) fn find(source: &Source, options: &Options) -> Result<Self, FileError> {
        let mut search = Search::default();
        for delimiter in DELIMITERS {
            match search.scan(source, delimiter, options) {
                Ok(Some(header)) => return Ok(header),
                Ok(None) => {}
                Err(error) => search.damage = Some(error),
            }
        }
        Err(search.into_error())
    }
}

/// What the search for the header has met.
#[derive(Debug, Default)]
struct Search {
    closest: Option<(u64, Mismatch)>,
    damage: Option<FileError>,
}

impl Search {
    fn scan(
        &mut self,
        source: &Source,
        delimiter: char,
        options: &Options,
    ) -> Result<Option<Header>, FileError> {
        let mut table = Table::new(source, delimiter, options.quotes)?;
        for _ in 0..MAX_TITLES {
            let Some(row) = table.next_row(None)? else {
                break;
            };
            match Columns::new(&row.cells(), &options.column) {
                Ok(columns) => {
                    return Ok(Some(Header {
                        line: row.line,
                        delimiter,
                        columns,
                    }));
                }
                Err(mismatch) => {
                    let closest = self.closest.as_ref();
                    if closest.is_none_or(|(_, closest)| mismatch.is_closer_than(closest)) {
                        self.closest = Some((row.line, mismatch));
                    }
                }
            }
        }
        Ok(None)
    }

    fn into_error(self) -> FileError {
        match (self.closest, self.damage) {
            (Some((line, mismatch)), damage) if damage.is_none() || mismatch.known > 0 => {
                let cause = mismatch.cause;
                FileError::Header { line, cause }
            }
            (_, damage) => damage.unwrap_or(FileError::Empty),
        }
    }
}
