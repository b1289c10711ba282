//! Managers over simulated nodes, each of which stands for a process.

use std::time::Duration;

use redlock::{Redlock, SimLink, SimNetwork, SimNode};

use crate::support::millis;

/// The time that a message takes in each direction.
pub(crate) const LATENCY: Duration = millis(1);

pub(crate) fn three_nodes() -> [SimNode; 3] {
    ["a", "b", "c"].map(SimNode::new)
}

/// Returns a manager whose random choices follow from `seed`.
pub(crate) fn process(nodes: &[SimNode], seed: u64) -> Redlock {
    linked_process(nodes, seed).0
}

/// The same, with its networks.
pub(crate) fn linked_process(nodes: &[SimNode], seed: u64) -> (Redlock, Vec<SimLink>) {
    let network = || SimNetwork::new().latency(LATENCY..=LATENCY);
    let handles: Vec<_> = nodes.iter().map(|it| it.over(network(), seed)).collect();
    let links = handles.iter().map(SimNode::link).collect();
    let builder = Redlock::builder().nodes(handles);
    let builder = builder.owner(format!("process {seed}")).simulation(seed);
    (builder.build().unwrap(), links)
}

/// Cuts a manager off from these nodes without notice, as if its process or they were gone.
pub(crate) fn cut_off(links: &[SimLink]) {
    for link in links {
        link.set(SimNetwork::new().loss(1.0));
    }
}
