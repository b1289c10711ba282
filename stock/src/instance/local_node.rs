//! Lock nodes in this process, for SQLite and for the demo.

use redlock::internals::Mutex;
use redlock::{SimLink, SimNetwork, SimNode};

use super::config::Mode;

/// A lock node in this process.
#[derive(Debug)]
pub struct LocalNode {
    node: SimNode,
    /// The connections to the node, which the demo can break. `None` in a service.
    links: Option<Mutex<Vec<SimLink>>>,
    /// The simulated network conditions, which apply to existing and future connections.
    network: Mutex<SimNetwork>,
}

impl LocalNode {
    pub(super) fn new(number: usize, mode: Mode) -> Self {
        let links = (mode == Mode::Demo).then(Mutex::default);
        Self {
            node: SimNode::new(format!("node-{number}")),
            links,
            network: Mutex::new(SimNetwork::new()),
        }
    }

    /// Opens a new connection to the node.
    pub(super) fn connect(&self) -> SimNode {
        let Some(links) = &self.links else {
            return self.node.clone();
        };
        let mut links = links.lock();
        let handle = self
            .node
            .over(self.network.lock().clone(), links.len() as u64);
        links.push(handle.link());
        handle
    }

    /// Drops everything that is sent to or by the node. Does nothing in a service.
    pub fn hang(&self) {
        self.set_network(&SimNetwork::new().loss(1.0));
    }

    /// Lets the node respond again.
    pub fn resume(&self) {
        self.set_network(&SimNetwork::new());
        // Reset the connections, because a client would otherwise take seconds to notice that they
        // are broken.
        self.links().iter().for_each(SimLink::reset);
    }

    /// Stops the node.
    pub fn kill(&self) {
        self.node.stop();
    }

    /// Starts the node, with or without its old data. A hanging node still hangs afterwards.
    pub fn restart(&self, keep_data: bool) {
        self.node.stop();
        self.node.start(keep_data);
        self.links().iter().for_each(SimLink::reset);
    }

    /// Whether the node is running.
    pub fn is_up(&self) -> bool {
        self.node.is_up()
    }

    fn set_network(&self, network: &SimNetwork) {
        *self.network.lock() = network.clone();
        self.links()
            .iter()
            .for_each(|link| link.set(network.clone()));
    }

    fn links(&self) -> Vec<SimLink> {
        self.links
            .as_ref()
            .map(|links| links.lock().clone())
            .unwrap_or_default()
    }
}
