//! Rivals compete for a few names while a minority of the nodes is dead, distant, frozen or
//! stuttering. Of five nodes, a second one is dead or distant too.

use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use testkit::measure::{Times, Turn};
use tokio::time::sleep;

use super::measures::{LONG_WAITS, RATE, WAIT_MEAN, WAIT_P99};
use super::{Bench, Report};
use crate::contender::{Contender, Held, Kind};

const MANAGERS: usize = 4;
const TASKS: usize = 16;
const NAMES: usize = 12;
const WORK: Duration = Duration::from_millis(5);
const PAUSE: Duration = Duration::from_millis(10);
/// Requests that wait longer are counted but not cancelled, because `rslock` would leave its keys.
const LONG_WAIT: Duration = Duration::from_secs(2);
const ROUND_TRIP: Duration = Duration::from_millis(80);
const SECOND_NODE_ROUND_TRIP: Duration = Duration::from_millis(150);

/// What is wrong with the first node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Dead,
    Distant,
    Frozen,
    /// Frozen for 1.5 s of every 2 s.
    Stuttering,
}

pub(super) async fn run(bench: &Bench, report: &mut Report<'_>) -> anyhow::Result<()> {
    use Fault::{Dead, Distant, Frozen, Stuttering};
    for nodes in [3, 5] {
        for _ in 0..bench.args.rounds {
            for fault in [Dead, Distant, Frozen, Stuttering] {
                let variant = format!("{nodes} nodes, {fault:?}").to_lowercase();
                for kind in [Kind::Redlock, Kind::Rslock] {
                    report.add(&variant, kind, turn(bench, kind, nodes, fault).await?);
                }
            }
        }
    }
    Ok(())
}

async fn turn(bench: &Bench, kind: Kind, nodes: usize, fault: Fault) -> anyhow::Result<Turn> {
    let servers = &bench.servers;
    let mut first = servers.in_other_regions(ROUND_TRIP).await;
    let mut second = servers.in_other_regions(SECOND_NODE_ROUND_TRIP).await;
    let mut urls = servers.urls()[..nodes].to_vec();
    if matches!(fault, Fault::Dead | Fault::Distant) {
        urls[0] = first.urls().swap_remove(0);
    }
    if nodes == 5 {
        urls[1] = second.urls().swap_remove(1);
    }
    let managers = try_join_all((0..MANAGERS).map(|_| kind.connect(&urls, true))).await?;
    for manager in &managers {
        manager.settle().await;
    }
    if fault == Fault::Dead {
        first.close_from(0);
        second.close_from(0);
    }
    let turn = tokio::select! {
        turn = compete(&managers, 4 * bench.args.seconds) => turn?,
        Err(error) = freeze(bench, fault) => return Err(error),
    };
    servers.resume().await?;
    for manager in &managers {
        manager.settle().await;
    }
    bench.clear(kind).await?;
    Ok(turn)
}

async fn freeze(bench: &Bench, fault: Fault) -> anyhow::Result<()> {
    match fault {
        Fault::Dead | Fault::Distant => Ok(()),
        Fault::Frozen => bench.servers.pause(0).await,
        Fault::Stuttering => loop {
            bench.servers.pause(0).await?;
            sleep(Duration::from_millis(1_500)).await;
            bench.servers.resume().await?;
            sleep(Duration::from_millis(500)).await;
        },
    }
}

async fn compete(managers: &[Contender], time: Duration) -> anyhow::Result<Turn> {
    let until = Instant::now() + time;
    let spawn = |number| tokio::spawn(task(Contender::clone(&managers[number % MANAGERS]), until));
    let mut waits = Vec::new();
    for task_waits in try_join_all((0..TASKS).map(spawn)).await? {
        waits.extend(task_waits?);
    }
    let long_waits = waits.iter().filter(|wait| **wait > LONG_WAIT).count();
    let waits = Times::from_iter(waits);
    Ok(vec![
        (RATE, waits.count() as f64 / time.as_secs_f64()),
        (WAIT_MEAN, waits.mean()),
        (WAIT_P99, waits.percentile(99)),
        (LONG_WAITS, long_waits as f64),
    ])
}

/// Returns how long each request waited.
async fn task(manager: Contender, until: Instant) -> anyhow::Result<Vec<Duration>> {
    let mut waits = Vec::new();
    while Instant::now() < until {
        let asked = Instant::now();
        let locks = acquire_at_random(&manager).await?;
        waits.push(asked.elapsed());
        sleep(WORK).await;
        try_join_all(locks.into_iter().map(|held| manager.release(held))).await?;
        sleep(PAUSE).await;
    }
    Ok(waits)
}

/// Of ten requests, three read, two lock two names, and five lock one. `rslock` has only the last
/// kind, so it reads under an exclusive lock, and takes two names in their order.
async fn acquire_at_random(manager: &Contender) -> anyhow::Result<Vec<Held>> {
    let number = rand::random_range(0..NAMES);
    let [name, next] = [number, (number + 1) % NAMES].map(|number| format!("bench:name:{number}"));
    Ok(match (manager, rand::random_range(0..10)) {
        (Contender::Redlock(ours), 0..3) => vec![Held::Redlock(ours.lock_shared(name).await?)],
        (Contender::Redlock(ours), 3..5) => vec![Held::Redlock(ours.lock([name, next]).await?)],
        (_, 3..5) => vec![
            manager.acquire(Ord::min(&name, &next)).await?,
            manager.acquire(Ord::max(&name, &next)).await?,
        ],
        _ => vec![manager.acquire(&name).await?],
    })
}
