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

/// A row of the table.
#[derive(Debug)]
pub(crate) struct Article {
    pub(crate) sku: String,
    pub(crate) stock: u64,
    pub(crate) sold: u64,
    pub(crate) left: u64,
    pub(crate) oversold: u64,
}

/// The rows of a sale: `Unprotected` or `Protected`.
pub(crate) fn articles(output: &Output, sale: &str) -> Vec<Article> {
    let table = String::from_utf8_lossy(&output.stdout);
    let rows = table
        .lines()
        .filter(|it| it.starts_with(&format!("│ {sale} ")));
    let article = |row: &str| {
        let cells: Vec<_> = row.split(['│', '┆']).map(str::trim).collect();
        let number = |index: usize| cells[index].parse().unwrap();
        Article {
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
    found.unwrap_or_else(|| panic!("no {name} in {}", everything(output)))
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

/// Only the unprotected sale may oversell, all articles have the same stock, and their figures add up.
pub(crate) fn assert_only_the_first_oversold(output: &Output) {
    let all = everything(output);
    assert_eq!(output.status.code(), Some(0), "{all}");
    assert_says(
        output,
        &["Protected, nothing was oversold", "The database agrees."],
    );
    let first = articles(output, "Unprotected").remove(0);
    let others = articles(output, "Protected");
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

    /// Keeps reading the output in the background, so that a full pipe cannot block the demo.
    #[cfg(feature = "server-tests")]
    pub(crate) fn unattended(mut self) -> tokio::process::Child {
        tokio::spawn(async move { while let Ok(Some(_)) = self.lines.next_line().await {} });
        self.child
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
