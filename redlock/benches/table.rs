//! The table of a workload: figures and ratios.

use std::collections::BTreeMap;
use std::fmt;

use comfy_table::{CellAlignment, Table, presets};
use serde::Serialize;

use crate::contender::Kind;

/// The unit of a figure.
#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Unit {
    Seconds,
    PerSecond,
    Bytes,
    /// Processor cores in use.
    Cores,
    /// A part of the whole, shown in percent.
    Share,
    /// A number without a unit.
    Plain,
}

/// One figure of one contender.
#[derive(Serialize)]
pub(crate) struct Row {
    measure: String,
    contender: Kind,
    /// `None` if nothing could be measured.
    value: Option<f64>,
    unit: Unit,
    ratio: Option<f64>,
    to: Option<String>,
}

/// The table of a workload, with notes.
#[derive(Serialize)]
pub(crate) struct Report {
    pub(crate) title: String,
    pub(crate) rows: Vec<Row>,
    pub(crate) notes: Vec<String>,
    /// Lock keys that were left on the nodes, by contender.
    pub(crate) orphans: BTreeMap<Kind, usize>,
}

impl Row {
    pub(crate) fn new(measure: impl Into<String>, kind: Kind, value: f64, unit: Unit) -> Self {
        let (measure, value) = (
            measure.into(),
            Some(value).filter(|value| value.is_finite()),
        );
        Self {
            measure,
            contender: kind,
            value,
            unit,
            ratio: None,
            to: None,
        }
    }

    /// Adds the ratio to another figure.
    pub(crate) fn ratio(mut self, ratio: f64, to: impl Into<String>) -> Self {
        (self.ratio, self.to) = (
            Some(ratio).filter(|ratio| ratio.is_finite()),
            Some(to.into()),
        );
        self
    }

    fn cells(&self) -> [String; 5] {
        let value = self.value.map(|value| self.unit.show(value));
        let ratio = self.ratio.map(|ratio| Unit::Plain.show(ratio));
        [
            self.measure.clone(),
            self.contender.name().to_owned(),
            value.unwrap_or_else(|| "–".to_owned()),
            ratio.unwrap_or_default(),
            self.to.clone().unwrap_or_default(),
        ]
    }
}

impl Report {
    pub(crate) fn new(title: impl Into<String>) -> Self {
        Self {
            title: title.into(),
            rows: Vec::new(),
            notes: Vec::new(),
            orphans: BTreeMap::new(),
        }
    }

    /// Whether this crate or the floor left lock keys behind. `rslock` may.
    pub(crate) fn failed(&self) -> bool {
        self.orphans
            .iter()
            .any(|(kind, left)| *kind != Kind::Rslock && *left > 0)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut table = Table::new();
        table.load_style(presets::ASCII_MARKDOWN);
        table.set_header(["measure", "contender", "value", "times", "compared with"]);
        for row in &self.rows {
            table.add_row(row.cells());
        }
        for column in [2, 3] {
            if let Some(column) = table.column_mut(column) {
                column.set_cell_alignment(CellAlignment::Right);
            }
        }
        writeln!(f, "\n## {}\n\n{table}\n", self.title)?;
        for (kind, left) in &self.orphans {
            writeln!(
                f,
                "- lock keys left on the nodes by {}: {left}",
                kind.name()
            )?;
        }
        self.notes
            .iter()
            .try_for_each(|note| writeln!(f, "- {note}"))
    }
}

impl Unit {
    fn show(self, value: f64) -> String {
        match self {
            Self::Seconds if value < 1e-3 => format!("{:.1} µs", value * 1e6),
            Self::Seconds if value < 1.0 => format!("{:.2} ms", value * 1e3),
            Self::Seconds => format!("{value:.2} s"),
            Self::PerSecond => format!("{value:.0} /s"),
            Self::Bytes => format!("{value:.0} B"),
            Self::Cores => format!("{value:.2} cores"),
            Self::Share => format!("{:.1} %", value * 100.0),
            Self::Plain if value >= 100.0 || value == 0.0 => format!("{value:.0}"),
            Self::Plain => format!("{value:.2}"),
        }
    }
}
