//! What the nodes of one manager know of each other.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::Notify;

use crate::clock::Clock;
use crate::failpoint::planted;
use crate::mutex::Mutex;
use crate::node::NodeInfo;
#[cfg(feature = "redis")]
use crate::node::shards::ShardGuard;
use crate::protocol::limits::{Limits, MIN_GUARD_FOR_LOST_KEYS};
use crate::protocol::restart::RestartGuard;

/// What the nodes of one manager know about each other: which server each one is connected to, and
/// how long a restarted node is kept from voting.
#[derive(Clone, Debug)]
pub struct Peers {
    pub(super) limits: Limits,
    /// The clock of the manager.
    pub(super) clock: Clock,
    guard: RestartGuard,
    /// Whether the manager takes no locks.
    is_observer: bool,
    ignores_lost_keys: bool,
    /// Whether the manager has only one node.
    pub(super) is_only_node: bool,
    servers: Arc<Mutex<BTreeMap<String, ServerReport>>>,
    /// Whether two of the `servers` have the same run id. Every acquire checks this, and the flag
    /// saves it from locking the mutex in the usual case.
    has_duplicates: Arc<AtomicBool>,
    moves: Arc<Notify>,
}

/// The latest report from a node's server.
#[derive(Debug)]
struct ServerReport {
    run_id: Option<String>,
    /// When the node reached its current server, relative to the other nodes. Lower is earlier.
    rank: u64,
    max_ttl: Duration,
}

impl Peers {
    pub(crate) fn new(limits: Limits, guard: RestartGuard, clock: Clock) -> Self {
        Self {
            limits,
            clock,
            guard,
            is_observer: false,
            ignores_lost_keys: false,
            is_only_node: false,
            servers: Arc::default(),
            has_duplicates: Arc::default(),
            moves: Arc::default(),
        }
    }

    /// Sets whether the manager is an observer, which takes no locks.
    pub(crate) fn with_observer(self, is_observer: bool) -> Self {
        Self {
            is_observer,
            ..self
        }
    }

    /// Sets whether nodes vote although they may have lost keys.
    pub(crate) fn ignoring_lost_keys(self, ignores_lost_keys: bool) -> Self {
        Self {
            ignores_lost_keys,
            ..self
        }
    }

    /// Whether the restart guard of a node depends on checks of its marker. On a whole cluster it
    /// always does, because only the script sees the uptime of a shard.
    pub(crate) fn uses_marker(&self, is_cluster: bool) -> bool {
        self.guard != RestartGuard::Off && (is_cluster || !self.ignores_lost_keys)
    }

    /// Whether a connection checks its node's marker by itself. An observer has no need to, and a
    /// check may write.
    pub(super) fn checks_marker(&self, is_cluster: bool) -> bool {
        self.uses_marker(is_cluster) && !self.is_observer
    }

    /// Notes how many `nodes` the manager has.
    pub(crate) fn with_node_count(self, nodes: usize) -> Self {
        Self {
            is_only_node: nodes == 1,
            ..self
        }
    }

    /// Returns this client's longest lease, which is reported to each node in
    /// [`Request::Info`](super::Request::Info). It is zero for an
    /// [observer](crate::Builder::observer).
    pub fn max_ttl(&self) -> Duration {
        if self.is_observer {
            Duration::ZERO
        } else {
            self.limits.max_ttl
        }
    }

    /// Returns how long a node is kept from voting after it starts, based on the longest lease that
    /// any node has reported. Returns `None` if the restart guard is off.
    pub fn restart_guard_period(&self) -> Option<Duration> {
        let reported = self.longer_max_ttl_of_other_clients().unwrap_or_default();
        self.limits.restart_guard_period(self.guard, reported)
    }

    /// Returns the restart guard for servers with hash slots, or `None` if it is off.
    #[cfg(feature = "redis")]
    pub(super) fn shard_guard(&self) -> Option<ShardGuard> {
        // A shard learns of other clients' longer leases from their own calls.
        let length = self.own_guard_for_lost_keys()?;
        Some(ShardGuard {
            length,
            announced_length: if self.is_observer {
                length.min(MIN_GUARD_FOR_LOST_KEYS)
            } else {
                length
            },
            ignores_lost_keys: self.ignores_lost_keys,
        })
    }

    /// Returns how long the restart guard lasts after lost keys, unless other clients prolong it.
    /// Returns `None` if it is off.
    pub(crate) fn own_guard_for_lost_keys(&self) -> Option<Duration> {
        let own = self
            .limits
            .restart_guard_period(self.guard, Duration::ZERO)?;
        Some(own.max(self.min_guard_for_lost_keys()))
    }

    /// Returns the least time for which a node that has lost keys is kept from voting.
    pub(crate) fn min_guard_for_lost_keys(&self) -> Duration {
        if self.guard == RestartGuard::MaxTtl && !self.ignores_lost_keys {
            MIN_GUARD_FOR_LOST_KEYS
        } else {
            Duration::ZERO
        }
    }

    /// Whether the restart guard is off, or shorter than its default.
    #[cfg(feature = "sentinel")]
    pub(super) fn has_short_restart_guard(&self) -> bool {
        self.restart_guard_period()
            < self
                .limits
                .restart_guard_period(RestartGuard::MaxTtl, Duration::ZERO)
    }

    /// Returns the signal that tells the leases that a node has moved to another primary.
    pub(crate) fn failover_signal(&self) -> Arc<Notify> {
        Arc::clone(&self.moves)
    }

    /// Returns the longest `max_ttl` of other clients, if it extends the restart guard.
    pub(super) fn longer_max_ttl_of_other_clients(&self) -> Option<Duration> {
        let servers = self.servers.lock();
        let reported = servers.values().map(|server| server.max_ttl).max()?;
        let counts = self.guard == RestartGuard::MaxTtl && !planted("max-ttl-of-others-ignored");
        (counts && reported > self.limits.max_ttl).then_some(reported)
    }

    /// Records what the node called `name` reports about itself.
    pub fn meet(&self, name: &str, info: &NodeInfo) {
        let mut servers = self.servers.lock();
        let rank = match servers.get(name) {
            Some(known) if known.run_id == info.run_id => known.rank,
            _ => servers
                .values()
                .map(|server| server.rank + 1)
                .max()
                .unwrap_or(0),
        };
        let server = ServerReport {
            run_id: info.run_id.clone(),
            rank,
            max_ttl: info.max_ttl.unwrap_or_default(),
        };
        servers.insert(name.to_owned(), server);
        let mut run_ids = servers.values().filter_map(|server| server.run_id.as_ref());
        let mut seen = BTreeSet::new();
        let are_distinct = run_ids.all(|run_id| seen.insert(run_id));
        self.has_duplicates.store(!are_distinct, Ordering::Release);
    }

    /// Returns another node that is the same server as the one called `name`, and reached that
    /// server first.
    pub(super) fn earlier_duplicate_of(&self, name: &str) -> Option<String> {
        let servers = self.servers.lock();
        let own = servers.get(name).filter(|own| own.run_id.is_some())?;
        let is_earlier =
            |server: &ServerReport| server.run_id == own.run_id && server.rank < own.rank;
        let earlier = servers.iter().find(|(_, server)| is_earlier(server));
        earlier.map(|(other, _)| other.clone())
    }

    /// Returns another node that is the same server as the one called `name`.
    pub fn duplicate_of(&self, name: &str) -> Option<String> {
        if !self.has_duplicates.load(Ordering::Acquire) {
            return None;
        }
        let servers = self.servers.lock();
        let run_id = servers.get(name)?.run_id.as_ref()?;
        let duplicate = servers
            .iter()
            .find(|(other, server)| *other != name && server.run_id.as_ref() == Some(run_id));
        duplicate.map(|(other, _)| other.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peers() -> Peers {
        let second = Duration::from_secs(1);
        let limits = Limits {
            ttl: second,
            max_ttl: 10 * second,
            node_timeout: second,
            longest_node_timeout: second,
            drift_factor: 0.0,
            remember: None,
        };
        Peers::new(limits, RestartGuard::MaxTtl, Clock::System)
    }

    fn server(run_id: &str) -> NodeInfo {
        NodeInfo {
            run_id: Some(run_id.to_owned()),
            ..NodeInfo::default()
        }
    }

    #[test]
    fn urls_with_the_same_run_id_are_duplicates_until_one_reaches_another_server() {
        let peers = peers();
        peers.meet("redis://127.0.0.1:1", &server("a"));
        peers.meet("redis://10.0.0.2:1", &server("b"));
        assert_eq!(peers.duplicate_of("redis://127.0.0.1:1"), None);
        peers.meet("redis://localhost:1", &server("a"));
        let duplicate = peers.duplicate_of("redis://127.0.0.1:1");
        assert_eq!(duplicate.as_deref(), Some("redis://localhost:1"));
        assert_eq!(peers.duplicate_of("redis://10.0.0.2:1"), None);
        peers.meet("redis://localhost:1", &server("c"));
        assert_eq!(peers.duplicate_of("redis://127.0.0.1:1"), None);
    }

    #[test]
    fn nodes_without_a_run_id_are_not_reported_as_duplicates() {
        let peers = peers();
        peers.meet("redis://10.0.0.1:1", &NodeInfo::default());
        peers.meet("redis://10.0.0.2:1", &NodeInfo::default());
        assert_eq!(peers.duplicate_of("redis://10.0.0.1:1"), None);
        assert_eq!(peers.earlier_duplicate_of("redis://10.0.0.2:1"), None);
    }

    #[test]
    fn of_two_urls_of_one_server_the_one_that_reached_it_first_stays_the_earlier_one() {
        let peers = peers();
        for (name, run_id) in [("late", "a"), ("early", "b"), ("late", "b"), ("early", "b")] {
            peers.meet(name, &server(run_id));
        }
        assert_eq!(peers.earlier_duplicate_of("late").as_deref(), Some("early"));
        assert_eq!(peers.earlier_duplicate_of("early"), None);
    }

    #[test]
    fn the_restart_quarantine_follows_the_largest_max_ttl_on_any_node() {
        let (peers, seconds) = (peers(), |peers: &Peers| {
            peers.restart_guard_period().unwrap().as_secs()
        });
        assert_eq!(seconds(&peers), 11);
        peers.meet(
            "a",
            &NodeInfo {
                max_ttl: Some(Duration::from_mins(1)),
                ..server("a")
            },
        );
        peers.meet(
            "b",
            &NodeInfo {
                max_ttl: Some(Duration::from_secs(1)),
                ..server("b")
            },
        );
        assert_eq!(seconds(&peers), 61);
        peers.meet("a", &server("c"));
        assert_eq!(seconds(&peers), 11);
    }
}
