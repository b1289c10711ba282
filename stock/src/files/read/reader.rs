//! Reads the rows of a file one after another.

use std::collections::BTreeSet;

use super::cells::{RowCells, Surroundings};
use super::file::StockFile;
use super::rows::{Row, RowEntry};
use super::table::{TextRow, TextRowReader};
use super::totals::{Label, word_for_totals};
use crate::domain::operation::Id;
use crate::files::error::FileError;

/// How many unmapped warehouse names to remember for the advice.
const MAX_UNMAPPED_WAREHOUSE_NAMES: usize = 100;

/// What a reader has seen so far.
#[derive(Debug, Default)]
pub(crate) struct ReadSummary {
    /// The warehouses of the rows that name a record.
    pub(crate) warehouses: BTreeSet<Id>,
    /// The first few warehouse names that are neither numbers nor mapped with `--warehouse`.
    pub(crate) unnumbered: Vec<String>,
    /// The first line that may name a record, but cannot be read.
    pub(crate) unreadable: Option<u64>,
    /// The line of the last row, if cells are missing from it.
    pub(crate) cut_off: Option<u64>,
}

/// Reads and validates the rows below the header.
#[derive(Debug)]
pub(crate) struct RowReader<'a> {
    file: &'a StockFile,
    table: TextRowReader,
    around: Surroundings,
    pub(crate) seen: ReadSummary,
}

impl<'a> RowReader<'a> {
    /// Starts at the first row. Earlier readers must no longer be used, because they share the file
    /// position.
    pub(crate) fn new(file: &'a StockFile) -> Result<Self, FileError> {
        let mut reader = Self {
            file,
            table: file.reader_below_header()?,
            around: Surroundings::default(),
            seen: ReadSummary::default(),
        };
        reader.around.below = reader.next_row()?;
        Ok(reader)
    }

    pub(crate) fn next_entry(&mut self) -> Result<Option<RowEntry<Row>>, FileError> {
        let Some(row) = self.around.below.take() else {
            return Ok(None);
        };
        self.around.below = self.next_row()?;
        let cells = RowCells::new(self.file, &row, &self.around);
        let entry = cells.parse_entry();
        self.seen.note_row(&cells, &entry);
        if self.around.below.is_none() && cells.is_short() {
            self.seen.cut_off = Some(row.line);
        }
        let columns = self.file.columns();
        if columns.accepts_cell_count(row.width()) {
            self.around.width_above = Some(row.width());
        }
        if let Some((position, _)) = columns.tracker
            && !row.cell(position).is_empty()
        {
            self.around.tracking_above = row.cell(position).to_owned();
        }
        Ok(Some(entry))
    }

    /// Skips further copies of the header row, which printed lists and concatenated files contain.
    fn next_row(&mut self) -> Result<Option<TextRow>, FileError> {
        let columns = self.file.columns();
        while let Some(row) = self.table.next_row(Some(columns))? {
            if row.cells() != columns.headers() {
                return Ok(Some(row));
            }
        }
        Ok(None)
    }
}

impl ReadSummary {
    fn note_row(&mut self, cells: &RowCells<'_>, entry: &RowEntry<Row>) {
        if let Some(name) = &entry.name {
            let is_item = entry.label != Some(Label::Alone);
            self.warehouses.extend(is_item.then_some(name.warehouse_id));
        } else if let Some(warehouse) = cells.unnumbered_warehouse() {
            let name = warehouse.to_lowercase();
            let is_same = |known: &String| known.to_lowercase() == name;
            let has_room = self.unnumbered.len() < MAX_UNMAPPED_WAREHOUSE_NAMES;
            let needs_number = entry.content.is_err() && word_for_totals(warehouse).is_none();
            if needs_number && has_room && !self.unnumbered.iter().any(is_same) {
                self.unnumbered.push(warehouse.to_owned());
            }
        } else if cells.may_name_a_record() {
            self.unreadable.get_or_insert(entry.line);
        }
    }
}
