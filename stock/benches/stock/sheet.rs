//! All figures of a run, and the tables made of them.

use std::fmt;
use std::time::Duration;

use comfy_table::{CellAlignment, Table, presets};
use serde::Serialize;

use super::contender::Contender;
use super::goals::{self, Verdict};
use super::orders::{CLIENTS, Scene};
use super::turn::Measured;
use super::{Plan, WARM_UP};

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

    /// The results of all goals that were measured.
    #[must_use]
    pub(crate) fn verdicts(&self) -> Vec<Verdict> {
        let rounds = |scene, contender| self.rounds_of(scene, contender);
        goals::goals()
            .iter()
            .filter_map(|goal| {
                goal.verdict(
                    rounds(goal.scene, goal.of),
                    goal.to.map(|to| rounds(goal.scene, to)),
                )
            })
            .collect()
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
            "failed",
        ]);
        for Row {
            scene,
            contender,
            rounds,
        } in &self.rows
        {
            let figure = |of: fn(&Measured) -> f64| median(rounds.iter().map(of).collect());
            table.add_row([
                scene.to_string(),
                contender.to_string(),
                format!("{:.0}", figure(|one| one.rate)),
                format!("{:.2}", figure(|one| one.p50)),
                format!("{:.2}", figure(|one| one.p99)),
                format!("{:.2}", figure(|one| one.least_share)),
                format!("{:.1}", figure(|one| one.drained)),
                format!("{:.0}", figure(|one| one.sustained)),
                rounds.iter().map(|one| one.failed).sum::<u64>().to_string(),
            ]);
        }
        table
    }

    fn goals(&self) -> Table {
        let mut table = table(["", "goal", "found", "rounds", "figures", ""]);
        for Verdict {
            scene,
            goal,
            found,
            range,
            between,
            reached,
        } in self.verdicts()
        {
            let verdict = if reached { "reached" } else { "NOT reached" };
            let range = format!("{:.2} … {:.2}", range.0, range.1);
            let short = |figure: f64| format!("{figure:.*}", usize::from(figure < 100.0));
            let figures = between
                .map(|(of, to)| format!("{} / {}", short(of), short(to)))
                .unwrap_or_default();
            table.add_row([
                scene,
                goal,
                format!("{found:.2}"),
                range,
                figures,
                verdict.into(),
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
        writeln!(f, "{}\n\n{}", self.figures(), self.goals())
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

/// The median of these figures. Zero without any.
pub(super) fn median(mut figures: Vec<f64>) -> f64 {
    figures.sort_by(f64::total_cmp);
    let sorted = figures;
    match (sorted.len() / 2, sorted.len() % 2) {
        (0, 0) => 0.0,
        (middle, 1) => sorted[middle],
        (middle, _) => f64::midpoint(sorted[middle - 1], sorted[middle]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use stock::settings::RepositoryKind;

    fn measured(rate: f64, p99: f64) -> Measured {
        let (drained, sustained) = (0.0, rate);
        Measured {
            rate,
            p50: 1.0,
            p99,
            least_share: 1.0,
            drained,
            sustained,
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
            sheet.add(
                Scene::HOT,
                Contender::Repository(RepositoryKind::RowLock),
                measured(100.0, 80.0),
            );
            sheet.add(
                Scene::HOT,
                Contender::Repository(RepositoryKind::Redlock),
                measured(rate, 8.0),
            );
        }
        sheet
    }

    #[test]
    fn the_median_round_decides() {
        for (rates, reached) in [
            ([900.0, 1_500.0, 2_000.0], true),
            ([1_499.0, 1.0, 9_999.0], false),
        ] {
            let sheet = sheet(rates);
            let verdicts = sheet.verdicts();
            let found: Vec<_> = verdicts
                .iter()
                .map(|verdict| (verdict.goal.as_str(), verdict.reached))
                .collect();
            let expected = [
                ("redlock ≥ 15 × row-lock", reached),
                ("p99 of redlock ≤ 1/8 of row-lock's", true),
            ];
            assert_eq!(
                found, expected,
                "goals of contenders that were not measured are left out"
            );
            assert_eq!(
                sheet.to_string().contains("NOT reached"),
                !reached,
                "{sheet}"
            );
        }
    }

    #[test]
    fn an_even_number_of_rounds_has_two_in_the_middle() {
        assert!((median(vec![1.0, 4.0, 9.0, 2.0]) - 3.0).abs() < 1e-9);
        assert!((median(Vec::new()) - 0.0).abs() < 1e-9);
    }
}
