//! `cargo xtask prerelease`: the checks that take too long for each change, or that can fail
//! without one.

use std::process::{Command, ExitCode};
use std::time::{Duration, Instant};

use clap::ValueEnum;

use crate::command::{announce, cargo, root, run, succeeds};
use crate::conda::{MYSQLBINLOG, Source};
use crate::shared_servers::{Kind, SharedServers};
use crate::{containers, features, needs, oldest_dependencies, python, release, setup, suites};

/// Where `cargo deny` gets the advisories.
const ADVISORIES: &str = "https://github.com/RustSec/advisory-db";

/// The options of `cargo xtask prerelease`.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// The checks to run. A check that is named fails if it cannot run on this machine [default:
    /// all].
    checks: Vec<Check>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Check {
    /// Clippy on each crate alone, and on each feature alone, and the documentation as users get
    /// it.
    Features,
    /// The tests of `redlock` with the oldest dependencies that it allows.
    OldestDependencies,
    /// No dependency has a security advisory.
    Advisories,
    /// The last release works beside the present version.
    Beside,
    /// The tests of the store on MySQL 8.0.
    OldestMysql,
    /// The tests of the store on MariaDB 10.6.
    OldestMariadb,
    /// The tests of the store on the newest MySQL.
    NewestMysql,
    /// The tests of the store on the newest MariaDB.
    NewestMariadb,
    /// The slow suite: the tests that do not run for each change.
    SlowTests,
}

enum Outcome {
    Passed,
    Failed(anyhow::Error),
    /// This machine lacks something.
    NotRun(String),
}

/// Runs the checks, also after one has failed, and lists their outcomes.
pub(crate) fn run_checks(options: &Options) -> ExitCode {
    let are_named = !options.checks.is_empty();
    let checks = if are_named {
        &options.checks
    } else {
        Check::value_variants()
    };
    let mut lines = Vec::new();
    let mut code = ExitCode::SUCCESS;
    for check in checks {
        let name = check.name();
        announce(&name);
        let started = Instant::now();
        let outcome = check.outcome();
        let seconds = started.elapsed().as_secs();
        lines.push(match &outcome {
            Outcome::Passed => format!("  passed {name} in {seconds} s"),
            Outcome::Failed(error) => format!("  FAILED {name}: {error:#}"),
            Outcome::NotRun(reason) => format!(" NOT RUN {name}: {reason}"),
        });
        match outcome {
            Outcome::Failed(_) => code = ExitCode::FAILURE,
            Outcome::NotRun(_) if are_named => code = ExitCode::FAILURE,
            Outcome::NotRun(_) | Outcome::Passed => {}
        }
    }
    announce("summary");
    eprintln!("{}", lines.join("\n"));
    code
}

impl Check {
    fn name(self) -> String {
        let value = self.to_possible_value().expect("no check is skipped");
        value.get_name().to_owned()
    }

    fn outcome(self) -> Outcome {
        match self {
            Self::Features => features::check().into(),
            Self::OldestDependencies => oldest_dependencies::check().into(),
            Self::Advisories => check_advisories(),
            Self::Beside => release::run_beside().into(),
            Self::OldestMysql => test_store_on("mysql:8.0"),
            Self::OldestMariadb => test_store_on("mariadb:10.6"),
            Self::NewestMysql => test_store_on("mysql:latest"),
            Self::NewestMariadb => test_store_on("mariadb:latest"),
            Self::SlowTests => run_slow_tests(),
        }
    }
}

impl From<anyhow::Result<()>> for Outcome {
    fn from(result: anyhow::Result<()>) -> Self {
        result.map_or_else(Self::Failed, |()| Self::Passed)
    }
}

fn check_advisories() -> Outcome {
    let mut git = Command::new("git");
    git.args(["ls-remote", ADVISORIES, "HEAD"]);
    if !succeeds(git.env("GIT_TERMINAL_PROMPT", "0"), Duration::from_secs(30)) {
        return Outcome::NotRun(format!("{ADVISORIES} cannot be reached"));
    }
    run_cargo_deny().into()
}

fn run_cargo_deny() -> anyhow::Result<()> {
    setup::install(&setup::packages_to_install(&[&needs::PYTHON])?)?;
    let mut deny = Command::new(python::environment()?.with_file_name("cargo-deny"));
    run(deny.args(["check", "advisories"]).current_dir(root()))
}

fn test_store_on(image: &'static str) -> Outcome {
    if !containers::has_or_pulls(image) {
        return Outcome::NotRun(format!(
            "no container engine has or can pull the image {image}"
        ));
    }
    let server = Kind::sql_from(image);
    if server.is_named() {
        return Outcome::NotRun(format!(
            "{} names another server than {image}",
            server.variable
        ));
    }
    let mut tests = xtask(&["test", "--", "--filterset", suites::STORE]);
    let servers = SharedServers::start(&[server], suites::FULL_BUILD, &mut tests);
    servers.and_then(|_running| run(&mut tests)).into()
}

fn run_slow_tests() -> Outcome {
    if let Err(error) = run(xtask(&["test", "--"]).args(suites::slow())) {
        return Outcome::Failed(error);
    }
    match (containers::check(), MYSQLBINLOG.provide()) {
        (Err(reason), _) | (_, (_, Source::Missing(reason))) => {
            Outcome::NotRun(format!("only a part of the tests has run: {reason}"))
        }
        _ => Outcome::Passed,
    }
}

fn xtask(arguments: &[&str]) -> Command {
    let mut command = cargo(&["xtask"]);
    command.args(arguments);
    command
}
