//! The servers that one connection to a cluster has used, by their addresses.

use std::collections::HashMap;
use std::sync::Arc;

use redis::ConnectionInfo;

use super::host::Host;
use super::identity::ClusterIdentity;
use crate::mutex::Mutex;
use crate::node::redis::dial::Dialer;
use crate::node::redis::hosts::Address;

/// The hosts of a URL, and the servers that the cluster has announced.
pub(super) struct Hosts {
    /// The hosts of the URL. There is at least one.
    seeds: Vec<Arc<Host>>,
    by_address: Mutex<HashMap<Address, Arc<Host>>>,
    dialer: Arc<Dialer>,
    identity: Arc<ClusterIdentity>,
}

impl Hosts {
    /// Creates a set of hosts that only connect to servers of the cluster with this `identity`.
    pub(super) fn new(
        seeds: &[ConnectionInfo],
        dialer: Arc<Dialer>,
        identity: Arc<ClusterIdentity>,
    ) -> Self {
        let host = |info: &ConnectionInfo| {
            Host::new(info.clone(), Arc::clone(&dialer), Arc::clone(&identity))
        };
        let seeds: Vec<_> = seeds.iter().map(host).collect();
        let by_address = seeds.iter().map(|seed| (seed.address(), Arc::clone(seed)));
        Self {
            by_address: Mutex::new(by_address.collect()),
            seeds,
            dialer,
            identity,
        }
    }

    pub(super) fn identity(&self) -> Arc<ClusterIdentity> {
        Arc::clone(&self.identity)
    }

    pub(super) fn seeds(&self) -> &[Arc<Host>] {
        &self.seeds
    }

    pub(super) fn get_or_add(&self, address: &Address) -> Arc<Host> {
        let mut by_address = self.by_address.lock();
        if let Some(host) = by_address.get(address) {
            return Arc::clone(host);
        }
        let info = address.to_connection_info(self.seeds[0].info());
        let host = Host::new(info, Arc::clone(&self.dialer), Arc::clone(&self.identity));
        by_address.insert(address.clone(), Arc::clone(&host));
        host
    }

    /// Returns the hosts at `addresses`, followed by the URL's hosts.
    pub(super) fn hosts_at_then_seeds(&self, addresses: &[Address]) -> Vec<Arc<Host>> {
        let hosts = addresses.iter().map(|address| self.get_or_add(address));
        hosts.chain(self.seeds.iter().cloned()).collect()
    }

    /// Forgets all servers but the `members`, which closes their connections.
    pub(super) fn retain(&self, members: &[Address]) {
        let mut by_address = self.by_address.lock();
        by_address.retain(|address, _| members.contains(address));
    }
}
