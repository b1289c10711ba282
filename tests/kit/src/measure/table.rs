//! A table of a page: a selection of the figures on a sheet.

use super::{Measure, Sheet};

/// The layout of a table.
#[derive(Debug, Clone, Copy)]
pub struct Table<'a> {
    /// What the figures mean.
    pub heading: &'a str,
    /// The contenders.
    pub columns: &'a [Column],
    /// The figures.
    pub rows: &'a [Row],
}

/// The column of a contender.
#[derive(Debug, Clone, Copy)]
pub struct Column {
    /// The name on the sheet.
    pub contender: &'static str,
    /// The name for readers.
    pub heading: &'static str,
}

/// One measure in one scene.
#[derive(Debug, Clone, Copy)]
pub struct Row {
    pub(super) label: &'static str,
    pub(super) scene: &'static str,
    pub(super) measure: Measure,
}

impl Row {
    /// A row with its `label` for readers. A `scene` is its name on the command line, and may have
    /// a variant after a colon, as in "throughput: 3 nodes".
    #[must_use]
    pub const fn new(label: &'static str, scene: &'static str, measure: Measure) -> Self {
        Self {
            label,
            scene,
            measure,
        }
    }

    pub(super) fn median(&self, sheet: &Sheet, column: &Column) -> Option<f64> {
        sheet.median(self.scene, self.measure, column.contender)
    }

    fn cell(&self, sheet: &Sheet, column: &Column) -> String {
        let median = self.median(sheet, column);
        median.map_or_else(String::new, |median| self.measure.unit.show(median))
    }
}

impl Table<'_> {
    /// Writes the medians as Markdown, without the rows and columns that were not measured. `None`
    /// if nothing is left.
    #[must_use]
    pub fn markdown(&self, sheet: &Sheet) -> Option<String> {
        let has = |row: &Row, column: &Column| row.median(sheet, column).is_some();
        let mut columns = self.columns.to_vec();
        columns.retain(|column| self.rows.iter().any(|row| has(row, column)));
        if columns.is_empty() {
            return None;
        }
        let headings = Vec::from_iter(columns.iter().map(|column| column.heading)).join(" | ");
        let mut text = format!("| {} | run | {headings} |\n", self.heading);
        text += &format!("|---|---|{}\n", "---:|".repeat(columns.len()));
        for row in self.rows {
            if columns.iter().any(|column| has(row, column)) {
                let name = row.scene.split(':').next().unwrap_or_default();
                let cells = Vec::from_iter(columns.iter().map(|column| row.cell(sheet, column)));
                text += &format!("| {} | `{name}` | {} |\n", row.label, cells.join(" | "));
            }
        }
        Some(text)
    }
}

#[test]
fn a_benchmark_table_omits_rows_and_columns_without_measurements() {
    let rate = Measure::new("rate", super::Unit::Number);
    let wait = Measure::new("wait", super::Unit::Seconds);
    let columns = ["ours", "theirs"].map(|contender| Column {
        contender,
        heading: contender,
    });
    let table = Table {
        heading: "a second",
        columns: &columns,
        rows: &[
            Row::new("a sale", "hot: 1 node", rate),
            Row::new("a quiet day", "cold", rate),
        ],
    };
    let mut sheet = Sheet::default();
    assert_eq!(table.markdown(&sheet), None);
    sheet.add("hot: 1 node", "ours", vec![(rate, 2_010.0), (wait, 0.18)]);
    assert_eq!(
        table.markdown(&sheet).unwrap(),
        "| a second | run | ours |\n|---|---|---:|\n| a sale | `hot` | 2,010 |\n"
    );
}
