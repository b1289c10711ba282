//! Scenarios by name: their processes, faults and invariants.

mod catalogue;
mod interop;
mod load;
mod locks;
pub(crate) mod stock;
mod topology;
mod world;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use crate::invariants::Invariant;
use crate::record::Record;
use crate::report::Report;

pub use self::catalogue::scenarios;
use self::interop::InteropStage;
use self::load::LoadStage;
use self::locks::LockStage;
use self::stock::StockStage;
use self::topology::Topology;

/// A scenario.
pub struct Scenario {
    /// The name on the command line.
    pub name: &'static str,
    /// A short description.
    pub about: &'static str,
    /// The usual length.
    pub(crate) length: Duration,
    pub(crate) holds: &'static [Invariant],
    pub(crate) stage: Stage,
    /// `Err` with the reason if it cannot run.
    pub(crate) needs: fn() -> Result<(), String>,
}

impl std::fmt::Debug for Scenario {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name)
    }
}

/// The processes of the scenario.
pub(crate) enum Stage {
    Locks(LockStage),
    Topology(Topology),
    Stock(StockStage),
    Interop(InteropStage),
    Load(LoadStage),
}

impl Scenario {
    /// Whether the scenario can run on this machine.
    ///
    /// # Errors
    ///
    /// The missing requirement.
    pub fn available(&self) -> Result<(), String> {
        (self.needs)()
    }

    /// The length of a round if this much time is left: a minute, but never less than the scenario
    /// needs. A minute is long enough for a dozen faults, and short enough to keep the record in
    /// memory. `load` takes all of the time, because a leak needs time to show, and its record is
    /// small. The length is in whole seconds, so that the replay command can repeat it.
    #[must_use]
    pub fn round(&self, left: Duration) -> Duration {
        let left = Duration::from_secs((left + Duration::from_millis(500)).as_secs());
        let most = match self.stage {
            Stage::Load(_) => left,
            _ => Duration::from_mins(1),
        };
        left.clamp(self.length, self.length.max(most))
    }
}

/// The settings of a run.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The seed of the faults and of the clients' decisions.
    pub seed: u64,
    /// The length. The default is that of the scenario.
    pub length: Option<Duration>,
    /// The bugs to plant in clients and instances: names of failpoints, separated by commas.
    pub bug: Option<String>,
    /// The program `chaos`, which is also started as a child process.
    pub program: PathBuf,
    /// The folder for reports.
    pub reports: PathBuf,
}

impl Settings {
    /// Settings without a bug, with the usual length of the scenario.
    #[must_use]
    pub fn new(seed: u64, program: PathBuf, reports: PathBuf) -> Self {
        Self {
            seed,
            length: None,
            bug: None,
            program,
            reports,
        }
    }

    /// The program `stock`, built with the bugs that can be planted.
    pub(crate) fn service(&self) -> PathBuf {
        self.program.with_file_name("stock-under-fire")
    }

    /// The command that repeats this run.
    #[must_use]
    pub fn replay(&self, scenario: &Scenario) -> String {
        let minutes = self
            .length
            .map(|length| format!(" --minutes {:.4}", length.as_secs_f64() / 60.0));
        let bug = self.bug.as_deref().map(|bug| format!(" --bug {bug}"));
        let (minutes, bug) = (minutes.unwrap_or_default(), bug.unwrap_or_default());
        format!(
            "cargo xtask chaos --scenario {} --seed {}{minutes}{bug}",
            scenario.name, self.seed
        )
    }
}

/// The scenario with that name.
#[must_use]
pub fn find(name: &str) -> Option<&'static Scenario> {
    scenarios().iter().find(|scenario| scenario.name == name)
}

/// Runs a scenario, checks its invariants, and writes a report. If the run cannot be finished, for
/// example because a server does not start, the report gives the reason.
///
/// # Errors
///
/// If the report cannot be written.
pub async fn run(scenario: &Scenario, settings: &Settings) -> anyhow::Result<Report> {
    let record = Arc::new(Record::new());
    let length = settings.length.unwrap_or(scenario.length);
    let ran = match &scenario.stage {
        Stage::Locks(stage) => locks::run(stage, settings, length, &record).await,
        Stage::Topology(stage) => topology::run(*stage, settings, length, &record).await,
        Stage::Stock(stage) => stock::run(stage, settings, length, &record).await,
        Stage::Interop(stage) => interop::run(stage, settings, length, &record).await,
        Stage::Load(stage) => load::run(stage, settings, length, &record).await,
    };
    let (report, history) = match ran {
        Ok(history) => (Report::new(scenario, settings, &history), history),
        Err(error) => {
            let history = record.finish();
            (
                Report::unfinished(scenario, settings, &history, &error),
                history,
            )
        }
    };
    report.write(&settings.reports, &history)?;
    Ok(report)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chaos_rounds_last_at_most_a_minute_except_in_the_load_scenario() {
        let round = |name: &str, left| {
            find(name)
                .unwrap()
                .round(Duration::from_secs(left))
                .as_secs()
        };
        assert_eq!(
            (
                round("lock-hung", 600),
                round("lock-hung", 30),
                round("lock-hung", 1)
            ),
            (60, 30, 8)
        );
        assert_eq!((round("load", 600), round("load", 1)), (600, 16));
    }
}
