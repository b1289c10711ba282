//! How long one task waits for free locks.

use super::comparison::{FLEETS, compare};
use super::free::Load;
use super::{Bench, Report};
use crate::contender::Kind;

pub(super) async fn run(bench: &Bench, report: &mut Report<'_>) -> anyhow::Result<()> {
    let others = [Kind::Rslock, Kind::Bare, Kind::PlainScript];
    let kinds = bench.args.ours_and(&others);
    for nodes in FLEETS {
        compare(bench, report, &kinds, Load::Lone, nodes).await?;
    }
    Ok(())
}
