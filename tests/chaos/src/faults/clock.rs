//! Faults of a lock node's clock, with libfaketime: ahead, behind, too fast or too slow.

use std::fs;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context, ensure};
use futures_util::future::BoxFuture;
use tempfile::TempDir;
use testkit::{RedisBuilder, RedisServer, Reply, libfaketime};

use super::Fault;
use super::node::Node;
use crate::clock::{Nanos, now, seconds};

/// The right time. Without an explicit rate, the old rate would remain.
const RIGHT: &str = "+0 x1";

/// The clock of a node. A file has its deviation, and libfaketime reads it on every call.
#[derive(Debug)]
pub(crate) struct NodeClock {
    pub(crate) number: usize,
    file: PathBuf,
    _folder: TempDir,
}

impl NodeClock {
    /// A clock with the right time.
    pub(crate) fn new(number: usize) -> anyhow::Result<Self> {
        let folder = TempDir::new()?;
        let clock = Self {
            number,
            file: folder.path().join("clock"),
            _folder: folder,
        };
        clock.set(RIGHT)?;
        Ok(clock)
    }

    /// Makes a server use this clock.
    pub(crate) fn wind(&self, builder: RedisBuilder) -> anyhow::Result<RedisBuilder> {
        let builder = builder.env("LD_PRELOAD", libfaketime()?);
        let builder = builder.env("FAKETIME_TIMESTAMP_FILE", self.file.display().to_string());
        Ok(builder.env("FAKETIME_NO_CACHE", "1"))
    }

    /// Written in one step, so that no process reads half of it.
    fn set(&self, says: &str) -> anyhow::Result<()> {
        let next = self.file.with_extension("next");
        fs::write(&next, format!("{says}\n"))?;
        Ok(fs::rename(next, &self.file)?)
    }
}

/// The kind of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Push {
    Forward,
    Back,
    Fast,
    Slow,
}

impl Push {
    /// Whether a clock shows this fault, from its deviation in seconds and its rate.
    fn is_seen(self, ahead: f64, pace: f64) -> bool {
        match self {
            Self::Forward => ahead > 3_000.0,
            Self::Back => ahead < -3_000.0,
            Self::Fast => pace > 5.0,
            Self::Slow => pace < 0.5,
        }
    }
}

/// The time of a node in seconds, and when it was read.
type Said = (f64, Nanos);

/// A fault of some clocks.
#[derive(Debug)]
pub(crate) struct ClockFault {
    clocks: Vec<(Arc<NodeClock>, Arc<Node>)>,
    push: Push,
    /// The times of the nodes right after the change.
    said: Mutex<Vec<Said>>,
}

impl ClockFault {
    /// Changes these clocks, each with its node.
    pub(crate) fn new(clocks: Vec<(Arc<NodeClock>, Arc<Node>)>, push: Push) -> Self {
        Self {
            clocks,
            push,
            said: Mutex::default(),
        }
    }

    /// Reads the time of all nodes.
    async fn look(&self) -> anyhow::Result<Vec<Said>> {
        let mut said = Vec::new();
        for (_, node) in &self.clocks {
            said.push((says(&node.server).await?, now()));
        }
        Ok(said)
    }

    /// Whether every node shows the deviation of its clock.
    async fn is_seen(&self) -> anyhow::Result<bool> {
        let is = self.look().await?;
        let right = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs_f64();
        let was = self
            .said
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone();
        ensure!(
            is.len() == was.len(),
            "the clocks were not read when they were set"
        );
        let seen = |((was, then), (is, now)): (&Said, &Said)| {
            self.push
                .is_seen(is - right, (is - was) / seconds(*then, *now).max(0.001))
        };
        Ok(was.iter().zip(&is).all(seen))
    }

    fn set(&self, says: &str) -> BoxFuture<'_, anyhow::Result<()>> {
        let done = self
            .clocks
            .iter()
            .try_for_each(|(clock, _)| clock.set(says));
        Box::pin(std::future::ready(done))
    }
}

impl Fault for ClockFault {
    fn name(&self) -> String {
        let numbers: Vec<_> = self
            .clocks
            .iter()
            .map(|(clock, _)| clock.number.to_string())
            .collect();
        let what = match self.push {
            Push::Forward => "an hour ahead",
            Push::Back => "an hour behind",
            Push::Fast => "ten times too fast",
            Push::Slow => "ten times too slow",
        };
        format!("clock {} {what}", numbers.join(", "))
    }

    fn inject(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async {
            self.set(match self.push {
                Push::Forward => "+3600 x1",
                Push::Back => "-3600 x1",
                Push::Fast => "+0 x10",
                Push::Slow => "+0 x0.1",
            })
            .await?;
            let said = self.look().await?;
            *self.said.lock().unwrap_or_else(PoisonError::into_inner) = said;
            Ok(())
        })
    }

    /// The nodes are asked, because the fault has no effect if the library is not loaded.
    fn bites(&self) -> BoxFuture<'_, bool> {
        Box::pin(async { self.is_seen().await.unwrap_or(false) })
    }

    fn undo(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        self.set(RIGHT)
    }

    fn available(&self) -> Result<(), String> {
        available()
    }
}

/// The time of a node, in seconds.
async fn says(server: &RedisServer) -> anyhow::Result<f64> {
    let reply = server.command(&["TIME"]).await?;
    let Reply::List(parts) = &reply else {
        anyhow::bail!("TIME is {reply:?}")
    };
    let part = |at: usize| -> anyhow::Result<f64> {
        Ok(parts
            .get(at)
            .and_then(Reply::text)
            .context("a time that is too short")?
            .parse()?)
    };
    Ok(part(0)? + part(1)? / 1e6)
}

/// Whether clocks can be changed on this machine.
pub(crate) fn available() -> Result<(), String> {
    libfaketime().map(drop).map_err(|error| error.to_string())
}

/// These tests need libfaketime, so their module has the name of that tier.
#[cfg(test)]
mod system {
    use std::time::Duration;

    use super::*;

    const ALL: [Push; 4] = [Push::Forward, Push::Back, Push::Fast, Push::Slow];

    /// Whether each fault shows on a server that uses the changed clock, or on one that does not.
    async fn seen(goes_by_it: bool) -> Vec<bool> {
        available().unwrap();
        let clock = Arc::new(NodeClock::new(1).unwrap());
        let builder = RedisServer::builder();
        let builder = if goes_by_it {
            clock.wind(builder).unwrap()
        } else {
            builder
        };
        let node = Arc::new(Node {
            name: "node 1".to_owned(),
            server: builder.start().await.unwrap(),
        });
        let mut seen = Vec::new();
        for push in ALL {
            let fault = ClockFault::new(vec![(clock.clone(), node.clone())], push);
            fault.inject().await.unwrap();
            // A different rate needs time to show, longer than an answer takes on a busy machine.
            tokio::time::sleep(Duration::from_millis(1_500)).await;
            seen.push(fault.bites().await);
            fault.undo().await.unwrap();
            let right = SystemTime::now()
                .duration_since(UNIX_EPOCH)
                .unwrap()
                .as_secs_f64();
            assert!(
                (says(&node.server).await.unwrap() - right).abs() < 1.0,
                "{push:?} is not undone"
            );
        }
        seen
    }

    #[tokio::test]
    async fn each_clock_fault_changes_the_time_of_its_node_and_is_undone() {
        assert_eq!(seen(true).await, [true; 4]);
    }

    #[tokio::test]
    async fn a_clock_fault_that_does_not_reach_the_node_is_reported_as_ineffective() {
        assert_eq!(seen(false).await, [false; 4]);
    }
}
