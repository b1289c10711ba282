//! `cargo xtask chaos`: runs scenarios with faults on real processes.

use std::process::ExitCode;

use anyhow::Context;

use crate::command::{cargo, run as run_to_its_end, target};
use crate::{needs, python, setup};

/// The options of `cargo xtask chaos`.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// List the scenarios, without running any.
    #[arg(long)]
    list: bool,
    /// The name of a scenario, or `all`.
    #[arg(long, value_name = "NAME", required_unless_present = "list")]
    scenario: Option<String>,
    /// The seed of the faults. Each further round adds one to it.
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// How long to run rounds, in minutes. Default: one round.
    #[arg(long, value_name = "M")]
    minutes: Option<f64>,
    /// Bugs to plant in clients and instances: names of failpoints, separated by commas.
    #[arg(long, value_name = "NAMES")]
    bug: Option<String>,
}

/// Installs missing programs, and runs the program `chaos`.
///
/// # Errors
///
/// If something cannot be installed or built. A broken invariant only changes the exit code.
pub(crate) fn run(options: &Options) -> anyhow::Result<ExitCode> {
    let mut command = cargo(&["run", "--quiet", "-p", "chaos", "--"]);
    command.args(options.arguments());
    if !options.list {
        setup::install(&setup::packages_to_install(&needs::CHAOS)?)?;
        command
            .env("TESTKIT_PYTHON", python::environment()?)
            .arg("--reports")
            .arg(target().join("chaos"));
        // `chaos` also starts the program `stock`, with the bugs that can be planted.
        run_to_its_end(&mut cargo(&["build", "--quiet", "-p", "chaos", "--bins"]))?;
    }
    let status = command.status().context("cargo cannot be started")?;
    // A program that was ended by a signal has no exit code. This is a failure too.
    let code = status
        .code()
        .and_then(|code| u8::try_from(code).ok())
        .unwrap_or(1);
    Ok(ExitCode::from(code))
}

impl Options {
    /// The arguments of the program `chaos`.
    fn arguments(&self) -> Vec<String> {
        let Some(scenario) = self.scenario.as_ref().filter(|_| !self.list) else {
            return vec!["list".to_owned()];
        };
        let mut arguments: Vec<_> = ["run", "--scenario", scenario, "--seed"]
            .map(str::to_owned)
            .into();
        arguments.push(self.seed.to_string());
        arguments.extend(self.minutes.map(|minutes| format!("--minutes={minutes}")));
        arguments.extend(self.bug.as_ref().map(|bug| format!("--bug={bug}")));
        arguments
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        options: Options,
    }

    fn arguments(line: &str) -> Result<Vec<String>, clap::error::ErrorKind> {
        let parsed = Line::try_parse_from(line.split(' '));
        parsed
            .map(|line| line.options.arguments())
            .map_err(|error| error.kind())
    }

    #[test]
    fn xtask_chaos_passes_its_options_on_to_the_chaos_program() {
        let said = arguments(
            "chaos --scenario lock-slow --seed 7 --minutes 0.5 --bug validity-from-reply",
        )
        .unwrap();
        let told = [
            "run",
            "--scenario",
            "lock-slow",
            "--seed",
            "7",
            "--minutes=0.5",
            "--bug=validity-from-reply",
        ];
        assert_eq!(said, told);
        assert_eq!(
            arguments("chaos --scenario load").unwrap(),
            ["run", "--scenario", "load", "--seed", "1"]
        );
        assert_eq!(arguments("chaos --list").unwrap(), ["list"]);
        assert_eq!(arguments("chaos --list --scenario load").unwrap(), ["list"]);
    }

    #[test]
    fn xtask_chaos_rejects_a_missing_scenario_or_an_invalid_seed() {
        assert_eq!(
            arguments("chaos"),
            Err(clap::error::ErrorKind::MissingRequiredArgument)
        );
        assert_eq!(
            arguments("chaos --scenario load --seed many"),
            Err(clap::error::ErrorKind::ValueValidation)
        );
    }
}
