//! Measures the commands for large data, each once and on a new MariaDB server.

mod check;
mod copy;
mod import;

use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use testkit::Process;
use testkit::measure::{Sheet, Turn, Usage};

use crate::STOCK;
use crate::arguments::Arguments;
use crate::command_kind::{ALL, Kind};
use crate::contender::Contender;
use crate::database::{Database, Engine};
use crate::measures::{MEMORY, TIME};

/// How often the memory of a command is read.
const SAMPLE: Duration = Duration::from_millis(20);

/// A command that has succeeded.
struct Finished {
    time: Duration,
    /// The most resident memory, in bytes. `None` if the system reports no usage.
    peak_memory: Option<u64>,
    output: String,
}

/// Measures the chosen commands.
pub(crate) async fn run(arguments: &Arguments, sheet: &mut Sheet) -> anyhow::Result<()> {
    for kind in ALL.into_iter().filter(|it| arguments.includes(it.name())) {
        let started = Instant::now();
        let database = Database::start(Engine::Mariadb).await?;
        database.check_durable().await?;
        let rows = arguments.rows.into();
        let figures = match kind {
            Kind::Import => import::measure(&database, rows).await,
            Kind::Copy => copy::measure(&database, rows).await,
            Kind::Check => check::measure(&database, rows).await,
        };
        sheet.add(
            kind.name(),
            Contender::Redlock.name(),
            figures.context(kind.name())?,
        );
        eprintln!("measured {} in {:.0?}", kind.name(), started.elapsed());
    }
    Ok(())
}

impl Finished {
    fn figures(&self) -> Turn {
        let memory = self.peak_memory.map_or(f64::NAN, |bytes| bytes as f64);
        vec![(TIME, self.time.as_secs_f64()), (MEMORY, memory)]
    }
}

/// Runs `stock` on the database. Fails unless the command succeeds.
async fn stock(database: &Database, arguments: &[&str]) -> anyhow::Result<Finished> {
    // Writes the output to a file, because the findings of a check could fill a pipe.
    let output = tempfile::NamedTempFile::new()?;
    let mut command = Command::new(STOCK);
    command
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(output.reopen()?);
    command
        .env_clear()
        .env("DATABASE_URL", database.url())
        .env("RUST_LOG", "error");
    let started = Instant::now();
    let process = Process::spawn(&mut command)?;
    let mut peak_memory = None;
    while !process.has_ended() {
        peak_memory = peak_memory.max(Usage::of(process.id()).map(|usage| usage.peak_memory));
        tokio::time::sleep(SAMPLE).await;
    }
    let time = started.elapsed();
    let output = std::fs::read_to_string(output)?;
    let status = process.ended(Duration::ZERO).await?;
    ensure!(
        status.success(),
        "the command has ended with {status}: {output}"
    );
    Ok(Finished {
        time,
        peak_memory,
        output,
    })
}
