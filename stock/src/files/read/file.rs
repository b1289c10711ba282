//! A file whose header has been found, and the format of its numbers.

use std::collections::HashMap;

use super::arrivals::ArrivalSearch;
use super::columns::{Columns, NamedColumn, Role};
use super::header::Header;
use super::number::{Decimal, proven_decimal};
use super::options::Options;
use super::places::PlaceSearch;
use super::source::Source;
use super::table::Table;
use super::unnamed::NameSearch;
use crate::files::error::FileError;

/// A file that is ready to be read.
#[derive(Debug)]
pub(crate) struct StockFile {
    source: Source,
    pub(super) header: Header,
    pub(crate) options: Options,
    /// The decimal mark that the values of a column show, by its position. `None` if they
    /// contradict each other.
    decimals: HashMap<usize, Option<Decimal>>,
    /// How many rows are below the header.
    pub(crate) rows: usize,
    /// What to do about a row without a SKU.
    pub(super) naming_advice: String,
    /// The warning about a column of several places that is not read.
    unread_places: Option<String>,
}

impl StockFile {
    pub(crate) fn new(source: Source, options: &Options) -> Result<Self, FileError> {
        let of_count = options.column.iter().find_map(NamedColumn::of_count_only);
        if let Some(name) = of_count.filter(|_| options.add.is_some()) {
            return Err(FileError::ColumnOfCount(name));
        }
        let header = Header::find(&source, options)?;
        let has_names = options.warehouse.iter().any(|named| !named.name.is_empty());
        if has_names && header.columns.position(Role::Warehouse).is_none() {
            return Err(FileError::NoWarehouses { line: header.line });
        }
        if options.regroup && header.columns.position(Role::ProductId).is_none() {
            return Err(FileError::NoProducts { line: header.line });
        }
        let mut file = Self {
            source,
            header,
            options: options.clone(),
            decimals: HashMap::new(),
            rows: 0,
            naming_advice: String::new(),
            unread_places: None,
        };
        file.measure()?;
        match file.unread_places.take_if(|_| options.add.is_some()) {
            Some(cause) => Err(FileError::UnreadPlaces(cause)),
            None => Ok(file),
        }
    }

    pub(crate) fn source(&self) -> &Source {
        &self.source
    }

    pub(crate) fn columns(&self) -> &Columns {
        &self.header.columns
    }

    /// The warnings about the whole file.
    pub(crate) fn warnings(&self) -> impl Iterator<Item = String> {
        let header = self.header.warning();
        header.into_iter().chain(self.unread_places.clone())
    }

    /// The decimal mark of the column at this position, if it is known.
    pub(super) fn decimal(&self, position: usize) -> Option<Decimal> {
        let shown = self.decimals.get(&position).copied().flatten();
        self.options.decimal.or(shown)
    }

    /// Starts to read below the header. Earlier readers must not be used any more.
    pub(super) fn table(&self) -> Result<Table, FileError> {
        let mut table = Table::new(&self.source, self.header.delimiter, self.options.quotes)?;
        while let Some(title) = table.next_row(None)?
            && title.line < self.header.line
        {}
        Ok(table)
    }

    /// Counts the rows, and finds the decimal marks, the advice for rows without a SKU, and places
    /// that are not read. Fails for an ambiguous delivery.
    fn measure(&mut self) -> Result<(), FileError> {
        let mut table = self.table()?;
        let columns = &self.header.columns;
        let mut names = NameSearch::new(columns);
        let mut places = PlaceSearch::new(columns);
        let mut arrivals = ArrivalSearch::new(columns, &self.options);
        while let Some(row) = table.next_row(Some(columns))? {
            self.rows += 1;
            let cells = row.cells();
            if !columns.can_read(cells.len()) {
                continue;
            }
            names.add(&cells);
            places.add(&cells);
            arrivals.add(&cells);
            for position in columns.read_positions() {
                if let Some(shown) = cells.get(position).and_then(|cell| proven_decimal(cell)) {
                    let decimal = self.decimals.entry(position).or_insert(Some(shown));
                    decimal.take_if(|decimal| *decimal != shown);
                }
            }
        }
        if let Some(cause) = arrivals.into_cause() {
            let line = self.header.line;
            return Err(FileError::Header { line, cause });
        }
        self.naming_advice = names.into_advice();
        self.unread_places = places.into_warning();
        Ok(())
    }
}
