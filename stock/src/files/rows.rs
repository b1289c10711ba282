//! The rows of a file, as checked values.

use std::collections::BTreeSet;
use std::fmt::{self, Display};

use super::cells::Cells;
use super::columns::{Columns, Role};
use super::error::{FileError, Problem, shown};
use super::file::StockFile;
use super::sums::Sum;
use super::table::Table;
use crate::domain::operation::{Id, Quantity};
use crate::domain::record::StockRecord;
use crate::domain::sku::{Sku, WithSku};

/// How many names of warehouses without a number are remembered for a message.
const MAX_UNNUMBERED: usize = 100;

/// A row below the header.
#[derive(Debug)]
pub(super) struct Entry<T> {
    pub(super) line: u64,
    /// `None` for a row without a quantity. The error is for an invalid row.
    pub(super) content: Result<Option<T>, Problem>,
    /// The record that the row names, also if it is invalid or has no quantity.
    pub(super) name: Option<Name>,
    /// A hash of all cells.
    pub(super) text: u64,
    pub(super) warnings: Vec<Problem>,
}

impl<T> Entry<T> {
    pub(super) fn row(&self) -> Option<&T> {
        self.content.as_ref().ok()?.as_ref()
    }

    /// Converts or rejects the content of a valid row.
    pub(super) fn and_then<U>(self, convert: impl FnOnce(T) -> Result<U, Problem>) -> Entry<U> {
        Entry {
            line: self.line,
            content: self.content.and_then(|row| row.map(convert).transpose()),
            name: self.name,
            text: self.text,
            warnings: self.warnings,
        }
    }
}

/// How a row names its record. It has a SKU, a variant, or both.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Name {
    pub(super) sku: Option<Sku>,
    pub(super) variant_id: Option<Id>,
    pub(super) warehouse_id: Id,
}

/// The values of a row. It has a quantity or an expected stock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Row {
    pub(super) line: u64,
    pub(super) name: Name,
    pub(super) product_id: Option<Id>,
    pub(super) quantity: Option<Quantity>,
    pub(super) expected: Option<Quantity>,
    /// The first column that shows units of open orders among the quantity.
    pub(super) committed: Option<Share>,
    /// The first column that shows units among the quantity that are not for sale.
    pub(super) unavailable: Option<Share>,
}

/// Some of the units of a row, and the position of their column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Share {
    pub(super) position: usize,
    pub(super) units: u64,
}

impl Row {
    /// Makes a message about the value that has this role.
    pub(super) fn problem(&self, columns: &Columns, role: Role, cause: impl Display) -> Problem {
        let units = |units: Quantity| units.get().to_string();
        let value = match role {
            Role::Sku => self.name.sku.as_ref().map(Sku::to_string),
            Role::VariantId => self.name.variant_id.as_ref().map(Id::to_string),
            Role::Warehouse => Some(self.name.warehouse_id.to_string()),
            Role::ProductId => self.product_id.as_ref().map(Id::to_string),
            Role::Quantity => self.quantity.map(units),
            Role::Expected => self.expected.map(units),
        };
        let value = value.unwrap_or_default();
        columns.problem(self.line, columns.position(role), value, cause)
    }
}

impl Name {
    pub(super) fn of(record: &WithSku<StockRecord>) -> Self {
        Self {
            sku: record.sku.clone(),
            variant_id: Some(record.item.key.variant_id),
            warehouse_id: record.item.key.warehouse_id,
        }
    }
}

impl Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.sku {
            Some(sku) => f.write_str(&shown(sku.as_str()))?,
            None => write!(f, "variant {}", self.variant_id.unwrap_or_default())?,
        }
        write!(f, " in warehouse {}", self.warehouse_id)
    }
}

/// What a reader has seen so far.
#[derive(Debug, Default)]
pub(super) struct Seen {
    /// The warehouses of the rows that name a record.
    pub(super) warehouses: BTreeSet<Id>,
    /// The first warehouses that are no number and were given none.
    pub(super) unnumbered: Vec<String>,
    /// The first line that may name a record, but cannot be read.
    pub(super) unreadable: Option<u64>,
    sum: Sum,
}

/// A reader of rows.
#[derive(Debug)]
pub(super) struct Rows<'a> {
    file: &'a StockFile,
    table: Table,
    pub(super) seen: Seen,
}

impl<'a> Rows<'a> {
    /// Starts at the first row. Earlier readers of the file must not be used any more.
    pub(super) fn new(file: &'a StockFile) -> Result<Self, FileError> {
        Ok(Self {
            file,
            table: file.table()?,
            seen: Seen::default(),
        })
    }

    pub(super) fn next_entry(&mut self) -> Result<Option<Entry<Row>>, FileError> {
        let columns = self.file.columns();
        while let Some(row) = self.table.next_row(Some(columns))? {
            let cells = Cells::new(self.file, &row, self.seen.sum);
            // Printed lists and joined files repeat the header.
            if !cells.is_header() {
                let entry = cells.entry();
                self.seen.add(&cells, &entry);
                return Ok(Some(entry));
            }
        }
        Ok(None)
    }
}

impl Seen {
    fn add(&mut self, cells: &Cells<'_>, entry: &Entry<Row>) {
        self.sum.add(cells.readable_quantity());
        if let Some(name) = &entry.name {
            self.warehouses.insert(name.warehouse_id);
        } else if let Some(warehouse) = cells.unnumbered_warehouse() {
            let is_new = !self.unnumbered.iter().any(|known| known == warehouse);
            if entry.content.is_err() && is_new && self.unnumbered.len() < MAX_UNNUMBERED {
                self.unnumbered.push(warehouse.to_owned());
            }
        } else if cells.may_name_a_record() {
            self.unreadable.get_or_insert(entry.line);
        }
    }
}
