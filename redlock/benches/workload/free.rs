//! Compares contenders on free locks. Each turn runs in a new process, so that the bench of a release can take part.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use testkit::measure::Turn;

use super::cycles::cycles;
use super::measures::{
    ACQUIRE_P50, ACQUIRE_P99, CLIENT, LEFT, LEFT_FOR, NODE, RATE, RELEASE_P50, RELEASE_P99,
};
use super::tasks::{Habit, tasks};
use super::{Bench, Report};
use crate::contender::{Contender, Kind};
use crate::worker::{Job, Orders, Worker};

/// The numbers of nodes that most users have.
pub(super) const FLEETS: [usize; 3] = [1, 3, 5];

/// The tasks of a turn.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Load {
    /// One task, which measures each of its locks.
    Lone,
    Many(Habit),
}

/// The turn of one contender.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Free {
    pub(crate) kind: Kind,
    pub(crate) load: Load,
    pub(crate) time: Duration,
    /// Whether all URLs lead to one Redis Cluster.
    pub(crate) is_cluster: bool,
}

/// What a turn has measured. Times are seconds.
#[derive(Serialize, Deserialize)]
pub(crate) struct Figures {
    pub(crate) locks: u32,
    pub(crate) elapsed: f64,
    /// The processor time of the process for each lock.
    pub(crate) processor: f64,
    /// Only for a lone task.
    pub(crate) latencies: Option<Latencies>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Latencies {
    pub(crate) acquire_p50: f64,
    pub(crate) acquire_p99: f64,
    pub(crate) release_p50: f64,
    pub(crate) release_p99: f64,
}

impl Free {
    /// Runs the turn in this process.
    pub(crate) async fn measure(self, contender: &Contender) -> anyhow::Result<Figures> {
        match self.load {
            Load::Lone => cycles(contender, self.time).await,
            Load::Many(habit) => tasks(contender, habit, self.time).await,
        }
    }

    /// Starts the process of the turn, and waits until it is connected to `urls`.
    pub(super) async fn start(self, bench: &Bench, urls: Vec<String>) -> anyhow::Result<Worker> {
        let job = Job::Free(self);
        Worker::start(&bench.args, self.kind, &Orders { urls, job }).await
    }

    /// Runs the turn in that process.
    pub(super) async fn run(self, worker: Worker) -> anyhow::Result<Figures> {
        worker.go().await?;
        worker.result(self.time).await
    }
}

impl Figures {
    pub(super) fn turn(&self) -> Turn {
        let rate = f64::from(self.locks) / self.elapsed;
        let mut turn = vec![(RATE, rate), (CLIENT, self.processor)];
        if let Some(latencies) = &self.latencies {
            turn.extend([
                (ACQUIRE_P50, latencies.acquire_p50),
                (ACQUIRE_P99, latencies.acquire_p99),
                (RELEASE_P50, latencies.release_p50),
                (RELEASE_P99, latencies.release_p99),
            ]);
        }
        turn
    }
}

/// Lets `kinds` take turns on the first `nodes` servers.
pub(super) async fn compare(
    bench: &Bench,
    report: &mut Report<'_>,
    kinds: &[Kind],
    load: Load,
    nodes: usize,
) -> anyhow::Result<()> {
    for _ in 0..bench.args.rounds {
        for &kind in kinds {
            let free = Free {
                kind,
                load,
                time: bench.args.seconds,
                is_cluster: false,
            };
            let urls = bench.servers.urls()[..nodes].to_vec();
            let memory_before = bench.servers.memory().await?;
            let worker = free.start(bench, urls).await?;
            let before = bench.servers.served_by(nodes).await?.processor;
            let figures = free.run(worker).await?;
            let served = bench.servers.served_by(nodes).await?.processor - before;
            let mut turn = figures.turn();
            // etcd has its own nodes.
            if kind != Kind::Etcd {
                turn.push((NODE, served / f64::from(figures.locks)));
            }
            if matches!(load, Load::Many(Habit::NewNames)) {
                let left = (bench.servers.memory().await? - memory_before).max(0.0);
                turn.push((LEFT, (left / f64::from(figures.locks)).round()));
                turn.push((LEFT_FOR, bench.servers.life_of_keys().await?));
            }
            report.add(&variant(load, nodes), kind, turn);
            bench.clear(kind).await?;
        }
    }
    Ok(())
}

/// Returns a name such as "1 node" or "3 nodes, try_lock".
fn variant(load: Load, nodes: usize) -> String {
    let fleet = format!("{nodes} node{}", if nodes == 1 { "" } else { "s" });
    match load {
        Load::Lone | Load::Many(Habit::NewNames) => fleet,
        Load::Many(habit) => format!("{fleet}, {}", habit.name()),
    }
}
