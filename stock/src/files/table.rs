//! The rows of a file as cells of text, and the search for its header and delimiter.

use csv::{Reader, ReaderBuilder, StringRecord, Terminator};

use super::columns::{Columns, Mismatch, NamedColumn};
use super::error::FileError;
use super::lines::Lines;
use super::source::Source;

const DELIMITERS: [u8; 4] = *b",;\t|";

/// The header is one of the first so many rows. Those above it are titles.
const MAX_TITLES: usize = 100;

/// A reader of the rows that have any text.
#[derive(Debug)]
pub(super) struct Table {
    reader: Reader<Lines>,
    record: StringRecord,
}

/// The first row that names the needed columns.
#[derive(Debug)]
pub(super) struct Header {
    pub(super) line: u64,
    pub(super) delimiter: u8,
    pub(super) columns: Columns,
}

impl Table {
    pub(super) fn new(source: &Source, delimiter: u8) -> Result<Self, FileError> {
        let reader = ReaderBuilder::new()
            .delimiter(delimiter)
            .terminator(Terminator::Any(b'\n'))
            .has_headers(false)
            .flexible(true)
            .from_reader(Lines::new(source, delimiter)?);
        let record = StringRecord::new();
        Ok(Self { reader, record })
    }

    /// The number of the next row's first line, and its cells without padding.
    pub(super) fn next_row(&mut self) -> Result<Option<(u64, Vec<&str>)>, FileError> {
        while self.reader.read_record(&mut self.record)? {
            if !self.record.as_slice().trim().is_empty() {
                let cells = self.record.iter().map(str::trim).collect();
                return Ok(Some((self.reader.get_ref().row_line(), cells)));
            }
        }
        Ok(None)
    }
}

impl Header {
    /// Reads the first rows with each delimiter. Without a header, the error describes the row that
    /// is most like one.
    pub(super) fn find(source: &Source, named: &[NamedColumn]) -> Result<Self, FileError> {
        let mut search = Search::default();
        for delimiter in DELIMITERS {
            match search.scan(source, delimiter, named) {
                Ok(Some(header)) => return Ok(header),
                Ok(None) => {}
                // With the wrong delimiter, correct quotes look broken.
                Err(error @ (FileError::OpenQuote { .. } | FileError::TextAfterQuote { .. })) => {
                    search.broken_quote.get_or_insert(error);
                }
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
    broken_quote: Option<FileError>,
}

impl Search {
    fn scan(
        &mut self,
        source: &Source,
        delimiter: u8,
        named: &[NamedColumn],
    ) -> Result<Option<Header>, FileError> {
        let mut table = Table::new(source, delimiter)?;
        for _ in 0..MAX_TITLES {
            let Some((line, cells)) = table.next_row()? else {
                break;
            };
            match Columns::new(&cells, named) {
                Ok(columns) => {
                    return Ok(Some(Header {
                        line,
                        delimiter,
                        columns,
                    }));
                }
                Err(mismatch) => {
                    let closest = self.closest.as_ref();
                    if closest.is_none_or(|(_, closest)| mismatch.is_closer_than(closest)) {
                        self.closest = Some((line, mismatch));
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
            (_, damage) => damage.or(self.broken_quote).unwrap_or(FileError::Empty),
        }
    }
}
