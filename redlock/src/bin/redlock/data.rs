//! Keys that never expire. They are no leases, but probably the data of an application.

use redlock::{Inspection, NodeState};

/// Whether the node has a key that never expires.
pub(crate) fn is_data(state: &NodeState) -> bool {
    matches!(
        state,
        NodeState::Held {
            remaining: None,
            ..
        }
    )
}

/// On how many nodes the key never expires.
fn count(inspection: &Inspection) -> usize {
    let nodes = inspection.nodes.iter();
    nodes.filter(|node| is_data(&node.state)).count()
}

/// Whether so many nodes have such a key that the others are no quorum.
pub(crate) fn blocks_quorum(inspection: &Inspection) -> bool {
    2 * count(inspection) >= inspection.nodes.len()
}
