//! Finds the client's cluster for a new connection, starting from the hosts in the URL.

mod host_check;

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use tokio::time::{sleep, timeout};

use self::host_check::HostCheck;
use super::host::Host;
use super::hosts::Hosts;
use super::identity::{self, ClusterIdentity};
use super::slots::SlotMap;
use super::warnings::Warnings;
use crate::clock::Clock;
use crate::error::NodeError;
use crate::mutex::Mutex;
use crate::node::Warning;
use crate::node::connection::ConnectProgress;
use crate::node::redis::advice::ServerRole;
use crate::node::redis::dial::Dialer;
use crate::node::redis::grace_period::{GracePeriod, TIME_CHECK_INTERVAL};
use crate::node::redis::hosts::{HostFailure, combine_failures};
use crate::node::redis::url::ClusterUrl;

/// How long the other hosts may take to report the slots, once one host has rejected the client
/// permanently.
const OTHER_HOSTS_TIMEOUT_AFTER_REJECTION: Duration = Duration::from_secs(1);

const FOREIGN_HOST_MESSAGE: &str =
    "a host of the URL belongs to another cluster, and the known servers do not respond";

/// The cluster of one node. It outlives the node's connections.
pub(in crate::node::redis) struct Cluster {
    url: ClusterUrl,
    identity: Mutex<Arc<ClusterIdentity>>,
    /// The check of the URL's hosts against the cluster that the client most recently used or
    /// looked for.
    host_check: Mutex<Option<HostCheck>>,
    pub(super) warnings: Arc<Warnings>,
}

/// The first server of a cluster that responded, and the slot map that it reported.
pub(super) struct EntryPoint {
    pub(super) home: Arc<Host>,
    pub(super) slots: SlotMap,
}

impl Cluster {
    pub(in crate::node::redis) fn new(url: ClusterUrl) -> Self {
        Self {
            identity: Mutex::default(),
            host_check: Mutex::new(None),
            warnings: Arc::new(Warnings::new(url.name.shown.clone())),
            url,
        }
    }

    pub(in crate::node::redis) fn warnings(&self) -> Arc<[Warning]> {
        self.warnings.current()
    }

    /// Makes later connections look for the cluster with this `identity`.
    pub(super) fn pin_to_identity(&self, identity: Arc<ClusterIdentity>, dialer: &Arc<Dialer>) {
        *self.identity.lock() = Arc::clone(&identity);
        self.start_host_check(identity, dialer);
    }

    /// Asks for the slots over new connections. Stays with the known cluster, unless none of its
    /// servers responds and the URL leads to another one.
    pub(super) async fn discover(
        &self,
        dialer: &Arc<Dialer>,
        progress: &ConnectProgress,
    ) -> Result<(Hosts, EntryPoint), NodeError> {
        progress
            .set_tls_advice(dialer.tls_advice(ServerRole::ClusterHost, self.url.seeds[0].addr()));
        let hosts_of = |identity| Hosts::new(&self.url.seeds, Arc::clone(dialer), identity);
        let hosts = hosts_of(Arc::clone(&self.identity.lock()));
        self.start_host_check(hosts.identity(), dialer);
        match ask_seeds(hosts.seeds(), &self.url).await {
            Err(error) if identity::is_foreign_cluster_error(&error) => {}
            result => return Ok((hosts, result?)),
        }
        progress.set_timeout_message(FOREIGN_HOST_MESSAGE.to_owned());
        if let Some(entry) = find_known_server(&hosts).await {
            return Ok((hosts, entry));
        }
        // Start over with an empty identity. The old connections keep the old one, so they never
        // mix the two clusters.
        let hosts = hosts_of(Arc::default());
        let entry = ask_seeds(hosts.seeds(), &self.url).await?;
        self.start_host_check(hosts.identity(), dialer);
        self.warnings.record_cluster_switch();
        Ok((hosts, entry))
    }

    /// Starts a background check that warns if a host in the URL does not belong to the cluster
    /// with this `identity`.
    fn start_host_check(&self, identity: Arc<ClusterIdentity>, dialer: &Arc<Dialer>) {
        let mut check = self.host_check.lock();
        if !check.as_ref().is_some_and(|check| check.is_for(&identity)) {
            *check = Some(HostCheck::start(self, identity, Arc::clone(dialer)));
        }
    }
}

/// Returns the first response of the known cluster, or `None` once its servers count as gone.
async fn find_known_server(hosts: &Hosts) -> Option<EntryPoint> {
    let identity = hosts.identity();
    tokio::select! {
        biased;
        entry = first_entry_point_of_known_cluster(hosts.hosts_at_then_seeds(&identity.members())) => entry,
        () = wait_until_known_servers_gone(&identity, hosts.seeds()) => None,
    }
}

/// Returns the first response of `seeds`. Fails at once if one of them belongs to another cluster.
async fn ask_seeds(seeds: &[Arc<Host>], url: &ClusterUrl) -> Result<EntryPoint, NodeError> {
    let ask = |number: usize| async move { (number, fetch_entry_point(&seeds[number]).await) };
    let mut asking: FuturesUnordered<_> = (0..seeds.len()).map(ask).collect();
    let silent = |seed: &Arc<Host>| HostFailure::no_response("host", seed.info());
    let mut failures: Vec<_> = seeds.iter().map(silent).collect();
    let mut limit = Duration::MAX;
    while let Ok(Some((number, result))) = timeout(limit, asking.next()).await {
        let error = match result {
            Err(error) if !identity::is_foreign_cluster_error(&error) => error,
            result => return result,
        };
        if error.is_lasting() {
            limit = OTHER_HOSTS_TIMEOUT_AFTER_REJECTION;
        }
        failures[number] = HostFailure::new("host", seeds[number].info(), error);
    }
    let failures = Vec::from_iter(
        failures
            .into_iter()
            .map(|failure| failure.of_node(&url.name)),
    );
    Err(combine_failures(&failures))
}

async fn first_entry_point_of_known_cluster(hosts: Vec<Arc<Host>>) -> Option<EntryPoint> {
    let keep_asking = async |host: Arc<Host>| {
        loop {
            match fetch_entry_point(&host).await {
                Ok(entry) => return entry,
                Err(_) => sleep(TIME_CHECK_INTERVAL).await,
            }
        }
    };
    let mut asking: FuturesUnordered<_> = hosts.into_iter().map(keep_asking).collect();
    asking.next().await
}

/// Waits until no server of `identity` has given a passing answer for a second, on any connection.
async fn wait_until_known_servers_gone(identity: &ClusterIdentity, seeds: &[Arc<Host>]) {
    // A host of the URL that is merely silent may still belong to the known cluster, which other
    // clients may be using.
    join_all(seeds.iter().map(|seed| seed.connection())).await;
    let mut grace_period = GracePeriod::new(Clock::System.now());
    while !grace_period.is_over(Clock::System.now()) {
        sleep(TIME_CHECK_INTERVAL).await;
        if let Some(seen_at) = identity.last_verified_at() {
            grace_period.postpone_start_to(seen_at);
        }
    }
}

async fn fetch_entry_point(host: &Arc<Host>) -> Result<EntryPoint, NodeError> {
    let slots = host.fetch_slots().await?;
    let home = Arc::clone(host);
    Ok(EntryPoint { home, slots })
}
