//! What a lock costs over a network, in round trips.

use std::time::{Duration, Instant};

use redis::aio::MultiplexedConnection;
use tokio::time::sleep;

use super::{Bench, connect, fresh_key};
use crate::contender::{Contender, Held, Kind};
use crate::sheet::{Sheet, Turn};
use crate::table::{Report, Row, Unit};
use crate::times::Times;

const KINDS: [Kind; 3] = [Kind::Redlock, Kind::Floor, Kind::Rslock];
const TASKS: usize = 16;
/// Round trips to the nodes.
const DISTANCES: [(&str, Duration); 3] = [
    ("1 ms", Duration::from_millis(1)),
    ("10 ms", Duration::from_millis(10)),
    ("26 ms", Duration::from_millis(26)),
];
const PING: &str = "PING p50";
/// A lock while nothing else is under way, a lock right after a drop, and locks of many tasks on their own keys.
const LOCKS: [&str; 3] = ["lock alone p50", "lock after a drop p50", "16 tasks p50"];
const ATTEMPTS: &str = "attempts";
/// Attempts that failed although the lock was free.
const REFUSED: &str = "refused";

/// The time of every attempt, or `None` if it was refused.
type Attempts = Vec<Option<Duration>>;

pub(super) async fn run(bench: &Bench, report: &mut Report) -> anyhow::Result<()> {
    for (distance, round_trip) in DISTANCES {
        let sheet = measure(bench, round_trip, report).await?;
        rows(distance, &sheet, report);
    }
    report.notes.push(
        "the floor sets TCP_NODELAY; rslock does not, so a second request waits for the first"
            .to_owned(),
    );
    report.notes.push(
        "each lock is asked for once, without a second try; p50 of those that were granted"
            .to_owned(),
    );
    Ok(())
}

async fn measure(
    bench: &Bench,
    round_trip: Duration,
    report: &mut Report,
) -> anyhow::Result<Sheet> {
    let network = bench.servers.at_distance(round_trip..=round_trip)?;
    let contenders = connect(&KINDS, network.urls(), true).await?;
    let node = redis::Client::open(network.urls()[0].as_str())?
        .get_multiplexed_async_connection()
        .await?;
    let mut sheet = Sheet::default();
    for _ in 0..bench.args.rounds {
        for (kind, contender) in &contenders {
            let mut turn = one_task(contender, &node, round_trip, bench.args.seconds).await?;
            contender.settle().await;
            many_tasks(contender, bench.args.seconds, &mut turn).await?;
            contender.settle().await;
            sheet.add(*kind, turn);
            bench.clear(*kind, report).await?;
        }
    }
    Ok(sheet)
}

fn rows(distance: &str, sheet: &Sheet, report: &mut Report) {
    let row = |measure: &str, kind, value, unit| {
        Row::new(format!("{distance}: {measure}"), kind, value, unit)
    };
    report.rows.push(row(
        PING,
        Kind::Floor,
        sheet.median(Kind::Floor, PING),
        Unit::Seconds,
    ));
    for measure in LOCKS {
        for kind in KINDS {
            let ratio = sheet.ratio((kind, measure), (kind, PING));
            let row =
                row(measure, kind, sheet.median(kind, measure), Unit::Seconds).ratio(ratio, "PING");
            report.rows.push(row);
        }
    }
    for kind in KINDS {
        let refused = sheet.sum(kind, REFUSED) / sheet.sum(kind, ATTEMPTS);
        report.rows.push(row(REFUSED, kind, refused, Unit::Share));
    }
}

/// Takes two locks in a row, again and again: one alone, and one right after the drop of the first.
async fn one_task(
    contender: &Contender,
    node: &MultiplexedConnection,
    round_trip: Duration,
    time: Duration,
) -> anyhow::Result<Turn> {
    let (started, mut pings) = (Instant::now(), Times::new());
    let (mut alone, mut after_drop) = (Attempts::new(), Attempts::new());
    while started.elapsed() < time {
        // Until this PING is answered, the releases have arrived.
        sleep(round_trip).await;
        let asked = Instant::now();
        redis::cmd("PING").exec_async(&mut node.clone()).await?;
        pings.record(asked.elapsed());
        let Some(held) = attempt(contender, &mut alone).await else {
            continue;
        };
        contender.let_go(held);
        if let Some(held) = attempt(contender, &mut after_drop).await {
            contender.let_go(held);
        }
    }
    let mut turn = Turn::from([(PING, pings.percentile(50.0))]);
    note(LOCKS[0], alone, &mut turn);
    note(LOCKS[1], after_drop, &mut turn);
    Ok(turn)
}

async fn many_tasks(contender: &Contender, time: Duration, turn: &mut Turn) -> anyhow::Result<()> {
    let until = Instant::now() + time;
    let tasks: Vec<_> = (0..TASKS)
        .map(|_| tokio::spawn(cycles(contender.clone(), until)))
        .collect();
    let mut attempts = Attempts::new();
    for task in tasks {
        attempts.extend(task.await??);
    }
    note(LOCKS[2], attempts, turn);
    Ok(())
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

/// Adds the attempts of one kind to the figures of the turn.
fn note(measure: &'static str, attempts: Attempts, turn: &mut Turn) {
    *turn.entry(ATTEMPTS).or_default() += attempts.len() as f64;
    *turn.entry(REFUSED).or_default() +=
        attempts.iter().filter(|time| time.is_none()).count() as f64;
    turn.insert(
        measure,
        attempts
            .into_iter()
            .flatten()
            .collect::<Times>()
            .percentile(50.0),
    );
}
