//! The table of a workload: figures, ratios and goals.

use std::collections::BTreeMap;
use std::fmt;

use comfy_table::{CellAlignment, Table, presets};
use serde::{Deserialize, Serialize};

use crate::contender::Kind;

/// The unit of a figure.
#[derive(Clone, Copy, Serialize, Deserialize)]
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

/// The limit for the ratio of a row, or for its value if it has no ratio.
#[derive(Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Goal {
    AtMost(f64),
    AtLeast(f64),
}

/// One figure of one contender.
#[derive(Serialize, Deserialize)]
pub(crate) struct Row {
    pub(crate) measure: String,
    pub(crate) contender: Kind,
    /// `None` if nothing could be measured.
    value: Option<f64>,
    unit: Unit,
    ratio: Option<f64>,
    pub(crate) to: Option<String>,
    pub(crate) goal: Option<Goal>,
    reached: Option<bool>,
}

/// The table of a workload, with notes.
#[derive(Serialize, Deserialize)]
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
            goal: None,
            reached: None,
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

    /// Sets the goal for the ratio, or for the value if there is no ratio.
    pub(crate) fn goal(mut self, goal: impl Into<Option<Goal>>) -> Self {
        self.goal = goal.into();
        let figure = if self.to.is_some() {
            self.ratio
        } else {
            self.value
        };
        self.reached = self
            .goal
            .map(|goal| figure.is_some_and(|figure| goal.met_by(figure)));
        self
    }

    /// The value with its unit.
    pub(crate) fn shown_value(&self) -> String {
        self.value
            .map_or_else(|| "–".to_owned(), |value| self.unit.show(value))
    }

    /// The goal with its unit, if the row has one.
    pub(crate) fn shown_goal(&self) -> String {
        let unit = if self.to.is_some() {
            Unit::Plain
        } else {
            self.unit
        };
        self.goal.map(|goal| goal.show(unit)).unwrap_or_default()
    }

    /// The ratio, if the row has one.
    pub(crate) fn shown_ratio(&self) -> Option<String> {
        self.ratio.map(|ratio| Unit::Plain.show(ratio))
    }

    /// Whether the goal is reached, if the row has one.
    pub(crate) fn verdict(&self) -> &'static str {
        match self.reached {
            Some(true) => "reached",
            Some(false) => "**not reached**",
            None => "",
        }
    }

    fn cells(&self) -> [String; 7] {
        [
            self.measure.clone(),
            self.contender.name().to_owned(),
            self.shown_value(),
            self.shown_ratio().unwrap_or_default(),
            self.to.clone().unwrap_or_default(),
            self.shown_goal(),
            self.verdict().to_owned(),
        ]
    }
}

impl Goal {
    fn met_by(self, value: f64) -> bool {
        match self {
            Self::AtMost(most) => value <= most,
            Self::AtLeast(least) => value >= least,
        }
    }

    fn show(self, unit: Unit) -> String {
        match self {
            Self::AtMost(most) => format!("≤ {}", unit.show(most)),
            Self::AtLeast(least) => format!("≥ {}", unit.show(least)),
        }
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
        table.set_header(["measure", "contender", "value", "ratio", "to", "goal", ""]);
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
