//! The rows of a file, as checked values.

use std::fmt::{self, Display};

use super::columns::{ColumnRole, Columns};
use super::totals::{Label, Mark};
use crate::domain::operation::StockKey;
use crate::domain::operation::{Id, Quantity};
use crate::domain::sku::Sku;
use crate::files::error::RowProblem;
use crate::files::quoting::quoted;

/// A row below the header.
#[derive(Debug)]
pub(crate) struct RowEntry<T> {
    pub(crate) line: u64,
    /// `None` for a row without a quantity. The error is for an invalid row.
    pub(crate) content: Result<Option<T>, RowProblem>,
    /// The record that the row refers to, even if the row is invalid or has no quantity.
    pub(crate) name: Option<RecordName>,
    /// For a row without a `name`: the variants that it may name, in any warehouse.
    pub(crate) guesses: Vec<RecordName>,
    pub(crate) quantity_cell: QuantityCell,
    /// The quantity and the expected stock, as a spreadsheet would sum them.
    pub(crate) numbers: [Option<i64>; 2],
    pub(crate) label: Option<Label>,
    pub(crate) lacks_sku_and_id: bool,
    pub(crate) cells_hash: u64,
}

/// What a row has as its quantity or expected stock, even if its other cells are invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum QuantityCell {
    Number,
    /// Nothing, which may mean "sold out" as well as "not counted".
    Empty,
    /// The other system keeps no stock for the row.
    Untracked,
    /// A word such as `InStock`, or an invalid number.
    Other,
}

impl<T> RowEntry<T> {
    pub(crate) fn valid_row(&self) -> Option<&T> {
        self.content.as_ref().ok()?.as_ref()
    }

    /// Returns the row's name, or the guessed names if it has none.
    pub(crate) fn name_or_guesses(&self) -> impl Iterator<Item = &RecordName> {
        self.name.iter().chain(&self.guesses)
    }

    /// Converts or rejects the content of a valid row.
    pub(crate) fn and_then<U>(
        self,
        convert: impl FnOnce(T) -> Result<U, RowProblem>,
    ) -> RowEntry<U> {
        RowEntry {
            line: self.line,
            content: self.content.and_then(|row| row.map(convert).transpose()),
            name: self.name,
            guesses: self.guesses,
            quantity_cell: self.quantity_cell,
            numbers: self.numbers,
            label: self.label,
            lacks_sku_and_id: self.lacks_sku_and_id,
            cells_hash: self.cells_hash,
        }
    }
}

/// How a row names its record. It has a SKU, a variant, or both.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RecordName {
    pub(crate) sku: Option<Sku>,
    pub(crate) variant_id: Option<Id>,
    pub(crate) warehouse_id: Id,
}

/// The values of a row. It has a quantity or an expected stock, or else a product to regroup by.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Row {
    pub(crate) line: u64,
    pub(crate) name: RecordName,
    pub(crate) product_id: Option<Id>,
    pub(crate) quantity: Option<Quantity>,
    pub(crate) expected: Option<Quantity>,
    /// `None` if a negative number cannot be read exactly, as with `-2.5`.
    pub(crate) signed: Option<SignedUnits>,
    pub(crate) held_back: Option<HeldBackUnits>,
    /// Empty unless the row could be counted on top of the rows that it sums up.
    pub(crate) marks: Vec<Mark>,
    /// The last cell with a word for totals, if the `marks` have one and the SKU has none.
    pub(crate) totals_cell: Option<Cell>,
}

/// A cell that a message may show.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Cell {
    pub(crate) position: usize,
    pub(crate) text: String,
}

/// Units that are not for sale.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct HeldBackUnits {
    pub(crate) cell: Cell,
    /// How many units the row holds back, if all are in open orders. `u64::MAX` if a number cannot
    /// be read.
    pub(crate) ordered: Option<u64>,
}

/// A row's quantity and expected stock, before `--negative zero` raises them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct SignedUnits {
    pub(crate) quantity: Option<i64>,
    pub(crate) expected: Option<i64>,
}

impl Row {
    pub(crate) fn has_quantity_or_expected(&self) -> bool {
        self.quantity.is_some() || self.expected.is_some()
    }

    /// Makes a message about the value that has this role.
    pub(crate) fn problem_in_column(
        &self,
        columns: &Columns,
        role: ColumnRole,
        cause: impl Display,
    ) -> RowProblem {
        let units = |units: Quantity| units.get().to_string();
        let value = match role {
            ColumnRole::Sku => self.name.sku.as_ref().map(Sku::to_string),
            ColumnRole::VariantId => self.name.variant_id.as_ref().map(Id::to_string),
            ColumnRole::Warehouse => Some(self.name.warehouse_id.to_string()),
            ColumnRole::ProductId => self.product_id.as_ref().map(Id::to_string),
            ColumnRole::Quantity => self.quantity.map(units),
            ColumnRole::Expected => self.expected.map(units),
        };
        let value = value.unwrap_or_default();
        columns.cell_problem(self.line, columns.position(role), value, cause)
    }
}

impl RecordName {
    /// Makes a message about the cell that names the variant.
    pub(crate) fn problem(&self, line: u64, columns: &Columns, cause: impl Display) -> RowProblem {
        let (role, value) = match &self.sku {
            Some(sku) => (ColumnRole::Sku, sku.to_string()),
            None => (
                ColumnRole::VariantId,
                self.variant_id.unwrap_or_default().to_string(),
            ),
        };
        columns.cell_problem(line, columns.position(role), value, cause)
    }

    pub(crate) fn of(key: StockKey, sku: Option<Sku>) -> Self {
        Self {
            sku,
            variant_id: Some(key.variant_id),
            warehouse_id: key.warehouse_id,
        }
    }
}

impl Display for RecordName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.sku {
            Some(sku) => f.write_str(&quoted(sku.as_str()))?,
            None => write!(f, "variant {}", self.variant_id.unwrap_or_default())?,
        }
        write!(f, " in warehouse {}", self.warehouse_id)
    }
}
