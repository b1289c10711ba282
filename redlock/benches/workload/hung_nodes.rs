//! Free locks while a minority of the nodes hangs. Their connections stay open, and nothing
//! responds.

use super::cycles::cycles;
use super::{Bench, Report, connect};
use crate::contender::Kind;

const KINDS: [Kind; 3] = [Kind::Redlock, Kind::Bare, Kind::Rslock];
const FLEETS: [usize; 2] = [3, 5];

pub(super) async fn run(bench: &Bench, report: &mut Report<'_>) -> anyhow::Result<()> {
    for nodes in FLEETS {
        let hung = nodes / 2;
        let contenders = connect(&KINDS, &bench.servers.urls()[..nodes], false).await?;
        for round in 0..bench.args.rounds as usize {
            for (kind, contender) in &contenders {
                // Uses the healthy nodes first, so that the contender has forgotten the last fault.
                contender.warm_up().await?;
                // Other nodes hang in each round.
                for node in round..round + hung {
                    bench.servers.pause(node % nodes).await?;
                }
                let figures = cycles(contender, bench.args.seconds).await?;
                report.add(&format!("{hung} of {nodes}"), *kind, figures.turn());
                bench.servers.resume().await?;
                contender.settle().await;
                bench.clear(*kind).await?;
            }
        }
    }
    Ok(())
}
