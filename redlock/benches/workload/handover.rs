//! How fast a lock passes between processes, and what the waiting costs the nodes.

use std::time::Duration;

use testkit::measure::Turn;
use tokio::time::sleep;

use super::contest::Contest;
use super::measures::{COMMANDS, NODE};
use super::processes::Processes;
use super::{Bench, Report, fresh_key};
use crate::contender::Kind;

const KINDS: [Kind; 2] = [Kind::Redlock, Kind::Rslock];
/// One of them holds the lock, the others wait.
const PROCESSES: usize = 4;
const MILLISECOND: Duration = Duration::from_millis(1);

pub(super) async fn run(bench: &Bench, report: &mut Report<'_>) -> anyhow::Result<()> {
    let network = bench.servers.at_distance(MILLISECOND..=MILLISECOND).await;
    for (name, urls, work) in [
        ("1 ms away", network.urls(), MILLISECOND),
        ("1 ms of work", bench.servers.urls(), MILLISECOND),
        ("100 ms of work", bench.servers.urls(), 100 * MILLISECOND),
    ] {
        for _ in 0..bench.args.rounds {
            for kind in KINDS {
                report.add(name, kind, turn(bench, &urls, kind, work).await?);
                bench.clear(kind).await?;
            }
        }
    }
    Ok(())
}

/// Counts while the processes work: not their connecting, and not the last locks, which are granted
/// after the time.
async fn turn(bench: &Bench, urls: &[String], kind: Kind, work: Duration) -> anyhow::Result<Turn> {
    let time = bench.args.seconds;
    let contest = Contest {
        key: fresh_key(),
        tasks: 1,
        work,
        thought: Duration::ZERO,
        time,
    };
    let processes = Processes::start(bench, urls.to_vec(), kind, contest, PROCESSES).await?;
    let before = bench.servers.served().await?;
    processes.go().await?;
    sleep(time).await;
    let after = bench.servers.served().await?;
    let record = processes.record().await?;
    let mut turn = record.turn(time);
    turn.extend([
        (
            COMMANDS,
            (after.commands - before.commands) / record.locks(),
        ),
        (NODE, (after.processor - before.processor) / record.locks()),
    ]);
    Ok(turn)
}
