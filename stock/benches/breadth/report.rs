//! The figures of a run, and the table of `docs/benchmarks.md`.

use std::fmt;

use testkit::measure::Unit;

use crate::database::Engine;
use crate::meter::Cost;

pub(crate) struct Measurement {
    pub(crate) row: String,
    pub(crate) engine: Engine,
    pub(crate) records: u64,
    pub(crate) cost: Cost,
    pub(crate) baseline: Cost,
}

#[derive(Default)]
pub(crate) struct Report {
    measurements: Vec<Measurement>,
    /// Figures that have no baseline.
    pub(crate) notes: Vec<String>,
}

impl Measurement {
    fn ratio(&self) -> f64 {
        self.cost
            .processor
            .div_duration_f64(self.baseline.processor)
    }

    fn shop(&self) -> (Engine, u64) {
        (self.engine, self.records)
    }
}

impl Report {
    pub(crate) fn add(&mut self, measurement: Measurement) {
        eprintln!("{}", self.line_of(&measurement));
        self.measurements.push(measurement);
    }

    /// All figures of a measurement. Its growth is relative to the first size.
    fn line_of(&self, measured: &Measurement) -> String {
        let Measurement {
            row,
            engine,
            records,
            cost,
            baseline,
        } = measured;
        let mut earlier = self.measurements.iter();
        let first = earlier.find(|first| (&first.row, first.engine) == (row, *engine));
        let growth = cost
            .processor
            .div_duration_f64(first.unwrap_or(measured).cost.processor);
        let times = [cost.processor, baseline.processor, cost.elapsed];
        let [ours, theirs, elapsed] = times.map(|time| Unit::Seconds.show(time.as_secs_f64()));
        format!(
            "| {row} | {engine} | {records} | {:.1} | {ours} | {theirs} | {growth:.1} | {elapsed} | {} | {} |",
            measured.ratio(),
            cost.round_trips,
            Unit::Bytes.show(cost.peak_memory as f64),
        )
    }

    fn write_ratios(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shops = distinct(self.measurements.iter().map(Measurement::shop));
        write!(f, "| times the baseline |")?;
        for (engine, records) in &shops {
            write!(f, " {engine}, {} |", Unit::Number.show(*records as f64))?;
        }
        writeln!(f, "\n|---|{}", "---:|".repeat(shops.len()))?;
        for row in distinct(self.measurements.iter().map(|measured| &measured.row)) {
            write!(f, "| {row} |")?;
            for shop in &shops {
                let mut all = self.measurements.iter();
                match all.find(|measured| (&measured.row, measured.shop()) == (row, *shop)) {
                    Some(measured) => write!(f, " {:.1} |", measured.ratio())?,
                    None => write!(f, " |")?,
                }
            }
            writeln!(f)?;
        }
        Ok(())
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "## All figures\n\n| row | database | records | ratio | processor | baseline | growth \
             | elapsed | round trips | memory |\n|---|---|{}",
            "---:|".repeat(8)
        )?;
        for measured in &self.measurements {
            writeln!(f, "{}", self.line_of(measured))?;
        }
        writeln!(f, "\n{}\n\n## The ratios\n", self.notes.join("\n"))?;
        self.write_ratios(f)
    }
}

/// Keeps the first of equal items.
fn distinct<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut found = Vec::new();
    for item in items {
        if !found.contains(&item) {
            found.push(item);
        }
    }
    found
}
