//! Processes that all want one key.

use std::time::Duration;

use super::Bench;
use super::contest::{Contest, Record};
use super::worker::{Job, Orders, Worker};
use crate::contender::Kind;

/// Processes that are connected and ready.
pub(super) struct Processes {
    workers: Vec<Worker>,
    time: Duration,
}

impl Processes {
    /// Starts `count` processes, and returns when all of them are connected to the nodes at `urls`.
    pub(super) async fn start(
        bench: &Bench,
        urls: Vec<String>,
        kind: Kind,
        contest: Contest,
        count: usize,
    ) -> anyhow::Result<Self> {
        let time = contest.time;
        let orders = Orders {
            urls,
            job: Job::Contest(kind, contest),
        };
        let mut workers = Vec::with_capacity(count);
        for _ in 0..count {
            workers.push(Worker::start(&bench.args, kind, &orders).await?);
        }
        Ok(Self { workers, time })
    }

    /// Lets all of them begin.
    pub(super) async fn go(&self) -> anyhow::Result<()> {
        for worker in &self.workers {
            worker.go().await?;
        }
        Ok(())
    }

    /// Waits for their end. Returns the figures of all tasks.
    pub(super) async fn record(self) -> anyhow::Result<Record> {
        let mut all = Record::default();
        for worker in self.workers {
            all.add(worker.result(self.time).await?);
        }
        Ok(all)
    }
}
