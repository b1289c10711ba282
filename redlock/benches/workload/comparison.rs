//! Compares contenders on free locks. Each turn runs in a new process, so that the bench of a
//! release can take part.

use super::figures::Figures;
use super::free::{Free, Load};
use super::measures::{LEFT, LEFT_FOR, NODE};
use super::tasks::Habit;
use super::worker::{Job, Orders, Worker};
use super::{Bench, Report};
use crate::contender::Kind;

/// The numbers of nodes that most users have.
pub(super) const FLEETS: [usize; 3] = [1, 3, 5];

impl Free {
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
                tasks: bench.args.tasks,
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
            turn.push((NODE, served / f64::from(figures.locks)));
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
