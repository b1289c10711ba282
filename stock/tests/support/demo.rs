//! Runs `stock demo`, and reads its table.

use std::process::{Command, Output};
use std::time::Duration;

use rustix::process::Signal;
use testkit::Child;

use crate::support::program::{STOCK, run};

/// The time in which the demo reaches any of its states, even on a busy machine.
const LONG: Duration = Duration::from_mins(5);

/// Runs `stock demo` with these arguments, and with only these variables.
pub(crate) async fn demo(args: &[&str], variables: &[(&str, &str)]) -> Output {
    run(&[&["demo"], args].concat(), variables).await
}

/// A row of the table.
#[derive(Debug)]
pub(crate) struct SaleItem {
    pub(crate) sku: String,
    pub(crate) stock: u64,
    pub(crate) sold: u64,
    pub(crate) left: u64,
    pub(crate) oversold: u64,
}

/// The rows of a sale: `Unprotected` or `Protected`.
pub(crate) fn sale_items(output: &Output, sale: &str) -> Vec<SaleItem> {
    let table = String::from_utf8_lossy(&output.stdout);
    let rows = table
        .lines()
        .filter(|it| it.starts_with(&format!("│ {sale} ")));
    let article = |row: &str| {
        let cells: Vec<_> = row.split(['│', '┆']).map(str::trim).collect();
        let number = |index: usize| cells[index].parse().unwrap();
        SaleItem {
            sku: cells[2].to_owned(),
            stock: number(3),
            sold: number(4),
            left: number(5),
            oversold: number(6),
        }
    };
    rows.map(article).collect()
}

/// A figure below the table.
pub(crate) fn figure(output: &Output, name: &str) -> u64 {
    let report = String::from_utf8_lossy(&output.stdout);
    let number = |line: &str| line.trim().strip_prefix(name)?.trim().parse().ok();
    let found = report.lines().find_map(number);
    found.unwrap_or_else(|| panic!("no {name} in {}", stdout_and_stderr(output)))
}

pub(crate) fn stdout_and_stderr(output: &Output) -> String {
    let (out, err) = (&output.stdout, &output.stderr);
    format!(
        "{}\n{}",
        String::from_utf8_lossy(out),
        String::from_utf8_lossy(err)
    )
}

pub(crate) fn assert_says(output: &Output, parts: &[&str]) {
    for part in parts {
        assert!(
            stdout_and_stderr(output).contains(part),
            "{} lacks {part}",
            stdout_and_stderr(output)
        );
    }
}

/// Only the unprotected sale may oversell, all articles have the same stock, and their figures add
/// up.
pub(crate) fn assert_only_the_first_oversold(output: &Output) {
    let all = stdout_and_stderr(output);
    assert_eq!(output.status.code(), Some(0), "{all}");
    assert_says(
        output,
        &[
            "With protection, nothing was oversold",
            "The database agrees.",
        ],
    );
    let first = sale_items(output, "Unprotected").remove(0);
    let others = sale_items(output, "Protected");
    assert!(first.oversold > 0, "{all}");
    assert!(others[0].sold > 0, "{all}");
    assert!(others.iter().all(|it| it.oversold == 0), "{all}");
    for article in others.iter().chain([&first]) {
        assert_eq!(article.stock, first.stock, "{all}");
        assert_eq!(
            article.stock + article.oversold,
            article.sold + article.left,
            "{all}"
        );
    }
}

/// A demo that runs until Ctrl-C.
pub(crate) struct Playing(Child);

impl Playing {
    pub(crate) fn start() -> Self {
        Self::with(&[], &[])
    }

    /// Starts with further arguments, and with only these variables.
    pub(crate) fn with(args: &[&str], variables: &[(&str, &str)]) -> Self {
        let mut command = Command::new(STOCK);
        command.args(["demo", "--seconds", "3600"]).args(args);
        command.env_clear().envs(variables.iter().copied());
        Self(Child::spawn_with_log(&mut command).unwrap())
    }

    /// Waits for this text. Returns the rest of its line.
    pub(crate) async fn says(&self, text: &str) -> String {
        let line = self.0.logged(text, LONG).await.unwrap();
        line.split_once(text).unwrap().1.to_owned()
    }

    /// Sends Ctrl-C.
    pub(crate) async fn end(self) -> Output {
        self.0.signal(Signal::INT).unwrap();
        self.0.output(LONG).await.unwrap()
    }
}
