//! All figures of a run, and the tables made of them.

use std::fmt;
use std::time::Duration;

use comfy_table::{CellAlignment, Table, presets};
use serde::Serialize;

use super::contender::Contender;
use super::measured::Measured;
use super::plan::{Plan, SHOP_WARM_UP, WARM_UP};
use super::ratio::{Ratio, median};
use super::scene::{CLIENTS, Scene};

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

    /// The median rate of the rounds. 0 if the contender was not measured.
    pub(super) fn rate(&self, scene: Scene, contender: Contender) -> f64 {
        let rounds = self.rounds_of(scene, contender).iter();
        median(rounds.map(|round| round.rate).collect())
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
            "a second",
            "p50 ms",
            "p99 ms",
            "least share",
            "drained s",
            "log entries/s",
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

    /// Compares the contenders of each scene, and the numbers of instances of a shop.
    fn ratios(&self) -> Table {
        let mut table = table([
            "",
            "compared",
            "a second",
            "in the rounds",
            "p99",
            "processor",
        ]);
        for row in &self.rows {
            let Some([ours, theirs]) = compared(row.contender) else {
                continue;
            };
            let of = self.rounds_of(row.scene, ours);
            let to = self.rounds_of(row.scene, theirs);
            add_ratio(&mut table, row.scene, format!("{ours} / {theirs}"), of, to);
        }
        let is_scaled = |row: &&Row| row.scene.scales() && row.scene.instances > 1;
        for row in self.rows.iter().filter(is_scaled) {
            let one_instance = Scene {
                instances: 1,
                ..row.scene
            };
            let to = self.rounds_of(one_instance, row.contender);
            let name = format!("{}: {} instances / 1", row.contender, row.scene.instances);
            add_ratio(&mut table, one_instance, name, &row.rounds, to);
        }
        table
    }

    /// The round trips of the lone buyer. Empty without that scene.
    fn round_trips(&self) -> Table {
        let mut table = table(["", "", "round trips of an order", "of its payment"]);
        for row in &self.rows {
            let rounds = row.rounds.iter().filter_map(|one| one.round_trips);
            let orders: Vec<_> = rounds.clone().map(|trips| trips.order).collect();
            let payments: Vec<_> = rounds.map(|trips| trips.payment).collect();
            if !orders.is_empty() {
                table.add_row([
                    row.scene.to_string(),
                    row.contender.to_string(),
                    format!("{:.1}", median(orders)),
                    format!("{:.1}", median(payments)),
                ]);
            }
        }
        table
    }
}

/// The two sides of a contender's ratio. `redlock` comes first, unless the contender builds on it.
fn compared(contender: Contender) -> Option<[Contender; 2]> {
    match contender {
        Contender::Redlock => None,
        Contender::Resident | Contender::Replace => Some([contender, Contender::Redlock]),
        _ => Some([Contender::Redlock, contender]),
    }
}

/// Adds a row of ratios, if both sides were measured.
fn add_ratio(table: &mut Table, scene: Scene, name: String, of: &[Measured], to: &[Measured]) {
    let rate = Ratio::new(of, to, |one| Some(one.rate));
    let p99 = Ratio::new(of, to, |one| Some(one.p99));
    let processor = Ratio::new(of, to, |one| one.processor);
    if let Some((rate, p99)) = rate.zip(p99) {
        table.add_row([
            scene.to_string(),
            name,
            format!("{:.2}", rate.median),
            format!("{:.2} … {:.2}", rate.least, rate.most),
            format!("{:.2}", p99.median),
            processor.map_or_else(String::new, |ratio| format!("{:.2}", ratio.median)),
        ]);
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
            "{server}; {clients}, {rounds} interleaved rounds, each turn \
             {measured:?} after {WARM_UP:?} to warm up ({SHOP_WARM_UP:?} in a shop); medians over the rounds. A shop \
             counts an order and its payment as one.\n"
        )?;
        for table in [self.figures(), self.ratios(), self.round_trips()] {
            if !table.is_empty() {
                writeln!(f, "{table}\n")?;
            }
        }
        Ok(())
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
pub(super) mod tests {
    use super::*;

    pub(in super::super) fn measured(rate: f64, p99: f64) -> Measured {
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
            round_trips: None,
            failed: 0,
            error: None,
        }
    }

    pub(in super::super) fn sheet(redlock: [f64; 3]) -> Sheet {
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
    fn the_instances_of_a_shop_are_compared_with_one() {
        let mut sheet = sheet([1.0; 3]);
        let eight = Scene {
            instances: 8,
            ..Scene::SHOP_HOT
        };
        sheet.add(Scene::SHOP_HOT, Contender::Redlock, measured(5_000.0, 60.0));
        sheet.add(eight, Contender::Redlock, measured(1_250.0, 300.0));
        let table = sheet.ratios().to_string();
        let row = table.lines().last().unwrap();
        let cells: Vec<_> = row.split('|').map(str::trim).collect();
        assert_eq!(
            cells[2..6],
            ["redlock: 8 instances / 1", "0.25", "0.25 … 0.25", "5.00"]
        );
    }

    #[test]
    fn an_even_number_of_rounds_has_two_in_the_middle() {
        assert!((median(vec![1.0, 4.0, 9.0, 2.0]) - 3.0).abs() < 1e-9);
        assert!((median(Vec::new()) - 0.0).abs() < 1e-9);
    }
}
