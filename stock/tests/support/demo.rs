//! Runs `stock demo`, and reads its table.

use std::process::{Command, Output};

use rustix::process::{Pid, Signal, kill_process};
use tokio::io::AsyncBufReadExt as _;

use crate::support::program::STOCK;

/// Runs `stock demo` with these arguments, and with only these variables.
pub(crate) async fn demo(args: &[&str], variables: &[(&str, &str)]) -> Output {
    let mut command = Command::new(STOCK);
    command
        .arg("demo")
        .args(args)
        .env_clear()
        .envs(variables.iter().copied());
    tokio::task::spawn_blocking(move || command.output().unwrap())
        .await
        .unwrap()
}

/// A row of the table: the sale without a lock, and the one with locks.
pub(crate) fn figures(output: &Output, name: &str) -> [String; 2] {
    let table = String::from_utf8_lossy(&output.stdout);
    let row = table
        .lines()
        .find(|line| line.starts_with(&format!("│ {name} ")));
    let row = row.unwrap_or_else(|| panic!("no {name} in {}", everything(output)));
    let cells: Vec<_> = row
        .split(['│', '┆'])
        .map(|cell| cell.trim().to_owned())
        .collect();
    [cells[2].clone(), cells[3].clone()]
}

pub(crate) fn everything(output: &Output) -> String {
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
            everything(output).contains(part),
            "{} lacks {part}",
            everything(output)
        );
    }
}

/// Only the sale without a lock may oversell, and the figures of both must add up.
pub(crate) fn assert_only_the_first_oversold(output: &Output) {
    assert_eq!(output.status.code(), Some(0), "{}", everything(output));
    assert_says(
        output,
        &["With locks, nothing was oversold", "The database agrees."],
    );
    let number = |name: &str| figures(output, name).map(|figure| figure.parse::<u64>().unwrap());
    let [units, sold, shipped, orders] =
        ["units", "sold", "  shipped", "  in unfinished orders"].map(number);
    let [left, oversold] = [number("left"), number("oversold")];
    assert!(
        oversold[0] > 0 && oversold[1] == 0 && shipped[1] > 0,
        "{}",
        everything(output)
    );
    for sale in 0..2 {
        assert_eq!(
            units[sale] + oversold[sale],
            sold[sale] + left[sale],
            "{}",
            everything(output)
        );
        assert_eq!(
            sold[sale],
            shipped[sale] + orders[sale],
            "{}",
            everything(output)
        );
    }
}

/// A demo that runs until Ctrl-C.
pub(crate) struct Playing {
    child: tokio::process::Child,
    lines: tokio::io::Lines<tokio::io::BufReader<tokio::process::ChildStderr>>,
    said: String,
}

impl Playing {
    pub(crate) fn start() -> Self {
        Self::with(&[], &[])
    }

    /// Starts with further arguments, and with only these variables.
    pub(crate) fn with(args: &[&str], variables: &[(&str, &str)]) -> Self {
        let mut command = Command::new(STOCK);
        command.args(["demo", "--seconds", "3600"]).args(args);
        command.env_clear().envs(variables.iter().copied());
        command
            .stdout(std::process::Stdio::piped())
            .stderr(std::process::Stdio::piped());
        let mut child = tokio::process::Command::from(command)
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        let lines = tokio::io::BufReader::new(child.stderr.take().unwrap()).lines();
        Self {
            child,
            lines,
            said: String::new(),
        }
    }

    /// Waits for this text. Returns the rest of its line.
    pub(crate) async fn says(&mut self, text: &str) -> String {
        loop {
            let line = self.lines.next_line().await.unwrap();
            let line = line.unwrap_or_else(|| panic!("{} lacks {text}", self.said));
            self.said += &format!("{line}\n");
            if let Some((_, rest)) = line.split_once(text) {
                return rest.to_owned();
            }
        }
    }

    /// Sends Ctrl-C.
    pub(crate) async fn end(mut self) -> Output {
        let id = i32::try_from(self.child.id().unwrap()).unwrap();
        kill_process(Pid::from_raw(id).unwrap(), Signal::INT).unwrap();
        let rest = async {
            while let Some(line) = self.lines.next_line().await.unwrap() {
                self.said += &format!("{line}\n");
            }
        };
        let (output, ()) = tokio::join!(self.child.wait_with_output(), rest);
        Output {
            stderr: self.said.into_bytes(),
            ..output.unwrap()
        }
    }
}
