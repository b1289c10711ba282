//! The plan for a change of all lock nodes, by the steps of the manual.

use std::time::Duration;

use crate::faults::Fault;
use crate::faults::client::{How, MemberFault};
use crate::faults::node_list::{Adoption, TwoHolders};
use crate::plan::Step;
use crate::scenario::stock::{DATABASE, StockWorld};

/// The same steps every time. While two lists are in use, each instance is paused once, and finds
/// the changes of the other one when it continues.
pub(super) fn plan(world: &StockWorld, _seed: u64, _length: Duration) -> Vec<Step> {
    let nodes = &world.nodes.nodes;
    let half = nodes.len() / 2;
    let adoption = Adoption {
        database: world.database.url(DATABASE),
        nodes: world.nodes.urls().split_off(half),
    };
    let two_holders = TwoHolders {
        old: nodes[0].clone(),
        new: nodes[half].clone(),
    };
    let instance = |number: usize, how| MemberFault {
        member: world.instances[number].clone(),
        how,
    };
    vec![
        step(1_000..1_100, adoption),
        step(1_500..1_600, instance(0, How::Restart)),
        step(2_500..5_000, two_holders),
        step(5_000..5_500, instance(0, How::Pause)),
        step(6_000..6_500, instance(1, How::Pause)),
        step(8_000..8_100, instance(1, How::Restart)),
    ]
}

fn step(milliseconds: std::ops::Range<u64>, fault: impl Fault + 'static) -> Step {
    Step {
        lane: 0,
        at: Duration::from_millis(milliseconds.start),
        lasts: Duration::from_millis(milliseconds.end - milliseconds.start),
        fault: Box::new(fault),
    }
}
