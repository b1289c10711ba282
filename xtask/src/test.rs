//! `cargo xtask test`: runs the short suite, the long one, or chosen tests. Lists those that cannot
//! run on this machine.

use std::io::{BufRead, BufReader, IsTerminal};
use std::num::NonZero;
use std::path::PathBuf;
use std::process::{Command, ExitCode, ExitStatus, Stdio};

use anyhow::{Context, bail, ensure};
use clap::ValueEnum;

use crate::command::{announce, cargo, install_while_building, root, run};
use crate::conda::{self, Program, Source};
use crate::selection::{self, Test};
use crate::shared_servers::{self, Kind, SharedServers};
use crate::suites::{self, FULL_BUILD, SHORT, SHORT_BUILD};
use crate::{containers, needs, python, setup};

/// The options of `cargo xtask test`.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Run only the tests that need no more than Redis and MariaDB: those of the crates with
    /// uncommitted changes, or of both crates if there are none. Installs no system package.
    #[arg(long, conflicts_with = "require")]
    quick: bool,
    /// Run the long suite: the model, the simulation, the chaos scenarios, the examples, and
    /// the tiers `system`, `containers` and `timed`. `cargo xtask prerelease` has the slowest
    /// tests.
    #[arg(long, conflicts_with_all = ["quick", "runner"])]
    long: bool,
    /// Run the short suite on the build that all other tests use. This saves a second build if you
    /// run those too.
    #[arg(long, conflicts_with_all = ["quick", "long", "runner"])]
    full_build: bool,
    /// Fail if these tests cannot run, instead of skipping them.
    #[arg(long, value_enum)]
    require: Vec<Requirement>,
    /// Arguments for `cargo nextest run`, such as a part of a test's name. They choose among all
    /// tests. Only what the chosen tests need is installed, and doc tests are left out.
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

/// The module of the tests that only root can run.
const ROOT_TESTS: &str = "other_users";

/// The crates that `--quick` knows, each with the programs that its tests are in.
const QUICK: [(&str, &[&str]); 2] = [("redlock", &["redlock-tests"]), ("stock", &["stock-tests"])];

/// Runs the chosen tests.
///
/// # Errors
///
/// If something cannot be installed, or doc tests fail. Other failed tests only change the exit
/// code.
pub(crate) fn run_tests(options: &Options) -> anyhow::Result<ExitCode> {
    setup::nextest()?;
    if options.quick {
        run_quick(&options.runner)
    } else if options.long {
        run_long(options)
    } else if options.runner.is_empty() {
        ensure!(
            options.require.is_empty(),
            "the short suite has no container tests. Add --long, or leave out --require"
        );
        run_short(options)
    } else {
        run_chosen(options)
    }
}

/// Builds only the needed programs. The features are those of the whole workspace, so that nothing
/// is built twice.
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
    let mut command = runner("quick", FULL_BUILD);
    let has_stock = !some || is_changed("stock");
    let shared = has_stock.then_some(shared_servers::SQL);
    let _servers = SharedServers::start(shared.as_slice(), FULL_BUILD, &mut command)?;
    command
        .arg("--lib")
        .args(programs.flat_map(|program| ["--test", program]))
        .args(extra);
    Ok(code(command.status()?))
}

/// Installs Redis and MariaDB if they are missing, and runs the short suite.
fn run_short(options: &Options) -> anyhow::Result<ExitCode> {
    let packages = setup::packages_to_install(&needs::SHORT)?;
    let has_sql_in_container = packages.is_empty() && !(needs::SQL.present)();
    let build = if options.full_build || has_sql_in_container {
        FULL_BUILD
    } else {
        SHORT_BUILD
    };
    let targets = [build, suites::SHORT_TARGETS].concat();
    install_while_building(|| setup::install(&packages), || build_tests(&targets))?;
    let mut command = runner("default", &targets);
    let _servers = SharedServers::start(&[shared_servers::SQL], build, &mut command)?;
    announce("tests; `cargo xtask test --long` runs more");
    Ok(code(command.args(["--filterset", SHORT]).status()?))
}

/// Installs missing programs, and runs the long suite. The test runner comes last, so that its
/// summary ends the output.
fn run_long(options: &Options) -> anyhow::Result<ExitCode> {
    let no_containers = why_no_containers(options)?;
    let packages = setup::packages_to_install(&needs::of_all(no_containers.is_none()))?;
    let install = || setup::install(&packages).and_then(|()| python::environment());
    let python = install_while_building(install, || build_tests(FULL_BUILD))?;
    announce("doc tests");
    run(cargo(&["test", "--doc"]).args(FULL_BUILD))?;
    let provided = Provided {
        shared: shared_servers::of_all(no_containers.is_none()),
        python: Some(python),
        programs: vec![conda::OLDEST_REDIS.provide()],
        no_containers,
        lacks_root: !setup::is_root(),
    };
    run_tests_with(&suites::long(), &provided)
}

/// Runs the tests that the arguments choose, and installs only what these need.
fn run_chosen(options: &Options) -> anyhow::Result<ExitCode> {
    announce("build");
    let mut tests = selection::list(&options.runner)?;
    let mut no_containers = None;
    if tests.iter().any(needs_containers) {
        no_containers = why_no_containers(options)?;
    }
    if no_containers.is_some() {
        tests.retain(|test| !needs_containers(test));
    }
    setup::install(&setup::packages_to_install(&needs::of(&tests))?)?;
    let needs_python = tests.iter().any(needs::PYTHON.needed_by);
    let python = needs_python.then(python::environment).transpose()?;
    let provided = Provided {
        shared: shared_servers::of(&tests),
        python,
        programs: conda::of(&tests).map(Program::provide).collect(),
        no_containers,
        lacks_root: tests.iter().any(needs_root) && !setup::is_root(),
    };
    run_tests_with(&options.runner, &provided)
}

/// What the tests get. `None` where no chosen test needs it.
struct Provided {
    shared: Vec<Kind>,
    python: Option<PathBuf>,
    programs: Vec<(Program, Source)>,
    /// Why container tests cannot run.
    no_containers: Option<String>,
    /// Whether a chosen test needs root, and this is another user.
    lacks_root: bool,
}

impl Provided {
    /// The reason why `test` cannot run, if there is one.
    fn lacks(&self, test: &Test) -> Option<&str> {
        for (program, source) in &self.programs {
            if let Source::Missing(reason) = source
                && test.is_in(program.tests)
            {
                return Some(reason);
            }
        }
        if self.lacks_root && needs_root(test) {
            return Some("it needs root");
        }
        self.no_containers
            .as_deref()
            .filter(|_| needs_containers(test))
    }
}

fn needs_root(test: &Test) -> bool {
    test.is_in(ROOT_TESTS)
}

fn needs_containers(test: &Test) -> bool {
    test.is_in("containers")
}

/// The reason why container tests cannot run, if there is one. It is an error if they are required.
fn why_no_containers(options: &Options) -> anyhow::Result<Option<String>> {
    announce("containers");
    let reason = containers::check().err();
    match &reason {
        None => eprintln!("  the container engine runs and has the images"),
        Some(reason) if options.require.contains(&Requirement::Containers) => {
            bail!("the container tests are required and cannot run: {reason}")
        }
        Some(reason) => eprintln!("  the container tests will not run: {reason}"),
    }
    Ok(reason)
}

/// Runs the tests that these arguments of the runner choose.
fn run_tests_with(choice: &[String], provided: &Provided) -> anyhow::Result<ExitCode> {
    let has_containers = provided.no_containers.is_none();
    let profile = if has_containers {
        "default"
    } else {
        "without-containers"
    };
    let mut command = runner(profile, FULL_BUILD);
    let _servers = SharedServers::start(&provided.shared, FULL_BUILD, &mut command)?;
    announce("tests");
    command.envs(
        provided
            .python
            .iter()
            .map(|python| ("TESTKIT_PYTHON", python)),
    );
    let mut arguments = choice.to_vec();
    for (program, source) in &provided.programs {
        match source {
            Source::File(file) => _ = command.env(program.variable, file),
            Source::Image => {}
            Source::Missing(_) => skip_module(program.tests, &mut arguments),
        }
    }
    if provided.lacks_root {
        skip_module(ROOT_TESTS, &mut arguments);
    }
    if has_containers && arguments == choice {
        return Ok(code(command.args(arguments).status()?));
    }
    let chosen = selection::list(choice)?;
    let not_run = |test| Some(format!("     NOT RUN {test}: {}", provided.lacks(test)?));
    let left_out: Vec<_> = chosen.iter().filter_map(not_run).collect();
    Ok(code(without(&left_out, command, &arguments)?))
}

/// Extends the runner's arguments, so that it skips the tests in `module`.
fn skip_module(module: &str, arguments: &mut Vec<String>) {
    if !arguments.iter().any(|argument| argument == "--") {
        arguments.push("--".to_owned());
    }
    arguments.extend(["--skip".to_owned(), format!("{module}::")]);
}

fn build_tests(build: &[&str]) -> anyhow::Result<()> {
    announce("build");
    run(cargo(&["test", "--no-run"]).args(build))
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

/// The test runner with one of its profiles, for the tests that the arguments in `build` select.
pub(crate) fn runner(profile: &str, build: &[&str]) -> Command {
    let mut command = cargo(&["nextest", "run", "--profile", profile]);
    command.args(build);
    wait_together(&mut command);
    command
}

/// Runs three times as many tests in parallel as there are processors. Tests spend three quarters
/// of their time waiting for servers, leases and faults.
fn wait_together(command: &mut Command) {
    if std::env::var_os(THREADS).is_none() {
        let processors = std::thread::available_parallelism().map_or(1, NonZero::get);
        command.env(THREADS, (3 * processors).to_string());
    }
}

/// Runs the other tests, and prints the lines of `left_out` right above the runner's summary.
fn without(
    left_out: &[String],
    mut command: Command,
    arguments: &[String],
) -> anyhow::Result<ExitStatus> {
    if std::io::stderr().is_terminal() {
        command.arg("--color=always");
    }
    let mut child = command.args(arguments).stderr(Stdio::piped()).spawn()?;
    let lines = BufReader::new(child.stderr.take().context("the runner's output")?).lines();
    for line in lines {
        let line = line?;
        if line.contains("Summary [") {
            for test in left_out {
                eprintln!("{test}");
            }
        }
        eprintln!("{line}");
    }
    Ok(child.wait()?)
}
