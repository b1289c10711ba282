//! Processes that all want one key.

use std::time::Duration;

use super::Bench;
use super::contest::{Contest, Record};
use crate::child::{Child, Job, Orders};
use crate::contender::Kind;

/// Processes that are connected and ready.
pub(super) struct Processes {
    children: Vec<Child>,
    time: Duration,
}

impl Processes {
    /// Starts `count` processes, and returns when all of them are connected.
    pub(super) async fn start(
        bench: &Bench,
        kind: Kind,
        contest: Contest,
        count: usize,
    ) -> anyhow::Result<Self> {
        Self::start_at(bench.servers.urls(), bench, kind, contest, count).await
    }

    /// The same for the nodes at `urls`.
    pub(super) async fn start_at(
        urls: Vec<String>,
        bench: &Bench,
        kind: Kind,
        contest: Contest,
        count: usize,
    ) -> anyhow::Result<Self> {
        let time = contest.time;
        let orders = Orders {
            urls,
            job: Job::Contest { kind, contest },
        };
        let mut children = Vec::with_capacity(count);
        for _ in 0..count {
            children.push(Child::start(&orders, bench.args.current_thread).await?);
        }
        Ok(Self { children, time })
    }

    /// Lets all of them begin.
    pub(super) async fn go(&mut self) -> anyhow::Result<()> {
        for child in &mut self.children {
            child.go().await?;
        }
        Ok(())
    }

    /// Waits for their end. Returns the figures of all tasks.
    pub(super) async fn record(self) -> anyhow::Result<Record> {
        let mut all = Record::default();
        for child in self.children {
            all.add(child.answer(self.time).await?);
        }
        Ok(all)
    }
}
