//! The throughput of many tasks with free names.

use super::comparison::{FLEETS, compare};
use super::free::Load;
use super::tasks::Habit;
use super::{Bench, Report};
use crate::contender::Kind;

pub(super) async fn run(bench: &Bench, report: &mut Report<'_>) -> anyhow::Result<()> {
    let kinds = bench.args.ours_and(&[Kind::Rslock, Kind::Bare]);
    for nodes in FLEETS {
        let load = Load::Many(Habit::NewNames);
        compare(bench, report, &kinds, load, nodes).await?;
    }
    Ok(())
}

/// Measures whether this crate keeps its rate when it is used in other ways.
pub(super) async fn run_habits(bench: &Bench, report: &mut Report<'_>) -> anyhow::Result<()> {
    let kinds = bench.args.ours_and(&[]);
    for nodes in FLEETS {
        for habit in [
            Habit::RecurringNames,
            Habit::TryLock,
            Habit::DroppedGuards,
            Habit::SeveralTtls,
        ] {
            compare(bench, report, &kinds, Load::Many(habit), nodes).await?;
        }
    }
    Ok(())
}
