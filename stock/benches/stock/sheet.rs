//! All figures of a run, and the tables made of them.

use std::fmt;
use std::time::Duration;

use comfy_table::{CellAlignment, Table, presets};
use serde::Serialize;

use super::contender::Contender;
use super::plan::{Plan, WARM_UP};
use super::ratio::{Ratio, median};
use super::scene::{CLIENTS, Scene};
use super::turn::Measured;

/// The figures of a run.
#[derive(Debug, Serialize)]
pub(crate) struct Sheet {
    server: String,
    clients: Option<usize>,
    rounds: usize,
    measured: Duration,
    rows: Vec<Row>,
}

/// The rounds of a contender in a scene.
#[derive(Debug, Serialize)]
struct Row {
    scene: Scene,
    contender: Contender,
    rounds: Vec<Measured>,
}

impl Sheet {
    pub(super) fn new(server: String, plan: &Plan) -> Self {
        Self {
            server,
            clients: plan.clients,
            rounds: plan.rounds,
            measured: plan.measured,
            rows: Vec::new(),
        }
    }

    pub(super) fn add(&mut self, scene: Scene, contender: Contender, measured: Measured) {
        if self.rounds_of(scene, contender).is_empty() {
            self.rows.push(Row {
                scene,
                contender,
                rounds: Vec::new(),
            });
        }
        let row = self
            .rows
            .iter_mut()
            .find(|row| (row.scene, row.contender) == (scene, contender));
        if let Some(row) = row {
            row.rounds.push(measured);
        }
    }

    fn rounds_of(&self, scene: Scene, contender: Contender) -> &[Measured] {
        let row = self
            .rows
            .iter()
            .find(|row| (row.scene, row.contender) == (scene, contender));
        row.map_or(&[], |row| &row.rounds)
    }

    fn figures(&self) -> Table {
        let mut table = table([
            "",
            "",
            "requests/s",
            "p50 ms",
            "p99 ms",
            "least share",
            "drained s",
            "sustained/s",
            "processor µs",
            "memory MB",
            "failed",
        ]);
        for Row {
            scene,
            contender,
            rounds,
        } in &self.rows
        {
            let figure = |of: fn(&Measured) -> f64| median(rounds.iter().map(of).collect());
            let of_service = |of: fn(&Measured) -> Option<f64>| {
                let figures: Option<_> = rounds.iter().map(of).collect();
                figures.map_or_else(String::new, |figures| format!("{:.0}", median(figures)))
            };
            table.add_row([
                scene.to_string(),
                contender.to_string(),
                format!("{:.0}", figure(|one| one.rate)),
                format!("{:.2}", figure(|one| one.p50)),
                format!("{:.2}", figure(|one| one.p99)),
                format!("{:.2}", figure(|one| one.least_share)),
                format!("{:.1}", figure(|one| one.drained)),
                format!("{:.0}", figure(|one| one.sustained)),
                of_service(|one| one.processor),
                of_service(|one| one.memory),
                rounds.iter().map(|one| one.failed).sum::<u64>().to_string(),
            ]);
        }
        table
    }

    /// Compares `redlock` with each other contender of the same scene. Those that build on it come first.
    fn ratios(&self) -> Table {
        let mut table = table([
            "",
            "ratio",
            "requests/s",
            "in the rounds",
            "p99",
            "processor",
        ]);
        let redlock = Contender::Redlock;
        for other in self.rows.iter().filter(|row| row.contender != redlock) {
            let [ours, theirs] = match other.contender {
                Contender::WholeOrders | Contender::Resident => [other.contender, redlock],
                _ => [redlock, other.contender],
            };
            let [of, to] = [ours, theirs].map(|contender| self.rounds_of(other.scene, contender));
            let rate = Ratio::new(of, to, |one| Some(one.rate));
            let p99 = Ratio::new(of, to, |one| Some(one.p99));
            let processor = Ratio::new(of, to, |one| one.processor);
            let Some((rate, p99)) = rate.zip(p99) else {
                continue;
            };
            table.add_row([
                other.scene.to_string(),
                format!("{ours} / {theirs}"),
                format!("{:.2}", rate.median),
                format!("{:.2} … {:.2}", rate.least, rate.most),
                format!("{:.2}", p99.median),
                processor.map_or_else(String::new, |ratio| format!("{:.2}", ratio.median)),
            ]);
        }
        table
    }
}

impl fmt::Display for Sheet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            server,
            clients,
            rounds,
            measured,
            ..
        } = self;
        let clients = clients.map_or(format!("{CLIENTS} clients if none are named"), |clients| {
            format!("{clients} clients in every scene")
        });
        writeln!(
            f,
            "{server}, innodb_flush_log_at_trx_commit = 1; {clients}, {rounds} interleaved rounds, each turn \
             {measured:?} after {WARM_UP:?} to warm up; medians over the rounds.\n"
        )?;
        writeln!(f, "{}\n\n{}", self.figures(), self.ratios())
    }
}

/// A table in Markdown.
fn table<const N: usize>(header: [&str; N]) -> Table {
    let mut table = Table::new();
    table.load_style(presets::ASCII_MARKDOWN).set_header(header);
    for column in table.column_iter_mut().skip(2) {
        column.set_cell_alignment(CellAlignment::Right);
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    fn measured(rate: f64, p99: f64) -> Measured {
        let (drained, sustained) = (0.0, rate);
        Measured {
            rate,
            p50: 1.0,
            p99,
            least_share: 1.0,
            drained,
            sustained,
            processor: None,
            memory: None,
            failed: 0,
            error: None,
        }
    }

    fn sheet(redlock: [f64; 3]) -> Sheet {
        let mut sheet = Sheet {
            server: "MySQL".into(),
            clients: None,
            rounds: 3,
            measured: Duration::from_secs(1),
            rows: Vec::new(),
        };
        for rate in redlock {
            sheet.add(Scene::HOT, Contender::RowLock, measured(100.0, 80.0));
            sheet.add(Scene::HOT, Contender::Redlock, measured(rate, 8.0));
        }
        sheet
    }

    #[test]
    fn a_ratio_is_the_median_of_the_rounds() {
        let table = sheet([900.0, 9_900.0, 1_500.0]).ratios().to_string();
        let rows: Vec<_> = table.lines().skip(2).collect();
        let [row] = rows[..] else {
            panic!("only contenders that were measured have a row: {table}");
        };
        let cells: Vec<_> = row.split('|').map(str::trim).collect();
        assert_eq!(
            cells[2..6],
            ["redlock / row-lock", "15.00", "9.00 … 99.00", "0.10"]
        );
    }

    #[test]
    fn an_even_number_of_rounds_has_two_in_the_middle() {
        assert!((median(vec![1.0, 4.0, 9.0, 2.0]) - 3.0).abs() < 1e-9);
        assert!((median(Vec::new()) - 0.0).abs() < 1e-9);
    }
}
