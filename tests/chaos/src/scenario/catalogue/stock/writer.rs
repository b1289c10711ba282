//! The plans for the faults of the writer.

use std::time::Duration;

use super::SECOND;
use crate::faults::Fault;
use crate::faults::node::{How as NodeHow, NodeFault};
use crate::plan::Step;
use crate::scenario::stock::StockWorld;
use crate::scenario::stock::writer::{How, Restock, WriterFault};

/// The faults of the writer, each with the second of its start. Each lasts long enough for the
/// writer to be passed over.
const WRITER: [(u32, How, Restock); 8] = [
    (3, How::CutOffFromDatabase, Restock::AtTheEnd),
    (9, How::Frozen, Restock::Before),
    (14, How::CutOffFromDatabase, Restock::AtTheEnd),
    (20, How::CutOffFromInstances, Restock::AtTheEnd),
    (25, How::Frozen, Restock::AtTheEnd),
    (30, How::ShutDown, Restock::Before),
    (35, How::CutOffFromDatabase, Restock::AtTheEnd),
    (40, How::Killed, Restock::Before),
];

/// The same steps every time. Lock nodes fail meanwhile: a minority, a majority, and the data of
/// all.
pub(super) fn plan(world: &StockWorld, _seed: u64, _length: Duration) -> Vec<Step> {
    let mut steps = Vec::new();
    for (second, how, restock) in WRITER {
        steps.push(step(
            0,
            second,
            2_500,
            WriterFault::new(world, how, restock),
        ));
    }
    for (index, node) in world.nodes.nodes.iter().enumerate() {
        let lane = 1 + index;
        let fault = |how| NodeFault {
            node: node.clone(),
            how,
        };
        if index < 2 {
            steps.push(step(lane, 8, 4_000, fault(NodeHow::KillAndForget)));
        }
        if index < 3 {
            steps.push(step(lane, 26, 3_000, fault(NodeHow::Stop)));
        }
        for second in [21, 36, 42] {
            steps.push(step(lane, second, 0, fault(NodeHow::Flush)));
        }
    }
    steps
}

/// The writer's link to the database becomes slow, and stays so for a while after the hand-over.
pub(super) fn slow_link(world: &StockWorld, _seed: u64, _length: Duration) -> Vec<Step> {
    let fault = WriterFault::new(world, How::FarFromDatabase, Restock::Before);
    vec![step(0, 1, 1_500, fault)]
}

fn step(lane: usize, second: u32, millis: u64, fault: impl Fault + 'static) -> Step {
    Step {
        lane,
        at: second * SECOND,
        lasts: Duration::from_millis(millis),
        fault: Box::new(fault),
    }
}
