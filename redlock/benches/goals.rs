//! The table in BENCHMARKS.md: every figure of this crate that has a goal, with those of the other contenders.

use comfy_table::{Table, presets};

use crate::contender::Kind;
use crate::table::{Report, Row};

/// The goals of all workloads. `before` are the reports of an earlier run, or none.
pub(crate) fn goals(reports: &[Report], before: &[Report]) -> Table {
    let mut table = Table::new();
    table.load_style(presets::ASCII_MARKDOWN);
    table.set_header([
        "", "measure", "before", "now", "floor", "rslock", "goal", "",
    ]);
    for report in reports {
        let earlier = before.iter().find(|earlier| earlier.title == report.title);
        let workload = report.title.split(':').next().unwrap_or_default();
        for row in report.rows.iter().filter(|row| row.goal.is_some()) {
            let same = |other: &&Row| other.measure == row.measure && other.to == row.to;
            let before = earlier.and_then(|earlier| of(earlier, row.contender).find(same));
            let value = |kind| {
                of(report, kind)
                    .find(|other| other.measure == row.measure)
                    .map(Row::shown_value)
            };
            table.add_row([
                workload.to_owned(),
                row.measure.clone(),
                before.map(figure).unwrap_or_default(),
                figure(row),
                value(Kind::Floor).unwrap_or_default(),
                value(Kind::Rslock).unwrap_or_default(),
                row.shown_goal(),
                row.verdict().to_owned(),
            ]);
        }
    }
    table
}

fn of(report: &Report, kind: Kind) -> impl Iterator<Item = &Row> {
    report.rows.iter().filter(move |row| row.contender == kind)
}

/// The value, and its ratio to what it is compared with.
fn figure(row: &Row) -> String {
    match row.shown_ratio().zip(row.to.as_ref()) {
        Some((ratio, to)) => format!("{} = {ratio} × {to}", row.shown_value()),
        None => row.shown_value(),
    }
}
