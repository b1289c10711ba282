//! Checks that the cells of one row are in their columns, and turns them into values.
//!
//! NOTE: a cause should not contain the value, because rows with the same cause share a message.

mod guesses;
mod held_back;
mod signs_of_totals;

use std::fmt::Display;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use super::columns::{ColumnRole, Columns};
use super::file::StockFile;
use super::number::{
    NO_QUANTITY_WORDS, NOT_STOCKED, NumberError, SOLD_OUT_WORDS, is_number, is_one_of,
    parse_negative_number, parse_whole_number,
};
use super::options::{Doubt, Negative};
use super::rows::{Cell, QuantityCell, RecordName, Row, RowEntry, SignedUnits};
use super::sku_cell::{SKU_LIST_ERROR, is_sku_list, unescape_sku};
use super::source::{ENCODING_ADVICE, is_illegible};
use super::table::{QuoteIssue, TextRow};
use super::totals::{Label, word_for_totals};
use crate::domain::operation::{Id, Quantity};
use crate::domain::sku::Sku;
use crate::files::error::RowProblem;
use crate::files::quoting::quoted;

const MISSING_SKU_ERROR: &str = "the row has a quantity, but no SKU or variant_id";

const MISSING_QUANTITY_ERROR: &str = "no quantity; enter how many units have arrived, or 0";

const NEGATIVE_QUANTITY_ERROR: &str = "a negative number. If it is a change, delete the row and \
    send a `remove` operation. If it is a stock level, --negative zero reads it as 0";

const NEGATIVE_PART_ERROR: &str = "a negative number; --negative zero subtracts it from the \
    record's other rows, and reads a negative sum as 0";

const NEGATIVE_DELIVERY_ERROR: &str =
    "a negative number; delete the row, and take these units out with a `remove` operation";

const EMPTY_CELL_HINT: &str = "an empty cell leaves the item unchanged, and 0 means sold out";

const BROKEN_QUOTES_ERROR: &str = "a quote is never closed, or text follows it; double any quote \
    inside a quoted cell, or add --quotes text if the file does not quote its cells";

const EMBEDDED_ROWS_ERROR: &str = "a quoted cell holds whole rows; add --quotes text if its \
    quotes belong to the text, or --quotes csv if it is one cell";

const SHORT_ROW_ERROR: &str = "the row has fewer cells than the others, so a value may be cut off \
    or in the wrong column; add the missing cells. If the file only omits empty cells at the end \
    of a row, add --accept short-rows";

/// What the rows around a row show about it.
#[derive(Debug, Default)]
pub(super) struct Surroundings {
    /// The last value above in the column that says whether the other system tracks an item.
    pub(super) tracking_above: String,
    /// The number of cells in the nearest row above that fits the header.
    pub(super) width_above: Option<usize>,
    pub(super) below: Option<TextRow>,
}

/// The text of one row.
pub(super) struct RowCells<'a> {
    file: &'a StockFile,
    columns: &'a Columns,
    row: &'a TextRow,
    cells: Vec<&'a str>,
    around: &'a Surroundings,
}

impl<'a> RowCells<'a> {
    pub(super) fn new(file: &'a StockFile, row: &'a TextRow, around: &'a Surroundings) -> Self {
        Self {
            file,
            columns: file.columns(),
            row,
            cells: row.cells(),
            around,
        }
    }

    pub(super) fn parse_entry(&self) -> RowEntry<Row> {
        let content = self
            .check_cells_match_columns()
            .and_then(|()| self.parse_row_unless_skipped());
        let name = if let Ok(Some(row)) = &content {
            Some(row.name.clone())
        } else {
            self.check_cells_match_columns()
                .and_then(|()| self.parse_record_name())
                .ok()
        };
        // Rows with an illegible cell may differ in it.
        let illegible = self.cells.iter().any(|cell| is_illegible(cell));
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        RowEntry {
            line: self.row.line,
            content,
            guesses: name
                .as_ref()
                .map_or_else(|| self.guess_record_names(), |_| Vec::new()),
            name,
            quantity_cell: self.quantity_cell(),
            numbers: self.unit_positions().map(|at| self.signed_number_at(at)),
            label: self.totals_label(),
            lacks_sku_and_id: !self.has_sku_or_variant_id(),
            cells_hash: hasher.hash_one((&self.cells, illegible.then_some(self.row.line))),
        }
    }

    fn unit_positions(&self) -> [Option<usize>; 2] {
        [ColumnRole::Quantity, ColumnRole::Expected].map(|role| self.position(role))
    }

    fn quantity_cell(&self) -> QuantityCell {
        let positions = self.unit_positions();
        let has_number = |at: &_| matches!(self.parse_quantity_at(*at), Ok(Some(_)));
        let is_untracked =
            |at: &_| self.is_untracked(*at) || is_one_of(self.text(*at), &[NOT_STOCKED]);
        if positions.iter().any(has_number) {
            QuantityCell::Number
        } else if positions.iter().any(is_untracked) {
            QuantityCell::Untracked
        } else if positions.iter().all(|at| self.text(*at).is_empty()) {
            QuantityCell::Empty
        } else {
            QuantityCell::Other
        }
    }

    /// Returns the warehouse name if it is neither a number nor mapped with `--warehouse`.
    pub(super) fn unnumbered_warehouse(&self) -> Option<&str> {
        let text = self.text(self.position(ColumnRole::Warehouse));
        let is_unnumbered = self.check_cells_match_columns().is_ok() && self.is_unnumbered(text);
        (is_unnumbered && !text.contains(char::REPLACEMENT_CHARACTER)).then_some(text)
    }

    /// Whether a row without a readable name may be meant for a record.
    pub(super) fn may_name_a_record(&self) -> bool {
        (self.check_cells_match_columns().is_err() || self.has_sku_or_variant_id())
            && self.totals_label() != Some(Label::Alone)
    }

    /// Rejects a row whose cells may be in the wrong columns.
    fn check_cells_match_columns(&self) -> Result<(), RowProblem> {
        match self.row.quote_issue {
            Some(QuoteIssue::Broken) => return Err(self.row_problem(BROKEN_QUOTES_ERROR)),
            Some(QuoteIssue::HoldsRows) => return Err(self.row_problem(EMBEDDED_ROWS_ERROR)),
            None => {}
        }
        let headers = self.columns.headers();
        let found = self.cells.len();
        let expected = headers.len();
        let mut beyond = self.cells.iter().skip(self.named_column_count());
        let quotes = "a cell that contains the delimiter needs quotes";
        let cause = if found > expected {
            format!("expected {expected} cells, found {found}; {quotes}")
        } else if let Some(lacking) = headers
            .get(found)
            .filter(|_| !self.columns.accepts_cell_count(found))
        {
            let lacking = quoted(lacking);
            format!(
                "the row ends before the column {lacking}; add the missing cells, or delete \
                the row"
            )
        } else if self.is_short() && !self.file.options.accept.contains(&Doubt::ShortRows) {
            SHORT_ROW_ERROR.to_owned()
        } else if found > self.file.min_width && beyond.any(|cell| !cell.is_empty()) {
            format!("a value is in a column without a header; give it one. Otherwise, {quotes}")
        } else {
            return Ok(());
        };
        Err(self.row_problem(cause))
    }

    /// Whether the row has fewer cells than those around it. WooCommerce's rows only get longer.
    pub(super) fn is_short(&self) -> bool {
        let (width, above) = (self.row.width(), self.around.width_above);
        // A download that stops within a row leaves no line ending.
        if !self.row.has_line_ending {
            return self.row.ends_in_quotes || width < above.unwrap_or(self.named_column_count());
        }
        let below = self.around.below.as_ref();
        let is_shorter = above.is_some_and(|above| width < above)
            && below.is_none_or(|below| width < below.width());
        (is_shorter || self.may_be_shifted())
            && self.columns.accepts_cell_count(width)
            && !self.columns.is_expected_cell_count(width)
    }

    /// Whether a missing cell may have moved the quantity into the unread column before it, and a
    /// number such as the price into its place.
    fn may_be_shifted(&self) -> bool {
        let before = self
            .position(ColumnRole::Quantity)
            .and_then(|at| at.checked_sub(1));
        self.row.width() < self.file.width_with_price
            && is_number(self.text(before))
            && self.columns.positions_in_use().all(|at| Some(at) != before)
    }

    /// The number of columns, without those at the end that have no header.
    fn named_column_count(&self) -> usize {
        let headers = self.columns.headers();
        headers.len()
            - headers
                .iter()
                .rev()
                .take_while(|header| header.is_empty())
                .count()
    }

    fn parse_row_unless_skipped(&self) -> Result<Option<Row>, RowProblem> {
        let position = self.position(ColumnRole::Quantity);
        let quantity = self.parse_quantity_at(position);
        // A count may leave an item out, but a delivery must say how many units have arrived.
        if quantity == Ok(None) && self.is_delivery() && self.has_sku_or_variant_id() {
            return Err(self.cell_problem(position, MISSING_QUANTITY_ERROR));
        }
        let expected = self.parse_quantity_at(self.position(ColumnRole::Expected));
        if quantity == Ok(None) && expected == Ok(None) && !self.may_regroup() {
            return Ok(None);
        }
        let marks = self.subtotal_marks();
        Ok(Some(Row {
            line: self.row.line,
            name: self.parse_record_name()?,
            product_id: self.id(ColumnRole::ProductId)?,
            quantity: quantity?,
            expected: expected?,
            signed: self.signed_units(),
            held_back: self.held_back_units(),
            totals_cell: self.totals_cell(&marks),
            marks,
        }))
    }

    fn parse_record_name(&self) -> Result<RecordName, RowProblem> {
        let sku = self.sku()?;
        let variant_id = self.id(ColumnRole::VariantId)?;
        if sku.is_none() && variant_id.is_none() {
            let position = self
                .position(ColumnRole::Sku)
                .or(self.position(ColumnRole::VariantId));
            let advice = &self.file.naming_advice;
            return Err(self.cell_problem(position, format_args!("{MISSING_SKU_ERROR}; {advice}")));
        }
        Ok(RecordName {
            sku,
            variant_id,
            warehouse_id: self.warehouse()?,
        })
    }

    fn has_sku_or_variant_id(&self) -> bool {
        let is_filled = |role| !self.text(self.position(role)).is_empty();
        is_filled(ColumnRole::Sku) || is_filled(ColumnRole::VariantId)
    }

    fn is_delivery(&self) -> bool {
        self.file.options.add.is_some()
    }

    fn may_regroup(&self) -> bool {
        let has_product = !self.text(self.position(ColumnRole::ProductId)).is_empty();
        self.file.options.regroup && has_product && self.has_sku_or_variant_id()
    }

    fn warehouse(&self) -> Result<Id, RowProblem> {
        let position = self.position(ColumnRole::Warehouse);
        let text = self.text(position);
        if let Some(id) = self.file.options.warehouse_id_for_name(text) {
            return Ok(id);
        }
        if position.is_some() && text.is_empty() {
            let cause = "no warehouse; delete the row if it is a subtotal, or else fill it in, \
                even if the row above has the same one. If all such rows are in one warehouse, set \
                a default, as in --warehouse 0";
            return Err(self.cell_problem(position, cause));
        }
        if self.is_unnumbered(text) && word_for_totals(text).is_some() {
            let cause = "the row looks like a totals row; delete it. If this is really a warehouse, \
                give it a number with --warehouse NAME=NUMBER";
            return Err(self.cell_problem(position, cause));
        }
        if self.is_unnumbered(text) {
            let cause = "the warehouse has no number; give it one with --warehouse NAME=NUMBER. If \
                these are shelves, ignore the column with --column warehouse=";
            return Err(self.cell_problem(position, cause));
        }
        Ok(self.id(ColumnRole::Warehouse)?.unwrap_or_default())
    }

    fn is_unnumbered(&self, warehouse: &str) -> bool {
        let number = parse_whole_number(warehouse, None);
        let is_name = matches!(number, Err(NumberError::Text | NumberError::Fraction));
        is_name
            && !warehouse.is_empty()
            && self.file.options.warehouse_id_for_name(warehouse).is_none()
    }

    fn sku(&self) -> Result<Option<Sku>, RowProblem> {
        let position = self.position(ColumnRole::Sku);
        match unescape_sku(self.text(position))
            .map_err(|cause| self.cell_problem(position, cause))?
        {
            "" => Ok(None),
            text => match Sku::new(text) {
                Ok(sku) => Ok(Some(sku)),
                Err(_) if is_sku_list(text) => Err(self.cell_problem(position, SKU_LIST_ERROR)),
                Err(error) => Err(self.cell_problem(position, error.message_without_sku())),
            },
        }
    }

    fn id(&self, role: ColumnRole) -> Result<Option<Id>, RowProblem> {
        let position = self.position(role);
        let text = self.text(position);
        if text.is_empty() {
            return Ok(None);
        }
        let invalid = |cause: &dyn Display| {
            self.cell_problem(position, self.columns.with_supplier_id_advice(role, cause))
        };
        let number = self.parse_number_at(position);
        let id = Id::new(number.map_err(|error| invalid(&error))?);
        id.map(Some).map_err(|error| invalid(&error))
    }

    fn parse_quantity_at(&self, position: Option<usize>) -> Result<Option<Quantity>, RowProblem> {
        let text = self.text(position);
        let is_summed = self.file.options.sums_repeated_rows();
        let number = match self.parse_number_at(position) {
            _ if self.is_untracked(position) => return Ok(None),
            Ok(_) if position == self.columns.stock_of_other_system() && self.is_off_sale() => 0,
            Ok(number) => number,
            Err(_) if is_one_of(text, &NO_QUANTITY_WORDS) => return Ok(None),
            Err(_) if is_one_of(text, &SOLD_OUT_WORDS) => 0,
            Err(NumberError::Negative) if self.file.options.negative == Negative::Zero => 0,
            Err(NumberError::Negative) => {
                let cause = match (self.is_delivery(), is_summed) {
                    (true, _) => NEGATIVE_DELIVERY_ERROR,
                    (false, true) => NEGATIVE_PART_ERROR,
                    (false, false) => NEGATIVE_QUANTITY_ERROR,
                };
                return Err(self.cell_problem(position, cause));
            }
            Err(error @ NumberError::Text)
                if !is_summed && position == self.position(ColumnRole::Quantity) =>
            {
                return Err(self.cell_problem(position, format_args!("{error}; {EMPTY_CELL_HINT}")));
            }
            Err(error) => return Err(self.cell_problem(position, error)),
        };
        let units = Quantity::new(number).map_err(|error| self.cell_problem(position, error))?;
        Ok(Some(units))
    }

    fn signed_units(&self) -> Option<SignedUnits> {
        let signed = |role| {
            let position = self.position(role);
            let units = self.parse_quantity_at(position).ok()?;
            if units.is_some() && self.parse_number_at(position) == Err(NumberError::Negative) {
                return self.signed_number_at(position).map(Some);
            }
            Some(units.map(|units| units.get().cast_signed()))
        };
        Some(SignedUnits {
            quantity: signed(ColumnRole::Quantity)?,
            expected: signed(ColumnRole::Expected)?,
        })
    }

    fn signed_number_at(&self, position: Option<usize>) -> Option<i64> {
        match self.parse_number_at(position) {
            Err(NumberError::Negative) => {
                let decimal = self.file.decimal_mark_of_column(position?);
                parse_negative_number(self.text(position), decimal)
            }
            number => number.ok()?.try_into().ok(),
        }
    }

    fn parse_number_at(&self, position: Option<usize>) -> Result<u64, NumberError> {
        let decimal = position.and_then(|position| self.file.decimal_mark_of_column(position));
        parse_whole_number(self.text(position), decimal)
    }

    fn position(&self, role: ColumnRole) -> Option<usize> {
        self.columns.position(role)
    }

    fn text(&self, position: Option<usize>) -> &str {
        let cell = position.and_then(|position| self.cells.get(position));
        cell.copied().unwrap_or_default()
    }

    fn cell(&self, position: usize) -> Cell {
        let text = self.text(Some(position)).to_owned();
        Cell { position, text }
    }

    /// Makes a message about a cell. If the cell is garbled, that is the cause.
    fn cell_problem(&self, position: Option<usize>, cause: impl Display) -> RowProblem {
        let text = self.text(position);
        if text.contains(char::REPLACEMENT_CHARACTER) {
            let cause = format_args!("the cell has bytes that cannot be read; {ENCODING_ADVICE}");
            return self
                .columns
                .cell_problem(self.row.line, position, text, cause);
        }
        self.columns
            .cell_problem(self.row.line, position, text, cause)
    }

    fn row_problem(&self, cause: impl Display) -> RowProblem {
        let text = self.cells.join(&self.file.header.delimiter.to_string());
        self.columns.cell_problem(self.row.line, None, text, cause)
    }
}
