//! Worker processes: the bench starts itself again, passes the job on the command line, and reads
//! the result as JSON.

use std::process::Command;
use std::time::Duration;

use anyhow::ensure;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use testkit::Child;

use super::contest::{Contest, contest};
use super::free::Free;
use super::leases::{Holding, hold};
use crate::args::Args;
use crate::contender::Kind;

/// The line of a worker that is connected.
const READY: &str = "ready";
/// The prefix of its last line.
const RESULT: &str = "result ";
/// The timeout for a worker to connect, and to end after its work.
const TIMEOUT: Duration = Duration::from_mins(1);

/// The job of a worker and the nodes to use.
#[derive(Serialize, Deserialize)]
pub(crate) struct Orders {
    pub(crate) urls: Vec<String>,
    pub(crate) job: Job,
}

/// The job of a worker.
#[derive(Serialize, Deserialize)]
pub(crate) enum Job {
    Contest(Kind, Contest),
    Free(Free),
    Leases(Holding),
}

/// A running worker.
pub(crate) struct Worker(Child);

impl Worker {
    /// Starts the program of `kind`. Returns when it is connected and waits for [`Worker::go`].
    pub(crate) async fn start(args: &Args, kind: Kind, orders: &Orders) -> anyhow::Result<Self> {
        let mut command = Command::new(args.program(kind)?);
        command.args(["--bench", "--worker", &serde_json::to_string(orders)?]);
        command.args(args.current_thread.then_some("--current-thread"));
        let child = Child::spawn(&mut command)?;
        child.line_after(READY, TIMEOUT).await?;
        Ok(Self(child))
    }

    /// Starts the work.
    pub(crate) async fn go(&self) -> anyhow::Result<()> {
        Ok(self.0.say("go").await?)
    }

    /// Returns the result. `work` is how long the work takes.
    pub(crate) async fn result<T: DeserializeOwned>(self, work: Duration) -> anyhow::Result<T> {
        let result = self.0.line_after(RESULT, work + TIMEOUT).await?;
        Ok(serde_json::from_str(&result)?)
    }
}

/// Runs in the worker: does the job in `orders` and prints the result.
pub(crate) async fn work(orders: String) -> anyhow::Result<()> {
    let Orders { urls, job } = serde_json::from_str(&orders)?;
    let result = match job {
        Job::Contest(kind, terms) => {
            let contender = kind.connect(&urls, false).await?;
            wait_for_go().await?;
            let record = contest(&contender, &terms).await?;
            contender.settle().await;
            serde_json::to_string(&record)?
        }
        Job::Free(free) => {
            let contender = if free.is_cluster {
                free.kind.connect_to_cluster(urls).await?
            } else {
                free.kind.connect(&urls, false).await?
            };
            wait_for_go().await?;
            let figures = free.measure(&contender).await?;
            contender.settle().await;
            serde_json::to_string(&figures)?
        }
        Job::Leases(holding) => {
            wait_for_go().await?;
            serde_json::to_string(&hold(&urls, &holding).await?)?
        }
    };
    println!("{RESULT}{result}");
    Ok(())
}

async fn wait_for_go() -> anyhow::Result<()> {
    println!("{READY}");
    let read = || std::io::stdin().read_line(&mut String::new());
    let length = tokio::task::spawn_blocking(read).await??;
    ensure!(length > 0, "the bench has ended");
    Ok(())
}
