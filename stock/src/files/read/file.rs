//! A file whose header has been found, and the format of its numbers.

use std::collections::{BTreeSet, HashMap};

use super::columns::{ColumnOverride, ColumnRole, Columns};
use super::header::Header;
use super::number::{Decimal, has_plus_sign, infer_decimal_mark, is_number};
use super::options::Options;
use super::searches::{
    AvailableFlagSearch, DeliveredColumnSearch, IdentifierColumnSearch, LocationColumnSearch,
};
use super::source::RereadableFile;
use super::table::TextRowReader;
use crate::domain::operation::Id;
use crate::files::error::FileError;
use crate::files::quoting::quoted;

const PLUS_SIGN_ERROR: &str = "looks like a change, but the import would set the stock to it. To \
    add these units, use --add ID, and take any negative ones out with a `remove` operation. If \
    the numbers are stock levels, delete their plus signs";

/// A file that is ready to be read.
#[derive(Debug)]
pub(crate) struct StockFile {
    source: RereadableFile,
    pub(super) header: Header,
    pub(crate) options: Options,
    /// The decimal mark inferred from each column's values, by column position. `None` if the
    /// values contradict each other.
    decimals: HashMap<usize, Option<Decimal>>,
    /// How many rows are below the header.
    pub(crate) rows: usize,
    /// The line in which the last row starts.
    pub(crate) last_line: u64,
    /// The fewest cells in a row that fits the header.
    pub(super) min_width: usize,
    /// The most cells in a row that has a number after its quantity, such as a price.
    pub(super) width_with_price: usize,
    /// What to do about a row without a SKU.
    pub(super) naming_advice: String,
}

impl StockFile {
    pub(crate) fn new(source: RereadableFile, options: &Options) -> Result<Self, FileError> {
        let mut named = options.column.iter();
        if options.add.is_some() && named.any(ColumnOverride::names_expected_stock) {
            return Err(FileError::ExpectedInDelivery);
        }
        let header = Header::find(&source, options)?;
        header.check_is_not_data()?;
        let has_names = options.warehouse.iter().any(|named| !named.name.is_empty());
        if has_names && header.columns.position(ColumnRole::Warehouse).is_none() {
            let cause = "--warehouse maps names, but no warehouse column was found; use --column \
                warehouse=HEADER, or --warehouse NUMBER for the whole file";
            return Err(header.error(cause.into()));
        }
        if options.regroup && header.columns.position(ColumnRole::ProductId).is_none() {
            let cause = "--regroup needs a product column; use --column product_id=HEADER";
            return Err(header.error(cause.into()));
        }
        let mut file = Self {
            source,
            last_line: header.line,
            header,
            options: options.clone(),
            decimals: HashMap::new(),
            rows: 0,
            min_width: usize::MAX,
            width_with_price: 0,
            naming_advice: String::new(),
        };
        file.prescan_rows()?;
        if options.guesses_delivery_quantity_column()
            && let Some(cause) = file.columns().stock_level_as_delivery_error()
        {
            return Err(file.header.error(cause));
        }
        Ok(file)
    }

    pub(crate) fn source(&self) -> &RereadableFile {
        &self.source
    }

    pub(crate) fn columns(&self) -> &Columns {
        &self.header.columns
    }

    /// The warehouse of every row, if no column has warehouses.
    pub(crate) fn assumed_warehouse(&self) -> Option<Id> {
        let has_column = self.columns().position(ColumnRole::Warehouse).is_some();
        (!has_column).then(|| self.options.warehouse_id_for_name("").unwrap_or_default())
    }

    /// The position of the warehouse column, if its empty cells stand for a warehouse too.
    pub(crate) fn warehouse_column_with_default(&self) -> Option<usize> {
        let position = self.columns().position(ColumnRole::Warehouse)?;
        self.options.warehouse_id_for_name("").map(|_| position)
    }

    /// The warehouses that the flags say the file is about.
    pub(crate) fn expected_warehouses(&self) -> BTreeSet<Id> {
        let mapped = self.options.warehouse.iter().map(|named| named.id);
        mapped.chain(self.assumed_warehouse()).collect()
    }

    /// The decimal mark of the column at this position, if it is known.
    pub(super) fn decimal_mark_of_column(&self, position: usize) -> Option<Decimal> {
        let proven = self.decimals.get(&position).copied().flatten();
        self.options.decimal.or(proven)
    }

    /// Returns a reader positioned just below the header. Earlier readers must no longer be used,
    /// because they share the file position.
    pub(super) fn reader_below_header(&self) -> Result<TextRowReader, FileError> {
        let mut table =
            TextRowReader::new(&self.source, self.header.delimiter, self.options.quotes)?;
        while let Some(title) = table.next_row(None)?
            && title.line < self.header.line
        {}
        Ok(table)
    }

    /// Reads the file once to count the rows, infer the decimal marks, and choose the advice for
    /// rows without a SKU. Fails if the cells leave the meaning of a column in doubt.
    fn prescan_rows(&mut self) -> Result<(), FileError> {
        let mut table = self.reader_below_header()?;
        let columns = &self.header.columns;
        let mut names = IdentifierColumnSearch::new(columns);
        let mut locations = LocationColumnSearch::new(columns);
        let mut arrivals = DeliveredColumnSearch::new(columns, &self.options);
        let mut flag = AvailableFlagSearch::default();
        while let Some(row) = table.next_row(Some(columns))? {
            self.rows += 1;
            self.last_line = row.line;
            let cells = row.cells();
            if !columns.accepts_cell_count(cells.len()) {
                continue;
            }
            self.min_width = self.min_width.min(cells.len());
            names.inspect_row(&cells);
            arrivals.inspect_row(&cells);
            if let Some(cause) = locations.inspect_row(&cells) {
                return Err(self.header.error(cause));
            }
            let quantity = columns.position(ColumnRole::Quantity);
            if quantity.is_some_and(|position| is_number(row.cell(position + 1))) {
                self.width_with_price = self.width_with_price.max(cells.len());
            }
            let quantity = quantity.map_or("", |position| row.cell(position));
            flag.inspect_cells(quantity, columns.available.map_or("", |at| row.cell(at)));
            if self.options.add.is_none() && has_plus_sign(quantity) && is_number(quantity) {
                let (line, cause) = (row.line, format!("{} {PLUS_SIGN_ERROR}", quoted(quantity)));
                return Err(FileError::Column { line, cause });
            }
            for position in columns.positions_in_use().chain(columns.available) {
                if let Some(proven) = cells
                    .get(position)
                    .and_then(|cell| infer_decimal_mark(cell))
                {
                    let decimal = self.decimals.entry(position).or_insert(Some(proven));
                    decimal.take_if(|decimal| *decimal != proven);
                }
            }
        }
        if let Some(cause) = arrivals.into_ambiguity_error() {
            return Err(self.header.error(cause));
        }
        self.naming_advice = names.into_advice();
        self.header.columns.available.take_if(|_| flag.is_flag());
        Ok(())
    }
}
