//! `cargo xtask test`: runs all tests that can run on this machine, and lists the others.

use std::io::{BufRead, BufReader, IsTerminal};
use std::num::NonZero;
use std::path::Path;
use std::process::{Command, ExitCode, ExitStatus, Stdio};

use anyhow::{Context, bail};
use clap::ValueEnum;

use crate::command::{announce, cargo, install_while_building, root, run};
use crate::{containers, python, setup};

/// The options of `cargo xtask test`.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Run only tests that end within seconds, of the crates with uncommitted changes, or of all crates if there are
    /// none. Installs nothing.
    #[arg(long, conflicts_with = "require")]
    quick: bool,
    /// Fail if these tests cannot run, instead of skipping them.
    #[arg(long, value_enum)]
    require: Vec<Requirement>,
    /// Arguments for `cargo nextest run`, such as a part of a test's name. With them, doc tests are left out.
    #[arg(last = true, value_name = "ARGUMENTS")]
    runner: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Requirement {
    /// Tests that run servers in containers.
    Containers,
}

/// The variable for the number of parallel tests.
const THREADS: &str = "NEXTEST_TEST_THREADS";

/// The crates that `--quick` knows, each with the programs that its tests are in.
const QUICK: [(&str, &[&str]); 2] = [("redlock", &["redlock-tests"]), ("stock", &["stock-tests"])];

/// Runs the chosen tests.
///
/// # Errors
///
/// If something cannot be installed, or doc tests fail. Other failed tests only change the exit code.
pub(crate) fn run_tests(options: &Options) -> anyhow::Result<ExitCode> {
    if options.quick {
        run_quick(&options.runner)
    } else {
        run_all(options)
    }
}

/// Builds only the needed programs. The features are those of the whole workspace, so that nothing is built twice.
fn run_quick(extra: &[String]) -> anyhow::Result<ExitCode> {
    let output = Command::new("git")
        .args(["status", "--porcelain"])
        .current_dir(root())
        .output()
        .context("git")?;
    let status = String::from_utf8_lossy(&output.stdout).into_owned();
    let is_changed = |name: &str| {
        status.lines().any(|line| {
            line.get(3..)
                .is_some_and(|path| path.starts_with(&format!("{name}/")))
        })
    };
    let some = QUICK.iter().any(|(name, _)| is_changed(name));
    let programs = QUICK
        .iter()
        .filter(|(name, _)| !some || is_changed(name))
        .flat_map(|(_, programs)| *programs);
    let mut command = cargo(&[
        "nextest",
        "run",
        "--workspace",
        "--all-features",
        "--profile",
        "quick",
        "--lib",
    ]);
    command
        .args(programs.flat_map(|program| ["--test", program]))
        .args(extra);
    wait_together(&mut command);
    Ok(code(command.status()?))
}

/// Installs missing programs, and runs all tests. The test runner comes last, so that its summary ends the output.
///
/// # Errors
///
/// If something cannot be installed, or doc tests fail. Other failed tests only change the exit code.
fn run_all(options: &Options) -> anyhow::Result<ExitCode> {
    announce("containers");
    let containers = containers::check();
    match &containers {
        Ok(()) => eprintln!("  the container engine runs and has the images"),
        Err(reason) if options.require.contains(&Requirement::Containers) => {
            bail!("the container suites are required and cannot run: {reason}")
        }
        Err(reason) => eprintln!("  the container suites will not run: {reason}"),
    }
    let packages = setup::packages_to_install(containers.is_ok())?;
    setup::nextest()?;
    let install = || setup::install(&packages).and_then(|()| python::environment());
    let python = if options.runner.is_empty() {
        let python = install_while_building(install, build_tests)?;
        announce("doc tests");
        run(&mut cargo(&[
            "test",
            "--workspace",
            "--doc",
            "--all-features",
        ]))?;
        python
    } else {
        install()?
    };
    announce("tests");
    let status = match containers {
        Ok(()) => runner(&python, "default", &options.runner).status()?,
        Err(reason) => without_containers(&python, options, &reason)?,
    };
    Ok(code(status))
}

/// Builds all tests before the doc tests run. `cargo test --doc` builds only the libraries, which leaves processors idle.
fn build_tests() -> anyhow::Result<()> {
    announce("build");
    run(&mut cargo(&[
        "test",
        "--workspace",
        "--all-features",
        "--no-run",
    ]))
}

/// A runner that was ended by a signal has no exit code. This is a failure too.
fn code(status: ExitStatus) -> ExitCode {
    ExitCode::from(
        status
            .code()
            .and_then(|code| u8::try_from(code).ok())
            .unwrap_or(1),
    )
}

fn runner(python: &Path, profile: &str, extra: &[String]) -> Command {
    let mut command = cargo(&[
        "nextest",
        "run",
        "--workspace",
        "--all-features",
        "--profile",
        profile,
    ]);
    command.args(extra).env("TESTKIT_PYTHON", python);
    wait_together(&mut command);
    command
}

/// Runs three times as many tests in parallel as there are processors. Tests spend three quarters of their time waiting
/// for servers, leases and faults.
fn wait_together(command: &mut Command) {
    if std::env::var_os(THREADS).is_none() {
        let processors = std::thread::available_parallelism().map_or(1, NonZero::get);
        command.env(THREADS, (3 * processors).to_string());
    }
}

/// Runs the other tests, and prints the skipped ones right above the runner's summary.
fn without_containers(
    python: &Path,
    options: &Options,
    reason: &str,
) -> anyhow::Result<ExitStatus> {
    let left_out = container_tests()?;
    let mut command = runner(python, "without-containers", &[]);
    if std::io::stderr().is_terminal() {
        command.arg("--color=always");
    }
    let mut child = command
        .args(&options.runner)
        .stderr(Stdio::piped())
        .spawn()?;
    let lines = BufReader::new(child.stderr.take().context("the runner's output")?).lines();
    for line in lines {
        let line = line?;
        if line.contains("Summary [") {
            for test in &left_out {
                eprintln!("     NOT RUN {test}: {reason}");
            }
        }
        eprintln!("{line}");
    }
    Ok(child.wait()?)
}

/// The names of the tests that need containers.
fn container_tests() -> anyhow::Result<Vec<String>> {
    let mut command = cargo(&[
        "nextest",
        "list",
        "--workspace",
        "--all-features",
        "--message-format",
        "oneline",
    ]);
    let output = command
        .args(["-E", "test(/(^|::)containers::/) | test(container_)"])
        .stderr(Stdio::inherit())
        .output()?;
    if !output.status.success() {
        bail!("the tests cannot be listed");
    }
    Ok(String::from_utf8_lossy(&output.stdout)
        .lines()
        .map(str::to_owned)
        .collect())
}
