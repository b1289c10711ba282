//! A database of either kind, and its own command-line tool.

use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::rc::Rc;

use anyhow::{Context as _, ensure};
use clap::ValueEnum;

use crate::meter::{self, Finished, MeteredServer};

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Engine {
    Sqlite,
    Mariadb,
}

impl fmt::Display for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Sqlite => "SQLite",
            Self::Mariadb => "MariaDB",
        })
    }
}

pub(crate) enum Database {
    File(PathBuf),
    Server(Rc<MeteredServer>, &'static str),
}

impl Database {
    pub(crate) fn url(&self) -> String {
        match self {
            Self::File(path) => format!("sqlite:{}", path.display()),
            Self::Server(server, name) => {
                let address = server.proxy.addr();
                format!("mysql://root@{address}/{name}?ssl-mode=DISABLED")
            }
        }
    }

    pub(crate) fn server(&self) -> Option<&MeteredServer> {
        match self {
            Self::File(_) => None,
            Self::Server(server, _) => Some(server),
        }
    }

    /// Runs a script with the database's own tool, which prints rows with tabs between their cells.
    /// Commits are as durable as those of `stock`.
    pub(crate) async fn run(&self, script: &str) -> anyhow::Result<Finished> {
        let mut tool = match self {
            Self::File(path) => sqlite_tool(path),
            Self::Server(server, name) => server.tool(name),
        };
        let finished = meter::run(&mut tool, script).await;
        let finished = finished.context("cannot run the database's tool; is it installed?")?;
        let last_lines = Vec::from_iter(finished.output.lines().rev().take(5));
        ensure!(finished.status.success(), "SQL has failed: {last_lines:?}");
        Ok(finished)
    }
}

fn sqlite_tool(path: &Path) -> Command {
    let mut tool = Command::new("sqlite3");
    tool.args(["-bail", "-tabs", "-init", "/dev/null", "-nullvalue", "\\N"]);
    tool.args(["-cmd", "PRAGMA synchronous = FULL"]).arg(path);
    tool
}
