//! How long one task waits for free locks.

use super::comparison::{FLEETS, compare};
use super::free::Load;
use super::{Bench, Report};
use crate::contender::{Kind, etcd};

pub(super) async fn run(bench: &Bench, report: &mut Report<'_>) -> anyhow::Result<()> {
    for nodes in FLEETS {
        let others = [Kind::Rslock, Kind::Bare, Kind::PlainScript];
        let mut kinds = bench.args.ours_and(&others);
        if nodes == etcd::NODES && etcd::is_installed() {
            kinds.push(Kind::Etcd);
        }
        compare(bench, report, &kinds, Load::Lone, nodes).await?;
    }
    Ok(())
}
