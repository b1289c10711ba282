//! `cargo xtask simulate`: repeats seeds of the simulation.

use std::process::ExitCode;

use anyhow::Context;

use crate::command::cargo;

/// The options of `cargo xtask simulate`.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// A seed, which is shown with all its events, or a range of seeds (`0..2000`), which is shown
    /// with its violations. From 1000000 on, managers have different settings and nodes have wrong
    /// clocks. From 2000000 on, counters expire and managers have wrong clocks. From 3000000 on,
    /// rivals race for a free lock. From 4000000 on, they compete next to sick nodes. From 5000000
    /// on, running nodes lose keys. From 6000000 on, managers take turns with one name. From
    /// 7000000 on, workers distribute names.
    #[arg(long, value_name = "N")]
    seed: String,
    /// The bug to plant: `quorum-over-granted`, `validity-from-reply`, `heal-before-quorum`,
    /// `late-grants-kept`, `hand-over-repeats-token`, `clock-difference-ignored`,
    /// `max-ttl-of-others-ignored`, `readers-hand-over`, `readers-leave-for-all`,
    /// `writers-leave-no-mark` or `restart-guard-off`. From seed 2000000 on also
    /// `timer-leaves-floor`, `counter-hides-floor`, `counter-ends-before-timer`,
    /// `short-counter-above-mark` and `clock-ahead-raises-mark`. From seed 3000000 on also
    /// `ties-in-step` and `ties-not-retried`, from 4000000 on `splits-wait-in-full`, from
    /// 5000000 on `marker-not-carried`, from 6000000 on `ranks-ignore-arrival`, and from 7000000
    /// on `tasks-outlive-their-lease` and `surplus-is-kept`.
    #[arg(long, value_name = "NAME")]
    bug: Option<String>,
}

/// Runs the seeds in another process.
///
/// # Errors
///
/// If cargo cannot be started. A broken invariant only changes the exit code.
pub(crate) fn replay(options: &Options) -> anyhow::Result<ExitCode> {
    let mut command = cargo(&[
        "test",
        "--quiet",
        "-p",
        "simulation",
        "--test",
        "simulation",
    ]);
    command.args(["--", "replay", "--exact", "--ignored", "--nocapture"]);
    command
        .env("SIMULATION_SEEDS", &options.seed)
        .env("SIMULATION_BUG", options.bug.as_deref().unwrap_or_default());
    let status = command.status().context("cargo cannot be started")?;
    Ok(if status.success() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}
