//! Finds the client's cluster for a new connection, beginning with the hosts of the URL.

mod host_check;

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};

use self::host_check::HostCheck;
use super::host::Host;
use super::hosts::Hosts;
use super::identity::{self, Identity};
use super::slots::Slots;
use super::warnings::Warnings;
use crate::clock::Clock;
use crate::error::NodeError;
use crate::node::Warning;
use crate::node::connection::Progress;
use crate::node::redis::dial::Dialer;
use crate::node::redis::hosts::{Failure, combined};
use crate::node::redis::patience::{Patience, TICK};
use crate::node::redis::url::cluster::ClusterUrl;

/// How long the other hosts may take to tell the slots, after one host has rejected the client for
/// good.
const OTHER_HOSTS: Duration = Duration::from_secs(1);

const UNDECIDED: &str =
    "a host of the URL belongs to another cluster, and the known servers do not respond";

/// The cluster of one node. It outlives the node's connections.
pub(in crate::node::redis) struct Cluster {
    url: ClusterUrl,
    identity: Mutex<Arc<Identity>>,
    /// Belongs to the cluster that the client has used or looked for last.
    host_check: Mutex<Option<HostCheck>>,
    pub(super) warnings: Arc<Warnings>,
}

/// The first response of a cluster.
pub(super) struct Entry {
    /// The server that has responded.
    pub(super) home: Arc<Host>,
    pub(super) slots: Slots,
}

impl Cluster {
    pub(in crate::node::redis) fn new(url: ClusterUrl) -> Self {
        Self {
            identity: Mutex::default(),
            host_check: Mutex::new(None),
            warnings: Arc::new(Warnings::new(url.name.clone())),
            url,
        }
    }

    pub(in crate::node::redis) fn warnings(&self) -> Arc<[Warning]> {
        self.warnings.current()
    }

    /// Makes later connections look for the cluster with this `identity`.
    pub(super) fn stay_with(&self, identity: Arc<Identity>, dialer: &Arc<Dialer>) {
        *self.identity.lock() = Arc::clone(&identity);
        self.check_hosts_against(identity, dialer);
    }

    /// Asks for the slots over new connections. Stays with the known cluster, unless none of its
    /// servers responds and the URL leads to another one.
    pub(super) async fn find(
        &self,
        dialer: &Arc<Dialer>,
        progress: &Progress,
    ) -> Result<(Hosts, Entry), NodeError> {
        let hosts_of = |identity| Hosts::new(&self.url.seeds, Arc::clone(dialer), identity);
        let hosts = hosts_of(Arc::clone(&self.identity.lock()));
        self.check_hosts_against(hosts.identity(), dialer);
        match ask_seeds(hosts.seeds()).await {
            Err(error) if identity::is_foreign(&error) => {}
            outcome => return Ok((hosts, outcome?)),
        }
        progress.explain(UNDECIDED.to_owned());
        if let Some(entry) = find_known_server(&hosts).await {
            return Ok((hosts, entry));
        }
        // The former connections keep the former identity, so they never mix the two clusters.
        let hosts = hosts_of(Arc::default());
        let entry = ask_seeds(hosts.seeds()).await?;
        self.check_hosts_against(hosts.identity(), dialer);
        self.warnings.record_move();
        Ok((hosts, entry))
    }

    /// Warns from now on if a host of the URL does not belong to the cluster with this `identity`.
    fn check_hosts_against(&self, identity: Arc<Identity>, dialer: &Arc<Dialer>) {
        let mut check = self.host_check.lock();
        if !check.as_ref().is_some_and(|check| check.is_for(&identity)) {
            *check = Some(HostCheck::start(self, identity, Arc::clone(dialer)));
        }
    }
}

/// Returns the first response of the known cluster, or `None` once its servers count as gone.
async fn find_known_server(hosts: &Hosts) -> Option<Entry> {
    let identity = hosts.identity();
    tokio::select! {
        biased;
        entry = ask_until_one_passes(hosts.with_seeds(&identity.members())) => entry,
        () = until_gone(&identity, hosts.seeds()) => None,
    }
}

/// Returns the first response of `seeds`. Fails at once if one of them belongs to another cluster.
async fn ask_seeds(seeds: &[Arc<Host>]) -> Result<Entry, NodeError> {
    let ask = |number: usize| async move { (number, enter_at(&seeds[number]).await) };
    let mut asking: FuturesUnordered<_> = (0..seeds.len()).map(ask).collect();
    let silent = |seed: &Arc<Host>| Failure::silent("host", seed.info());
    let mut failures: Vec<_> = seeds.iter().map(silent).collect();
    let mut limit = Duration::MAX;
    while let Ok(Some((number, outcome))) = timeout(limit, asking.next()).await {
        let error = match outcome {
            Err(error) if !identity::is_foreign(&error) => error,
            outcome => return outcome,
        };
        if error.is_lasting() {
            limit = OTHER_HOSTS;
        }
        failures[number] = Failure::new("host", seeds[number].info(), error);
    }
    Err(combined(&failures))
}

async fn ask_until_one_passes(hosts: Vec<Arc<Host>>) -> Option<Entry> {
    let keep_asking = async |host: Arc<Host>| {
        loop {
            match enter_at(&host).await {
                Ok(entry) => return entry,
                Err(_) => sleep(TICK).await,
            }
        }
    };
    let mut asking: FuturesUnordered<_> = hosts.into_iter().map(keep_asking).collect();
    asking.next().await
}

/// Waits until no server of `identity` has given a passing answer for a second, on any connection.
async fn until_gone(identity: &Identity, seeds: &[Arc<Host>]) {
    // A host of the URL that is merely silent may still belong to the known cluster, which other
    // clients may be using.
    join_all(seeds.iter().map(|seed| seed.connection())).await;
    let mut patience = Patience::new(Clock::System.now());
    while !patience.is_over(Clock::System.now()) {
        sleep(TICK).await;
        if let Some(seen_at) = identity.seen_at() {
            patience.not_before(seen_at);
        }
    }
}

async fn enter_at(host: &Arc<Host>) -> Result<Entry, NodeError> {
    let slots = host.slots().await?;
    let home = Arc::clone(host);
    Ok(Entry { home, slots })
}
