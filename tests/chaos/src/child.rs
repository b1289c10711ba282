//! A child process of a round. The record notes if it ends by itself.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use testkit::{PATIENCE, StockServer};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::record::Record;

/// The line of a child that is ready.
pub(crate) const READY: &str = "ready";

/// The kind of program.
#[derive(Debug)]
enum Program {
    /// A part of this suite: it reads its orders, prints [`READY`], and ends with its input.
    Ours(testkit::Child),
    /// `stock serve`, which ends at SIGTERM.
    Service(StockServer),
}

impl Program {
    fn process(&self) -> &testkit::Child {
        match self {
            Self::Ours(child) => child,
            Self::Service(server) => server,
        }
    }
}

/// A running child, killed when dropped.
#[derive(Debug)]
pub(crate) struct Child {
    program: Arc<Program>,
    /// Whether the child was told to end.
    wanted: Arc<AtomicBool>,
    /// Becomes true after the last line of the child.
    ended: watch::Receiver<bool>,
}

impl Child {
    /// Starts `command`, sends `orders`, and returns when the child is ready. `heard` gets its
    /// later lines.
    pub(crate) async fn start(
        mut command: Command,
        name: &str,
        orders: &str,
        record: Arc<Record>,
        heard: impl Fn(String) + Send + 'static,
    ) -> anyhow::Result<Arc<Self>> {
        let child = testkit::Child::spawn(&mut command)?;
        // Sent over standard input, because other users can see arguments, and URLs may have
        // passwords.
        child.say(orders).await?;
        child.line_after(READY, PATIENCE).await?;
        Ok(Self::watch(Program::Ours(child), name, record, heard))
    }

    /// The same for a service that already listens.
    pub(crate) fn of_service(server: StockServer, name: &str, record: Arc<Record>) -> Arc<Self> {
        Self::watch(Program::Service(server), name, record, |_| {})
    }

    fn watch(
        program: Program,
        name: &str,
        record: Arc<Record>,
        heard: impl Fn(String) + Send + 'static,
    ) -> Arc<Self> {
        let (end, ended) = watch::channel(false);
        let child = Self {
            program: Arc::new(program),
            wanted: Arc::default(),
            ended,
        };
        let (program, wanted) = (child.program.clone(), child.wanted.clone());
        let name = name.to_owned();
        tokio::spawn(async move {
            while let Some(line) = program.process().line().await {
                heard(line);
            }
            if !wanted.load(Ordering::SeqCst) {
                record.broke(format!("{name} has ended by itself"));
            }
            let _ = end.send(true);
        });
        Arc::new(child)
    }

    /// The process, for lines to it and for signals.
    pub(crate) fn process(&self) -> &testkit::Child {
        self.program.process()
    }

    /// The service, for pauses at its failpoints.
    pub(crate) fn service(&self) -> anyhow::Result<&StockServer> {
        match &*self.program {
            Program::Service(server) => Ok(server),
            Program::Ours(_) => bail!("the process is not `stock serve`"),
        }
    }

    /// Tells the child to end, and waits for its last lines.
    ///
    /// # Errors
    ///
    /// If the child does not end within that time, or fails.
    pub(crate) async fn finish(&self, within: Duration) -> anyhow::Result<()> {
        self.wanted.store(true, Ordering::SeqCst);
        let status = async {
            let status = match &*self.program {
                Program::Service(server) => server.stop().await,
                Program::Ours(child) => {
                    child.close_input().await;
                    child.ended(within).await
                }
            };
            self.last_line().await;
            status
        };
        let status = timeout(within, status)
            .await
            .with_context(|| format!("does not end within {within:?}"))??;
        ensure!(status.success(), "ends with {status}");
        Ok(())
    }

    /// Kills the process. Its earlier lines still arrive.
    pub(crate) async fn kill(&self) {
        self.wanted.store(true, Ordering::SeqCst);
        self.process().kill();
        self.last_line().await;
    }

    async fn last_line(&self) {
        let _ = self.ended.clone().wait_for(|ended| *ended).await;
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        self.wanted.store(true, Ordering::SeqCst);
        self.process().kill();
    }
}

/// Starts this program as a child with the given role.
pub(crate) fn again(program: &Path, role: &str) -> Command {
    let mut command = Command::new(program);
    command.arg(role);
    command
}
