//! `chaos run`, `chaos list`, and the children that a run starts.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::Context;
use chaos::{BUGS, Scenario, Settings, client};
use clap::builder::PossibleValuesParser;
use clap::{Parser, Subcommand};

#[derive(Parser)]
#[command(
    name = "chaos",
    about = "Faults on real processes, and the invariants that must hold under them"
)]
struct Arguments {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand)]
enum Verb {
    /// Run a scenario, or `all` of them in turn.
    Run(Run),
    /// List the scenarios.
    List,
    #[command(name = client::ROLE, hide = true)]
    Client,
    #[command(name = client::RSLOCK_ROLE, hide = true)]
    ClientRslock,
}

#[derive(clap::Args)]
struct Run {
    /// The name of a scenario, or `all`.
    #[arg(long)]
    scenario: String,
    /// The seed of the faults. Each further round adds one to it.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// How long to run rounds, in minutes. A round takes a minute or less, but is never shorter
    /// than its scenario. Default: one round.
    #[arg(long)]
    minutes: Option<f64>,
    /// Bugs to plant in clients and instances: names of failpoints, separated by commas.
    #[arg(long, value_delimiter = ',', value_parser = PossibleValuesParser::new(BUGS))]
    bug: Vec<String>,
    /// The folder for reports.
    #[arg(long, default_value = "target/chaos")]
    reports: PathBuf,
}

#[tokio::main]
async fn main() -> ExitCode {
    carry_out().await.unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        ExitCode::FAILURE
    })
}

async fn carry_out() -> anyhow::Result<ExitCode> {
    match Arguments::parse().verb {
        Verb::Run(run) => return rounds(&run).await,
        Verb::List => {
            chaos::scenarios()
                .iter()
                .for_each(|scenario| println!("{:<18} {}", scenario.name, scenario.about));
        }
        Verb::Client => client::serve().await?,
        Verb::ClientRslock => client::serve_rslock().await?,
    }
    Ok(ExitCode::SUCCESS)
}

/// The pause after a round that could not be run to its end. Without it, a missing program would be
/// tried without a pause.
const BREATH: Duration = Duration::from_secs(1);

/// Runs rounds until the time is over. Prints a line for each round, and the whole summary of a
/// failed one. It is also a failure if no round ran.
async fn rounds(run: &Run) -> anyhow::Result<ExitCode> {
    let mut chosen = chosen(&run.scenario)?;
    chosen.retain(|scenario| match scenario.available() {
        Ok(()) => true,
        Err(reason) => {
            println!("NOT RUN {}: {reason}", scenario.name);
            false
        }
    });
    let began = Instant::now();
    let until = run.minutes.map(|minutes| end(began, minutes)).transpose()?;
    let (mut failed, mut number) = (0, 0);
    for (round, scenario) in (0..).zip(chosen.iter().cycle()) {
        if until.map_or(number >= chosen.len(), |until| Instant::now() >= until) {
            break;
        }
        number += 1;
        let mut settings = Settings::new(
            run.seed + round,
            std::env::current_exe()?,
            run.reports.clone(),
        );
        settings.bug = (!run.bug.is_empty()).then(|| run.bug.join(","));
        settings.length =
            until.map(|until| scenario.round(until.saturating_duration_since(Instant::now())));
        failed += u32::from(!passes(scenario, &settings).await?);
    }
    println!(
        "{number} rounds in {:.0} s, {failed} failed",
        began.elapsed().as_secs_f64()
    );
    if number == 0 {
        println!("FAILED: nothing was run, so nothing was shown");
    }
    Ok(if number > 0 && failed == 0 {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

fn end(began: Instant, minutes: f64) -> anyhow::Result<Instant> {
    let length = Duration::try_from_secs_f64(minutes * 60.0).ok();
    length
        .and_then(|length| began.checked_add(length))
        .with_context(|| format!("{minutes} minutes cannot be waited for"))
}

/// Runs a round. If it cannot be run to its end, it has failed, and the next rounds still run.
async fn passes(scenario: &Scenario, settings: &Settings) -> anyhow::Result<bool> {
    // Without the box, the futures are nested more deeply than the compiler allows.
    let report = Box::pin(chaos::run(scenario, settings)).await?;
    println!("{report}");
    if !report.is_finished() {
        tokio::time::sleep(BREATH).await;
    }
    Ok(report.passed())
}

fn chosen(name: &str) -> anyhow::Result<Vec<&'static Scenario>> {
    if name == "all" {
        return Ok(chaos::scenarios().iter().collect());
    }
    let known = || {
        chaos::scenarios()
            .iter()
            .map(|scenario| scenario.name)
            .collect::<Vec<_>>()
            .join(", ")
    };
    let found = chaos::find(name);
    Ok(vec![found.ok_or_else(|| {
        anyhow::anyhow!("no scenario `{name}`; there are: all, {}", known())
    })?])
}
