//! Notices that a host of the URL leads to another cluster while the client stays with its own.
//!
//! The check only warns. It has connections of its own and a copy of the identity, so it has no
//! effect on where the client locks.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::task::AbortHandle;
use tokio::time::{sleep, timeout};

use super::{Cluster, find_known_server};
use crate::background;
use crate::clock::Clock;
use crate::node::redis::dial::Dialer;
use crate::node::redis::hosts::Address;
use crate::node::redis::whole_cluster::host::Host;
use crate::node::redis::whole_cluster::hosts::Hosts;
use crate::node::redis::whole_cluster::identity::{self, ClusterIdentity};

/// How long to wait after an answer from another cluster before checking the hosts. A former
/// primary that has just woken up or restarted looks like another cluster until it learns of the
/// failover.
const CHECK_DELAY_AFTER_FOREIGN_RESPONSE: Duration = Duration::from_secs(1);
/// How often one of the hosts is asked while nothing is wrong. A host name can come to lead to
/// another cluster without any connection breaking.
const ROUTINE_CHECK_INTERVAL: Duration = Duration::from_mins(1);
/// How often the check is repeated until all hosts pass.
const RECHECK_INTERVAL: Duration = Duration::from_secs(10);
/// How long a check waits for a host that is silent, if no other host belongs to another cluster.
const SILENT_HOST_TIMEOUT: Duration = Duration::from_secs(4);
/// How long to wait before concluding that the client is staying with its cluster. Moving to
/// another cluster takes about a second.
const CLUSTER_SWITCH_TIMEOUT: Duration = Duration::from_secs(2);

/// A task that checks the URL's hosts whenever a server turns out not to match `identity`, on the
/// client's connections or in a routine check. It ends when this value is dropped.
pub(super) struct HostCheck {
    identity: Arc<ClusterIdentity>,
    task: Option<AbortHandle>,
}

impl HostCheck {
    pub(super) fn start(
        cluster: &Cluster,
        identity: Arc<ClusterIdentity>,
        dialer: Arc<Dialer>,
    ) -> Self {
        let seeds = cluster.url.seeds.clone();
        let warnings = Arc::clone(&cluster.warnings);
        let watched = Arc::clone(&identity);
        warnings.set_foreign_host(None);
        let checking = async move {
            let new_hosts = || {
                let snapshot = Arc::new(watched.detached_copy());
                Hosts::new(&seeds, Arc::clone(&dialer), snapshot)
            };
            loop {
                tokio::select! {
                    () = watched.wait_for_foreign_response() => {}
                    () = wait_for_foreign_seed(seeds.len(), new_hosts) => {}
                }
                let mut foreign_at = Some(Clock::System.now());
                sleep(CHECK_DELAY_AFTER_FOREIGN_RESPONSE).await;
                loop {
                    let is_in_use = foreign_at.is_some() && watched.last_verified_at() > foreign_at;
                    let asked_at = Clock::System.now();
                    let finding = check_hosts(new_hosts(), is_in_use).await;
                    foreign_at = match finding {
                        HostCheckResult::ForeignHost(_) | HostCheckResult::WouldMove => {
                            Some(asked_at)
                        }
                        HostCheckResult::AllPass | HostCheckResult::Unclear => None,
                    };
                    warnings.set_foreign_host(match &finding {
                        HostCheckResult::ForeignHost(host) => Some(host),
                        _ => None,
                    });
                    if matches!(finding, HostCheckResult::AllPass) {
                        break;
                    }
                    sleep(RECHECK_INTERVAL).await;
                }
            }
        };
        let task = background::spawn(Clock::System, checking);
        Self { identity, task }
    }

    pub(super) fn is_for(&self, identity: &Arc<ClusterIdentity>) -> bool {
        Arc::ptr_eq(&self.identity, identity)
    }
}

impl Drop for HostCheck {
    fn drop(&mut self) {
        if let Some(task) = &self.task {
            task.abort();
        }
    }
}

/// The result of one check of the URL's hosts.
enum HostCheckResult {
    AllPass,
    /// This host belongs to another cluster, and the client stays with its own.
    ForeignHost(Address),
    /// A host belongs to another cluster, and the client would move there.
    WouldMove,
    /// A host has failed.
    Unclear,
}

/// Waits until one of the URL's `count` hosts belongs to another cluster. Asks them in turn, one in
/// each interval, over a new connection.
async fn wait_for_foreign_seed(count: usize, new_hosts: impl Fn() -> Hosts) {
    for number in (0..count).cycle() {
        sleep(ROUTINE_CHECK_INTERVAL).await;
        let hosts = new_hosts();
        let response = timeout(SILENT_HOST_TIMEOUT, hosts.seeds()[number].fetch_slots()).await;
        if matches!(response, Ok(Err(error)) if identity::is_foreign_cluster_error(&error)) {
            return;
        }
    }
}

/// Checks all hosts of the URL. The client's cluster `is_in_use` if it has responded on the
/// client's own connections since another cluster last turned up. The client then stays even if no
/// new connection reaches its cluster, as when the servers announce the name that was repointed.
async fn check_hosts(hosts: Hosts, is_in_use: bool) -> HostCheckResult {
    let found = timeout(
        SILENT_HOST_TIMEOUT,
        ask_seeds_until_one_is_foreign(hosts.seeds()),
    )
    .await;
    let finding = found.unwrap_or(HostCheckResult::Unclear);
    if matches!(finding, HostCheckResult::ForeignHost(_)) {
        let known = timeout(CLUSTER_SWITCH_TIMEOUT, find_known_server(&hosts)).await;
        if matches!(known, Ok(None)) && !is_in_use {
            return HostCheckResult::WouldMove;
        }
    }
    finding
}

/// Asks all `seeds` for their slots, until one turns out to belong to another cluster.
async fn ask_seeds_until_one_is_foreign(seeds: &[Arc<Host>]) -> HostCheckResult {
    let ask = |number: usize| async move { (number, seeds[number].fetch_slots().await) };
    let mut asking: FuturesUnordered<_> = (0..seeds.len()).map(ask).collect();
    let mut finding = HostCheckResult::AllPass;
    while let Some((number, response)) = asking.next().await {
        match response {
            Ok(_) => {}
            Err(error) if identity::is_foreign_cluster_error(&error) => {
                return HostCheckResult::ForeignHost(seeds[number].address());
            }
            Err(_) => finding = HostCheckResult::Unclear,
        }
    }
    finding
}
