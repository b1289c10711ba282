//! How long one task waits for free locks.

use super::Bench;
use super::cycles::cycles;
use crate::contender::{Kind, etcd};
use crate::sheet::{Sheet, Turn};
use crate::table::{Report, Row, Unit};

const KINDS: [Kind; 6] = [
    Kind::Redlock,
    Kind::Floor,
    Kind::PlainScript,
    Kind::Scripts,
    Kind::Rslock,
    Kind::Etcd,
];
const PROCESSOR: &str = "client CPU a cycle";
const NODE: &str = "node CPU a cycle";
const MEASURES: [&str; 6] = [
    "acquire p50",
    "acquire p99",
    "release p50",
    "release p99",
    PROCESSOR,
    NODE,
];

pub(super) async fn run(bench: &Bench, report: &mut Report) -> anyhow::Result<()> {
    let kinds = if etcd::is_installed() {
        &KINDS[..]
    } else {
        &KINDS[..5]
    };
    let contenders = bench.connect(kinds).await?;
    let mut sheet = Sheet::default();
    for _ in 0..bench.args.rounds {
        for (kind, contender) in &contenders {
            let before = bench.servers.served().await?.processor;
            let cycles = cycles(contender, bench.args.seconds).await?;
            let served = bench.servers.served().await?.processor - before;
            sheet.add(
                *kind,
                Turn::from([
                    ("acquire p50", cycles.acquire.percentile(50.0)),
                    ("acquire p99", cycles.acquire.percentile(99.0)),
                    ("release p50", cycles.release.percentile(50.0)),
                    ("release p99", cycles.release.percentile(99.0)),
                    (PROCESSOR, cycles.processor),
                    (NODE, served / f64::from(cycles.count)),
                ]),
            );
            contender.settle().await;
            bench.clear(*kind, report).await?;
        }
    }
    for measure in MEASURES {
        for &kind in kinds {
            let row = Row::new(measure, kind, sheet.median(kind, measure), Unit::Seconds);
            let row = row.ratio(
                sheet.ratio((kind, measure), (Kind::Rslock, measure)),
                "rslock",
            );
            report.rows.push(row);
        }
    }
    report.notes.push(match kinds.len() {
        6 => "etcd: three nodes, and each request is on two disks before it is answered".to_owned(),
        _ => "etcd is not installed (Debian: etcd-server), and left out".to_owned(),
    });
    Ok(())
}
