//! What a lock costs over a network. Each lock gets a single attempt.

use std::time::{Duration, Instant};

use redis::aio::MultiplexedConnection;
use testkit::measure::{Times, Turn};
use tokio::time::sleep;

use super::measures::{ACQUIRE_P50, PING, REJECTED};
use super::{Bench, Report, connect, fresh_key};
use crate::contender::{Contender, Held, Kind};

const KINDS: [Kind; 3] = [Kind::Redlock, Kind::Bare, Kind::Rslock];
const TASKS: usize = 16;
/// Round trips to the nodes.
const DISTANCES: [Duration; 2] = [Duration::from_millis(1), Duration::from_millis(10)];

/// The time of every attempt, or `None` if it was rejected.
type Attempts = Vec<Option<Duration>>;

/// What one task has measured.
#[derive(Default)]
struct Lone {
    pings: Times,
    /// While nothing else is under way.
    alone: Attempts,
    after_drop: Attempts,
}

pub(super) async fn run(bench: &Bench, report: &mut Report<'_>) -> anyhow::Result<()> {
    let time = bench.args.seconds;
    for distance in DISTANCES {
        let network = bench.servers.at_distance(distance..=distance).await;
        let urls = network.urls();
        let contenders = connect(&KINDS, &urls, true).await?;
        let node = redis::Client::open(urls[0].as_str())?;
        let node = node.get_multiplexed_async_connection().await?;
        for _ in 0..bench.args.rounds {
            for (kind, contender) in &contenders {
                let mut add =
                    |name, turn| report.add(&format!("{distance:?}, {name}"), *kind, turn);
                let lone = one_task(contender, &node, distance, time).await?;
                add("one task", vec![(PING, lone.pings.percentile(50))]);
                add("one task", turn(lone.alone));
                add("after a drop", turn(lone.after_drop));
                contender.settle().await;
                add("16 tasks", turn(many_tasks(contender, time).await?));
                contender.settle().await;
                bench.clear(*kind).await?;
            }
        }
    }
    Ok(())
}

/// Takes two locks in a row, again and again: one alone, and one right after the drop of the first.
async fn one_task(
    contender: &Contender,
    node: &MultiplexedConnection,
    round_trip: Duration,
    time: Duration,
) -> anyhow::Result<Lone> {
    let started = Instant::now();
    let mut lone = Lone::default();
    while started.elapsed() < time {
        // Until this PING is answered, the releases have arrived.
        sleep(round_trip).await;
        let asked = Instant::now();
        redis::cmd("PING").exec_async(&mut node.clone()).await?;
        lone.pings.record(asked.elapsed());
        let Some(held) = attempt(contender, &mut lone.alone).await else {
            continue;
        };
        contender.let_go(held);
        if let Some(held) = attempt(contender, &mut lone.after_drop).await {
            contender.let_go(held);
        }
    }
    Ok(lone)
}

async fn many_tasks(contender: &Contender, time: Duration) -> anyhow::Result<Attempts> {
    let until = Instant::now() + time;
    let tasks: Vec<_> = (0..TASKS)
        .map(|_| tokio::spawn(cycles(contender.clone(), until)))
        .collect();
    let mut attempts = Attempts::new();
    for task in tasks {
        attempts.extend(task.await??);
    }
    Ok(attempts)
}

async fn cycles(contender: Contender, until: Instant) -> anyhow::Result<Attempts> {
    let mut attempts = Attempts::new();
    while Instant::now() < until {
        if let Some(held) = attempt(&contender, &mut attempts).await {
            contender.release(held).await?;
        }
    }
    Ok(attempts)
}

/// Takes a lock without contention.
async fn attempt(contender: &Contender, attempts: &mut Attempts) -> Option<Held> {
    let key = fresh_key();
    let asked = Instant::now();
    let held = contender.try_acquire(&key).await;
    attempts.push(held.as_ref().map(|_| asked.elapsed()));
    held
}

fn turn(attempts: Attempts) -> Turn {
    let count = attempts.len();
    let granted: Times = attempts.into_iter().flatten().collect();
    let rejected = count - granted.count();
    vec![
        (ACQUIRE_P50, granted.percentile(50)),
        (REJECTED, rejected as f64),
    ]
}
