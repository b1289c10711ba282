//! The SQL servers that the tests of one run share. Each test is a process of its own, so the
//! servers come from outside. A test finds their URLs in variables, and creates its own database.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

use anyhow::{Context, ensure};

use crate::command::{announce, cargo, run, target};
use crate::selection::Test;

/// The program of `testkit` that runs a server until its standard input ends. So no server
/// outlives this process, even if that is killed.
const PROGRAM: &str = "testkit-shared";

/// A server that tests can share.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Kind {
    /// The argument of [`PROGRAM`]: `sql`, or an image.
    name: &'static str,
    /// The variable for its URL.
    pub(crate) variable: &'static str,
}

/// The installed MariaDB or MySQL.
pub(crate) const SQL: Kind = Kind {
    name: "sql",
    variable: "TEST_DATABASE_URL",
};

/// MySQL 9 in a container.
const MYSQL9: Kind = Kind {
    name: "mysql:9",
    variable: "TEST_MYSQL_URL",
};

impl Kind {
    /// A container of this image in the place of [`SQL`].
    pub(crate) fn sql_from(image: &'static str) -> Self {
        Self { name: image, ..SQL }
    }

    /// Whether the user has named a server of this kind in its variable.
    pub(crate) fn is_named(self) -> bool {
        std::env::var(self.variable).is_ok_and(|url| !url.trim().is_empty())
    }
}

/// The servers of the whole suite, with or without its container tests.
pub(crate) fn of_all(containers: bool) -> Vec<Kind> {
    let mysql9 = containers.then_some(MYSQL9);
    [SQL].into_iter().chain(mysql9).collect()
}

/// The servers of these tests. Only the tests of `stock` share servers.
pub(crate) fn of(tests: &[Test]) -> Vec<Kind> {
    let sharing = tests
        .iter()
        .filter(|test| test.package() == "stock" && test.uses_servers());
    let (mysql9, sql): (Vec<_>, Vec<_>) = sharing.partition(|test| test.is_in("containers"));
    // A single test starts its own server just as fast.
    [(SQL, sql), (MYSQL9, mysql9)]
        .into_iter()
        .filter_map(|(kind, tests)| (tests.len() > 1).then_some(kind))
        .collect()
}

/// Running servers. They are stopped when this value is dropped.
#[derive(Debug, Default)]
pub(crate) struct SharedServers {
    programs: Vec<(Kind, Child)>,
}

impl SharedServers {
    /// Starts these servers side by side, and gives their URLs to the test runner. Leaves out a
    /// server whose variable is already set. `build` has the packages and features of the tests.
    ///
    /// # Errors
    ///
    /// If a server does not start. Its program has then printed the reason.
    pub(crate) fn start(
        kinds: &[Kind],
        build: &[&str],
        runner: &mut Command,
    ) -> anyhow::Result<Self> {
        let kinds: Vec<_> = kinds.iter().filter(|kind| !kind.is_named()).collect();
        let mut servers = Self::default();
        if kinds.is_empty() {
            return Ok(servers);
        }
        announce("shared SQL servers");
        build_program(build)?;
        for &kind in kinds {
            let program = Command::new(target().join("debug").join(PROGRAM))
                .arg(kind.name)
                .stdin(Stdio::piped())
                .stdout(Stdio::piped())
                .spawn()
                .with_context(|| format!("cannot start {PROGRAM}"))?;
            servers.programs.push((kind, program));
        }
        for (kind, program) in &mut servers.programs {
            let output = program.stdout.take().context("the server's output")?;
            let mut url = String::new();
            BufReader::new(output).read_line(&mut url)?;
            ensure!(!url.is_empty(), "`{PROGRAM} {}` has failed", kind.name);
            runner.env(kind.variable, url.trim());
        }
        Ok(servers)
    }
}

impl Drop for SharedServers {
    fn drop(&mut self) {
        for (_, program) in &mut self.programs {
            // `wait` closes the program's standard input first.
            let _ = program.wait();
        }
    }
}

/// Also names a test program. Otherwise dependencies would be built again, without the features
/// that tests need.
fn build_program(build: &[&str]) -> anyhow::Result<()> {
    run(cargo(&["build", "--bin", PROGRAM, "--test", "stock-tests"]).args(build))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shared_sql_server_is_started_only_if_several_stock_tests_use_it() {
        for (binary, names, expected) in [
            ("stock::stock-tests", "standalone::a standalone::b", ""),
            ("stock::stock-tests", "servers::a containers::b", ""),
            ("stock::stock-tests", "servers::a timed::b", "sql"),
            (
                "stock::stock-tests",
                "containers::a timed::containers::b",
                "mysql:9",
            ),
            ("redlock::redlock-tests", "servers::a servers::b", ""),
        ] {
            let test = |name| Test::parse(&format!("{binary} {name}"));
            let tests: Vec<_> = names.split(' ').filter_map(test).collect();
            let kinds: Vec<_> = of(&tests).iter().map(|kind| kind.name).collect();
            assert_eq!(kinds.join(" "), expected, "{names}");
        }
    }
}
