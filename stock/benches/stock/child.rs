//! An instance as a child process. It is killed when its handle is dropped. It also ends when its parent does, because
//! its standard input is closed then.

use std::process::Stdio;
use std::time::Duration;

use anyhow::Context as _;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::time::timeout;

use super::orders::{Orders, Record};

/// The environment variable that makes the program an instance.
pub(crate) const INSTANCE: &str = "STOCK_BENCH_INSTANCE";

/// The prefix of lines for the parent. In tests, the test runner also writes to standard output.
pub(super) const MARK: &str = "instance: ";

/// How long an instance may take to connect, and to end after its work.
pub(super) const PATIENCE: Duration = Duration::from_secs(60);

/// A running instance.
pub(super) struct Instance {
    // Killed when dropped.
    process: Child,
    input: ChildStdin,
    output: Lines<BufReader<ChildStdout>>,
}

impl Instance {
    /// Starts an instance, and returns when it is ready, with the line that says so.
    pub(super) async fn start(orders: &Orders) -> anyhow::Result<(Self, String)> {
        let mut command = Command::new(std::env::current_exe()?);
        // These arguments make the test runner start the test that is an instance.
        command
            .args(["--exact", "system::bench::instance", "--nocapture"])
            .env(INSTANCE, "1")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true);
        let mut process = command
            .spawn()
            .context("this program cannot be started again")?;
        let input = process.stdin.take().context("an instance without input")?;
        let output = BufReader::new(
            process
                .stdout
                .take()
                .context("an instance without output")?,
        )
        .lines();
        let mut instance = Self {
            process,
            input,
            output,
        };
        // Sent over standard input, because other users can see arguments, and the orders contain passwords.
        instance.say(&serde_json::to_string(orders)?).await?;
        let line = instance.line(PATIENCE).await?;
        Ok((instance, line))
    }

    /// The id of the process, unless it has ended.
    pub(super) fn id(&self) -> Option<u32> {
        self.process.id()
    }

    /// Starts the measurement.
    pub(super) async fn go(&mut self) -> anyhow::Result<()> {
        self.say("go").await
    }

    /// Returns the result. `work` is how long the measurement takes.
    pub(super) async fn record(mut self, work: Duration) -> anyhow::Result<Record> {
        let line = self.line(work + PATIENCE).await?;
        Ok(serde_json::from_str(&line)?)
    }

    async fn say(&mut self, line: &str) -> anyhow::Result<()> {
        self.input
            .write_all(format!("{line}\n").as_bytes())
            .await
            .context("an instance has ended early")
    }

    /// The next line for the parent.
    async fn line(&mut self, within: Duration) -> anyhow::Result<String> {
        let line = async {
            loop {
                let line = self
                    .output
                    .next_line()
                    .await?
                    .context("an instance has ended early")?;
                if let Some((_, said)) = line.split_once(MARK) {
                    return Ok(said.to_owned());
                }
            }
        };
        timeout(within, line)
            .await
            .context("an instance takes too long")?
    }
}
