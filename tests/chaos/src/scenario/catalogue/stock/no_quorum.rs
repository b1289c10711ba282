//! The plans in which the lock nodes lose their quorum.

use std::time::Duration;

use super::SECOND;
use crate::faults::client::{How, MemberFault};
use crate::faults::node::QuorumLoss;
use crate::plan::Step;
use crate::scenario::stock::StockWorld;

/// The quorum is gone from the first half second, and returns `healthy` before the end.
pub(super) fn outage(world: &StockWorld, length: Duration, healthy: Duration) -> Step {
    let at = SECOND / 2;
    Step {
        lane: 1,
        at,
        lasts: length.saturating_sub(at + healthy),
        fault: Box::new(QuorumLoss::new(&world.nodes.nodes)),
    }
}

/// Early in the outage, one instance is paused for long enough that the other takes over its work.
pub(super) fn plan(world: &StockWorld, seed: u64, length: Duration) -> Vec<Step> {
    let paused = MemberFault {
        member: world.instances[usize::from(seed % 2 == 1)].clone(),
        how: How::Pause,
    };
    let pause = Step {
        lane: 0,
        at: 2 * SECOND,
        lasts: SECOND,
        fault: Box::new(paused),
    };
    vec![outage(world, length, SECOND), pause]
}
