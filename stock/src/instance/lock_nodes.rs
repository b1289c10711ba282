//! The lock manager of an instance, and its in-process nodes.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use redlock::{Redlock, SimLink, SimNetwork, SimNode};
use url::Url;

use super::Mode;
use crate::settings::{LEASE, Settings, SettingsError};
use crate::store::LockNodes;

/// The number of in-process nodes, if no URLs are set.
const LOCAL_NODES: usize = 5;

/// The lease time in the demo. Restarted nodes vote again after about two seconds. With the usual ten seconds, only two
/// nodes could fail in a sale.
const DEMO_LEASE: Duration = Duration::from_secs(1);

/// The lock manager and its in-process nodes.
#[derive(Debug)]
pub struct Locks {
    /// The lock manager.
    pub redlock: Redlock,
    /// The in-process nodes. Empty if URLs are set.
    pub local: Vec<LocalNode>,
    urls: Vec<String>,
    lease: Duration,
}

impl Locks {
    /// Creates the lock manager, without connecting yet.
    pub(super) fn new(settings: &Settings, mode: Mode) -> Result<Self, SettingsError> {
        let urls = settings.nodes()?;
        let local: Vec<_> = match urls.len() {
            0 => (1..=LOCAL_NODES)
                .map(|number| LocalNode::new(number, mode))
                .collect(),
            _ => Vec::new(),
        };
        let lease = if mode == Mode::Demo && !local.is_empty() {
            DEMO_LEASE
        } else {
            LEASE
        };
        let builder = Redlock::builder().ttl(lease).max_ttl(lease).nodes(&urls);
        let builder = local
            .iter()
            .fold(builder, |builder, node| builder.node(node.handle()));
        let builder = builder.restart_guard(settings.redlock_restart_guard);
        let redlock = builder
            .build()
            .map_err(|error| SettingsError::of_nodes(&urls, error))?;
        Ok(Self {
            redlock,
            local,
            urls,
            lease,
        })
    }

    /// Waits until all leases are released on the nodes. False if that takes longer than `within`.
    pub(super) async fn release_all(&self, within: Duration) -> bool {
        let until = Instant::now() + within;
        // The holders are releasing their leases.
        while !self.redlock.leases(1).is_empty() {
            if Instant::now() >= until {
                return false;
            }
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        self.redlock
            .close(until.saturating_duration_since(Instant::now()))
            .await
    }

    /// Makes a lock manager for each single node, to check it. A slow node then delays only its own check.
    pub(crate) fn probes(&self, patience: Duration) -> Vec<Redlock> {
        let builder = || {
            Redlock::builder()
                .ttl(self.lease)
                .max_ttl(self.lease)
                .node_timeout(patience)
        };
        let builder = || builder().restart_guard(redlock::RestartGuard::Off);
        let named = self.urls.iter().map(|url| builder().nodes([url]));
        let local = self.local.iter().map(|node| builder().node(node.handle()));
        // These URLs were accepted before.
        named
            .chain(local)
            .filter_map(|builder| builder.build().ok())
            .collect()
    }
}

/// The lock nodes with these URLs, as instances compare them. Passwords are removed, because they may differ.
pub fn lock_nodes(urls: &[String]) -> LockNodes {
    if urls.is_empty() {
        return LockNodes::new(["in-process"], LEASE);
    }
    LockNodes::new(urls.iter().map(|url| identity(url)), LEASE)
}

fn identity(url: &str) -> String {
    let Ok(mut parsed) = Url::parse(url) else {
        return url.to_owned();
    };
    // This fails only for URLs without a host. They have no password.
    let _ = (parsed.set_password(None), parsed.set_username(""));
    parsed.into()
}

/// A lock node in this process.
#[derive(Debug)]
pub struct LocalNode {
    node: SimNode,
    /// The connections to it, which the demo can break. `None` in a service.
    ways: Option<Mutex<Vec<SimLink>>>,
}

impl LocalNode {
    fn new(number: usize, mode: Mode) -> Self {
        let ways = (mode == Mode::Demo).then(Mutex::default);
        Self {
            node: SimNode::new(format!("node-{number}")),
            ways,
        }
    }

    /// Opens another connection to it.
    fn handle(&self) -> SimNode {
        let Some(ways) = &self.ways else {
            return self.node.clone();
        };
        let mut ways = ways.lock().unwrap_or_else(PoisonError::into_inner);
        let handle = self.node.over(SimNetwork::new(), ways.len() as u64);
        ways.push(handle.link());
        handle
    }

    /// Drops everything that is sent to or by the node. Does nothing in a service.
    pub fn hang(&self) {
        self.set_network(&SimNetwork::new().loss(1.0));
    }

    /// Lets it answer again.
    pub fn resume(&self) {
        self.set_network(&SimNetwork::new());
        // Otherwise a client would notice the broken connection only seconds later.
        self.ways().iter().for_each(SimLink::reset);
    }

    /// Stops the node.
    pub fn kill(&self) {
        self.node.stop();
    }

    /// Starts the node, with or without its old data. A hanging node still hangs afterwards.
    pub fn restart(&self, keep_data: bool) {
        self.node.stop();
        self.node.start(keep_data);
        self.ways().iter().for_each(SimLink::reset);
    }

    /// Whether it runs.
    pub fn is_up(&self) -> bool {
        self.node.is_up()
    }

    fn set_network(&self, network: &SimNetwork) {
        self.ways().iter().for_each(|way| way.set(network.clone()));
    }

    fn ways(&self) -> Vec<SimLink> {
        self.ways
            .as_ref()
            .map(|ways| ways.lock().unwrap_or_else(PoisonError::into_inner).clone())
            .unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_are_the_same_with_any_password() {
        assert_eq!(
            identity("redis://me:one@a:1/2"),
            identity("redis://:two@a:1/2")
        );
        assert_ne!(identity("redis://a:1/2"), identity("redis://a:1/3"));
        assert_ne!(identity("redis://a:1"), identity("redis://b:1"));
    }
}
