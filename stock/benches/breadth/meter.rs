//! Measures what a piece of work costs the processes that take part in it.

use std::fs;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::ensure;
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike as _;
use nix::time::clock_getcpuclockid;
use nix::unistd::Pid;
use tempfile::NamedTempFile;
use testkit::measure::Usage;
use testkit::{Delivery, Direction, Process, Proxy, SqlServer};
use tokio::time::sleep;

/// How often the memory of a command is read.
const MEMORY_SAMPLE_INTERVAL: Duration = Duration::from_millis(2);

/// A server is idle if it uses less than a hundredth of this time.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// What a row costs.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Cost {
    /// Of the client and the database server together.
    pub(crate) processor: Duration,
    pub(crate) elapsed: Duration,
    pub(crate) round_trips: u64,
    pub(crate) peak_memory: u64,
}

/// A database server, behind a proxy that counts its round trips.
pub(crate) struct MeteredServer {
    pub(crate) server: SqlServer,
    pub(crate) proxy: Proxy,
    process: u32,
    round_trips: Arc<AtomicU64>,
}

impl MeteredServer {
    pub(crate) async fn start() -> anyhow::Result<Self> {
        let builder = SqlServer::builder().arg("--innodb-buffer-pool-size=2G");
        let server = builder.arg("--innodb-log-file-size=2G").start().await?;
        let pid_file = server.query("", "SELECT @@pid_file").await?.concat();
        let pid_file = String::from_iter(pid_file.into_iter().flatten());
        let round_trips = Arc::new(AtomicU64::new(0));
        let proxy = Proxy::with_hook(server.addr(), count_commands(round_trips.clone())).await;
        Ok(Self {
            server,
            proxy,
            process: fs::read_to_string(pid_file)?.trim().parse()?,
            round_trips,
        })
    }

    /// Returns the command of the server's own client.
    pub(crate) fn tool(&self, database: &str) -> Command {
        let mut tool = Command::new("mariadb");
        tool.args(["--no-defaults", "--batch", "--quick", "--skip-column-names"]);
        tool.args([
            "--local-infile",
            "--skip-ssl",
            "--user=root",
            "--host=127.0.0.1",
        ]);
        tool.arg(format!("--port={}", self.server.port()));
        tool.arg(database);
        tool
    }

    /// Returns the processor time so far, after the work that a commit leaves behind.
    async fn processor_time_once_idle(&self) -> anyhow::Result<Duration> {
        let wait_for_purge = "SET GLOBAL innodb_max_purge_lag_wait = 0";
        // The tool has no timeout. After a large prune, the purge can take minutes.
        let waited = run(&mut self.tool("mysql"), wait_for_purge).await?;
        ensure!(waited.status.success(), "SQL has failed: {}", waited.output);
        loop {
            let before = processor_time_of(self.process)?;
            sleep(IDLE_CHECK_INTERVAL).await;
            let after = processor_time_of(self.process)?;
            if after - before < IDLE_CHECK_INTERVAL / 100 {
                return Ok(after);
            }
        }
    }
}

/// Measures `work`, which returns the cost of its own processes.
pub(crate) async fn measure(
    server: Option<&MeteredServer>,
    work: impl AsyncFnOnce() -> anyhow::Result<Cost>,
) -> anyhow::Result<Cost> {
    let Some(server) = server else {
        return work().await;
    };
    let before = server.processor_time_once_idle().await?;
    server.round_trips.store(0, Ordering::SeqCst);
    let mut cost = work().await?;
    cost.round_trips = server.round_trips.load(Ordering::SeqCst);
    cost.processor += server.processor_time_once_idle().await? - before;
    Ok(cost)
}

/// Measures what a running process spends during `work`.
pub(crate) async fn cost_to_process(
    process: u32,
    work: impl AsyncFnOnce() -> anyhow::Result<()>,
) -> anyhow::Result<Cost> {
    let (before, started) = (processor_time_of(process)?, Instant::now());
    work().await?;
    Ok(Cost {
        processor: processor_time_of(process)? - before,
        elapsed: started.elapsed(),
        round_trips: 0,
        peak_memory: peak_memory_of(process),
    })
}

/// A command that has ended.
pub(crate) struct Finished {
    pub(crate) cost: Cost,
    pub(crate) status: ExitStatus,
    /// Standard output and standard error.
    pub(crate) output: String,
}

/// NOTE: no other child may end meanwhile, because the system adds up the times of all.
pub(crate) async fn run(command: &mut Command, input: &str) -> anyhow::Result<Finished> {
    let (input_file, output) = (NamedTempFile::new()?, NamedTempFile::new()?);
    fs::write(&input_file, input)?;
    command.stdin(Stdio::from(input_file.reopen()?));
    command.stdout(output.as_file().try_clone()?);
    command.stderr(output.as_file().try_clone()?);
    let (before, started) = (processor_time_of_children()?, Instant::now());
    let process = Process::spawn(command)?;
    let mut cost = Cost::default();
    while !process.has_ended() {
        cost.peak_memory = cost.peak_memory.max(peak_memory_of(process.id()));
        sleep(MEMORY_SAMPLE_INTERVAL).await;
    }
    cost.elapsed = started.elapsed();
    cost.processor = processor_time_of_children()? - before;
    Ok(Finished {
        cost,
        status: process.ended(Duration::ZERO).await?,
        output: fs::read_to_string(output)?,
    })
}

impl std::ops::AddAssign for Cost {
    fn add_assign(&mut self, other: Self) {
        self.processor += other.processor;
        self.elapsed += other.elapsed;
        self.round_trips += other.round_trips;
        self.peak_memory = self.peak_memory.max(other.peak_memory);
    }
}

fn peak_memory_of(process: u32) -> u64 {
    Usage::of(process).map_or(0, |usage| usage.peak_memory)
}

pub(crate) fn processor_time_of(process: u32) -> anyhow::Result<Duration> {
    let clock = clock_getcpuclockid(Pid::from_raw(process.try_into()?))?;
    Ok(clock.now()?.into())
}

fn processor_time_of_children() -> anyhow::Result<Duration> {
    let usage = getrusage(UsageWho::RUSAGE_CHILDREN)?;
    let micros = (usage.user_time() + usage.system_time()).num_microseconds();
    Ok(Duration::from_micros(micros.try_into()?))
}

/// Counts the first packet of each exchange, including pings. A packet starts with three bytes of
/// length, and its number in the exchange.
fn count_commands(
    count: Arc<AtomicU64>,
) -> impl FnMut(Direction, &mut Vec<u8>) -> Delivery + Clone {
    let mut received = Vec::new();
    move |direction, bytes| {
        if direction == Direction::Requests {
            received.extend_from_slice(bytes);
        }
        while let Some(&[low, middle, high, number]) = received.first_chunk() {
            let length = 4 + u32::from_le_bytes([low, middle, high, 0]) as usize;
            if received.len() < length {
                break;
            }
            received.drain(..length);
            count.fetch_add(u64::from(number == 0), Ordering::SeqCst);
        }
        Delivery::Whole
    }
}
