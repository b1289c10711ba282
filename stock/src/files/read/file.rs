//! A file whose header has been found, and the format of its numbers.

use std::collections::{BTreeSet, HashMap};

use super::columns::{ColumnOverride, ColumnRole, Columns};
use super::header::Header;
use super::number::{Decimal, infer_decimal_mark, is_number};
use super::options::Options;
use super::searches::{
    DeliveredColumnSearch, IdentifierColumnSearch, LocationColumnSearch, UnreadLocationColumn,
};
use super::source::RereadableFile;
use super::table::TextRowReader;
use crate::domain::operation::Id;
use crate::files::error::FileError;
use crate::files::quoting::quoted;

/// How many rows are searched for the columns that hold numbers.
const MAX_ROWS_SEARCHED_FOR_NUMBERS: usize = 100;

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
    /// What to do about a row without a SKU.
    pub(super) naming_advice: String,
    /// The unread columns that list several locations. Those that make a delivery fail come first.
    unread_locations: Vec<UnreadLocationColumn>,
    /// The positions of the columns with a number in their first rows.
    numeric_columns: BTreeSet<usize>,
}

impl StockFile {
    pub(crate) fn new(source: RereadableFile, options: &Options) -> Result<Self, FileError> {
        let count_only = options
            .column
            .iter()
            .find_map(ColumnOverride::name_if_only_for_stock_count);
        if let Some(name) = count_only.filter(|_| options.add.is_some()) {
            return Err(FileError::CountOnlyColumn(name));
        }
        let header = Header::find(&source, options)?;
        let has_names = options.warehouse.iter().any(|named| !named.name.is_empty());
        if has_names && header.columns.position(ColumnRole::Warehouse).is_none() {
            return Err(FileError::NoWarehouseColumn { line: header.line });
        }
        if options.regroup && header.columns.position(ColumnRole::ProductId).is_none() {
            return Err(FileError::NoProductColumn { line: header.line });
        }
        let mut file = Self {
            source,
            header,
            options: options.clone(),
            decimals: HashMap::new(),
            rows: 0,
            naming_advice: String::new(),
            unread_locations: Vec::new(),
            numeric_columns: BTreeSet::new(),
        };
        file.prescan_rows()?;
        if let Some(locations) = file.unread_locations.first()
            && options.add.is_some()
            && file.columns().surely_has_warehouses(locations.position)
        {
            return Err(FileError::UnreadLocations(
                locations.warning(file.columns()),
            ));
        }
        Ok(file)
    }

    pub(crate) fn source(&self) -> &RereadableFile {
        &self.source
    }

    pub(crate) fn columns(&self) -> &Columns {
        &self.header.columns
    }

    /// Lists the unread columns, with the most important first. `None` if there are none.
    pub(crate) fn list_unread_columns(&self) -> Option<String> {
        self.columns().list_unread_columns(&self.numeric_columns)
    }

    /// The warehouse of every row, if no column has warehouses.
    pub(crate) fn assumed_warehouse(&self) -> Option<Id> {
        let has_column = self.columns().position(ColumnRole::Warehouse).is_some();
        (!has_column).then(|| self.options.warehouse_id_for_name("").unwrap_or_default())
    }

    /// The warehouses that the flags say the file is about.
    pub(crate) fn expected_warehouses(&self) -> BTreeSet<Id> {
        let mapped = self.options.warehouse.iter().map(|named| named.id);
        mapped.chain(self.assumed_warehouse()).collect()
    }

    /// The warnings about the whole file.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let columns = self.columns();
        let mut warnings = Vec::from_iter(self.header.may_be_data_warning());
        for locations in &self.unread_locations {
            let mut warning = locations.warning(columns);
            if self.options.add.is_some() {
                warning += ". If the delivery is already booked, first take its units back with a \
                    `remove` operation and then use a new id, or they will be added twice";
            }
            warnings.push(warning);
        }
        if self.options.guesses_delivery_quantity_column() {
            warnings.extend(columns.stock_level_as_delivery_warning());
        }
        warnings
    }

    /// Returns advice for rows that share a SKU. It mentions `--repeats add` last, because that
    /// flag could wrongly merge different items or warehouses.
    pub(crate) fn advice_for_repeated_skus(&self) -> String {
        let advice = "If these are different items, give each a SKU of its own. If they are one \
            item in several places, use --repeats add to sum the quantities";
        let Some(&UnreadLocationColumn { position, .. }) = self.unread_locations.first() else {
            return advice.to_owned();
        };
        format!(
            "If the column {} has warehouses, read it with {}. {advice}",
            quoted(&self.columns().headers()[position]),
            self.columns()
                .flag_or_placeholder(ColumnRole::Warehouse, position)
        )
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

    /// Reads the file once to count the rows, infer the decimal marks, choose the advice for rows
    /// without a SKU, and find unread location columns. Fails if a delivery's quantity column is
    /// ambiguous.
    fn prescan_rows(&mut self) -> Result<(), FileError> {
        let mut table = self.reader_below_header()?;
        let columns = &self.header.columns;
        let mut names = IdentifierColumnSearch::new(columns);
        let mut locations = LocationColumnSearch::new(columns);
        let mut arrivals = DeliveredColumnSearch::new(columns, &self.options);
        while let Some(row) = table.next_row(Some(columns))? {
            self.rows += 1;
            let cells = row.cells();
            if !columns.accepts_cell_count(cells.len()) {
                continue;
            }
            if self.rows <= MAX_ROWS_SEARCHED_FOR_NUMBERS {
                let numeric = (0..cells.len()).filter(|at| is_number(cells[*at]));
                self.numeric_columns.extend(numeric);
            }
            names.inspect_row(&cells);
            locations.inspect_row(&cells);
            arrivals.inspect_row(&cells);
            for position in columns.positions_in_use() {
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
            let line = self.header.line;
            return Err(FileError::Header { line, cause });
        }
        self.naming_advice = names.into_advice();
        self.unread_locations = locations.into_found();
        Ok(())
    }
}
