//! Decides which requests a node may apply, by what its server reports.
//!
//! Real and simulated nodes share it, so a simulation runs the rules that real nodes keep.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

use crate::clock::Clock;
use crate::error::{Cause, NodeError};
use crate::failpoint::planted;
use crate::node::{NodeInfo, Request, Role, WHOLE_CLUSTER};
use crate::protocol::limits::Limits;
use crate::protocol::resource::MAX_TTL_KEY;
use crate::protocol::restart::{Quarantine, RestartGuard};

/// The right to vote of one node, as its handle knows it.
pub(crate) struct Eligibility {
    clock: Clock,
    peers: Option<Peers>,
    quarantine: Quarantine,
    /// The `max_ttl` of another client, if it has made the quarantine longer.
    prolonged_by: Option<Duration>,
    is_replica: bool,
    /// The error for new locks, if the user may not run a command that they need.
    pub(crate) missing_permission: Option<NodeError>,
}

impl Eligibility {
    pub(crate) fn new(clock: Clock) -> Self {
        Self {
            clock,
            peers: None,
            quarantine: Quarantine::default(),
            prolonged_by: None,
            is_replica: false,
            missing_permission: None,
        }
    }

    pub(crate) fn join(&mut self, peers: &Peers) {
        self.peers = Some(peers.clone());
    }

    /// The node timeout of the manager. Zero if the node belongs to none.
    pub(crate) fn node_timeout(&self) -> Duration {
        let timeout = |peers: &Peers| peers.limits.node_timeout;
        self.peers.as_ref().map(timeout).unwrap_or_default()
    }

    /// The longest lease of this client. `None` if the node belongs to no manager.
    pub(crate) fn max_ttl(&self) -> Option<Duration> {
        self.peers.as_ref().map(Peers::max_ttl)
    }

    /// Updates the state with the `INFO` of the node called `name`. Without one, restarts and changes of role cannot be
    /// recognised, and the node votes.
    pub(crate) fn update(&mut self, name: &str, info: Option<&NodeInfo>) {
        let (Some(peers), Some(info)) = (&self.peers, info) else {
            (self.quarantine, self.is_replica) = (Quarantine::default(), false);
            return;
        };
        // The quarantine is how long a restarted server may not vote, and it must cover the longest
        // lease of any client. Read its length before `meet` replaces the server's last report,
        // because a restarted server has forgotten the longer leases that it reported earlier.
        let before = peers.quarantine();
        let longer_before = peers.longer_max_ttl();
        peers.meet(name, info);
        let was_replica = std::mem::replace(&mut self.is_replica, info.role == Role::Replica);
        if let Some(length) = peers.quarantine().max(before) {
            let was_promoted = was_replica && !self.is_replica;
            self.quarantine
                .observe(info.start(), was_promoted, length, self.clock.now());
        }
        let longer = longer_before.max(peers.longer_max_ttl());
        self.prolonged_by = self.quarantined().and(self.prolonged_by.max(longer));
    }

    /// Returns what an operator should change about the node called `name`, which reports `info`.
    pub(crate) fn problems(
        &self,
        name: &str,
        info: Option<&NodeInfo>,
        is_cluster: bool,
    ) -> Vec<String> {
        let Some(peers) = &self.peers else {
            return Vec::new();
        };
        let mut problems = if is_cluster {
            vec![WHOLE_CLUSTER.to_owned()]
        } else {
            NodeInfo::problems(info, peers.limits.max_ttl)
        };
        let duplicate = peers.duplicate_of(name);
        problems.extend(duplicate.map(|other| Cause::SameServer { other }.to_string()));
        problems.extend(self.missing_permission.as_ref().map(NodeError::to_string));
        problems
    }

    /// How long the node is still in quarantine. Zero if only the next `INFO` is missing; `None` if it is not.
    pub(crate) fn quarantined(&self) -> Option<Duration> {
        let now = self.quarantine.is_on().then(|| self.clock.now())?;
        self.quarantine.remaining(now)
    }

    /// Notes that the server rejected a write as a replica. It may be promoted before the next
    /// `INFO`.
    pub(crate) fn demoted(&mut self) {
        self.is_replica = true;
    }

    /// Why the node called `name` does not vote on new locks, if it does not.
    pub(crate) fn ineligible(&self, name: &str) -> Option<NodeError> {
        let duplicate = self
            .peers
            .as_ref()
            .and_then(|peers| peers.duplicate_of(name));
        self.unusable(duplicate)
            .or_else(|| self.missing_permission.clone())
            .or_else(|| self.in_quarantine())
    }

    /// Why the node called `name` may not apply `request`, if it may not.
    ///
    /// A node in quarantine may extend leases, and get back those that outlast its quarantine, which the lease checks. It may not
    /// grant new ones. Of two names for one server, the first one that reached it goes on extending
    /// leases: it may have granted them before the second one was known.
    pub(crate) fn rejection(&self, name: &str, request: &Request) -> Option<NodeError> {
        match request {
            Request::Release { .. } | Request::Inspect { .. } | Request::Info { .. } => None,
            Request::Acquire { .. } => self.ineligible(name),
            _ => self.unusable(
                self.peers
                    .as_ref()
                    .and_then(|peers| peers.earlier_name(name)),
            ),
        }
    }

    /// Returns why the node is no independent master, if it is a replica or has a `duplicate`.
    fn unusable(&self, duplicate: Option<String>) -> Option<NodeError> {
        if self.is_replica {
            return Some(NodeError::unsent(Cause::Replica, ""));
        }
        duplicate.map(|other| NodeError::unsent(Cause::SameServer { other }, ""))
    }

    fn in_quarantine(&self) -> Option<NodeError> {
        let remaining = self.quarantined()?;
        let detail = self.prolonged_by.map(|max_ttl| {
            format!(
                "another client has a max_ttl of {max_ttl:?}; if that is a mistake, stop that \
                 client, wait until its leases are over, delete the key {MAX_TTL_KEY} on every \
                 node, and restart this client"
            )
        });
        let cause = Cause::Quarantined { remaining };
        Some(NodeError::unsent(cause, detail.unwrap_or_default()))
    }
}

/// The nodes of one manager: which server each of them is, and how long a restarted one does not vote.
#[derive(Clone, Debug)]
pub struct Peers {
    limits: Limits,
    guard: RestartGuard,
    /// Whether the manager takes no locks.
    is_observer: bool,
    servers: Arc<Mutex<BTreeMap<String, Server>>>,
    /// Whether two of `servers` have one run id. Each acquire asks, so the usual case needs no
    /// lock.
    has_duplicates: Arc<AtomicBool>,
}

// Declare `Peers` unwind-safe despite its mutex, because a panic cannot leave an update of
// `servers` half done.
impl std::panic::UnwindSafe for Peers {}
impl std::panic::RefUnwindSafe for Peers {}

/// What a server has reported last.
#[derive(Debug)]
struct Server {
    run_id: Option<String>,
    /// The order in which the nodes have reached their present servers.
    rank: u64,
    max_ttl: Duration,
}

impl Peers {
    pub(crate) fn new(limits: Limits, guard: RestartGuard) -> Self {
        Self {
            limits,
            guard,
            is_observer: false,
            servers: Arc::default(),
            has_duplicates: Arc::default(),
        }
    }

    /// Makes these the nodes of a manager that takes no locks, if `is_observer`.
    pub(crate) fn observing(self, is_observer: bool) -> Self {
        Self {
            is_observer,
            ..self
        }
    }

    /// The longest lease of this client, which each node is told in
    /// [`Request::Info`](super::Request::Info). Zero for an [observer](crate::Builder::observer).
    pub fn max_ttl(&self) -> Duration {
        if self.is_observer {
            Duration::ZERO
        } else {
            self.limits.max_ttl
        }
    }

    /// How long a node does not vote after its start, by the longest lease of which any node has told. `None` if the
    /// restart guard is off.
    pub fn quarantine(&self) -> Option<Duration> {
        let told = self.longer_max_ttl().unwrap_or_default();
        self.limits.quarantine(self.guard, told)
    }

    /// The longest `max_ttl` of other clients, if it makes quarantines longer.
    fn longer_max_ttl(&self) -> Option<Duration> {
        let servers = self.servers.lock();
        let told = servers.values().map(|server| server.max_ttl).max()?;
        let counts = self.guard == RestartGuard::MaxTtl && !planted("max-ttl-of-others-ignored");
        (counts && told > self.limits.max_ttl).then_some(told)
    }

    /// Notes what the node called `name` reports.
    pub fn meet(&self, name: &str, info: &NodeInfo) {
        let mut servers = self.servers.lock();
        let rank = match servers.get(name) {
            Some(known) if known.run_id == info.run_id => known.rank,
            _ => servers.values().map(|it| it.rank + 1).max().unwrap_or(0),
        };
        let server = Server {
            run_id: info.run_id.clone(),
            rank,
            max_ttl: info.max_ttl.unwrap_or_default(),
        };
        servers.insert(name.to_owned(), server);
        let mut run_ids = servers.values().filter_map(|it| it.run_id.as_ref());
        let mut seen = BTreeSet::new();
        let are_distinct = run_ids.all(|run_id| seen.insert(run_id));
        self.has_duplicates.store(!are_distinct, Ordering::Release);
    }

    /// Returns a node that has reached the server of the one called `name` before it.
    fn earlier_name(&self, name: &str) -> Option<String> {
        let servers = self.servers.lock();
        let own = servers.get(name).filter(|own| own.run_id.is_some())?;
        let is_earlier = |server: &Server| server.run_id == own.run_id && server.rank < own.rank;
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
            remember: 60 * second,
        };
        Peers::new(limits, RestartGuard::MaxTtl)
    }

    fn server(run_id: &str) -> NodeInfo {
        NodeInfo {
            run_id: Some(run_id.to_owned()),
            ..NodeInfo::default()
        }
    }

    #[test]
    fn duplicates_know_each_other_until_one_moves() {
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
    fn services_without_a_run_id_are_no_duplicates() {
        let peers = peers();
        peers.meet("redis://10.0.0.1:1", &NodeInfo::default());
        peers.meet("redis://10.0.0.2:1", &NodeInfo::default());
        assert_eq!(peers.duplicate_of("redis://10.0.0.1:1"), None);
    }

    #[test]
    fn the_longest_lease_that_any_node_knows_decides() {
        let (peers, seconds) = (peers(), |peers: &Peers| {
            peers.quarantine().unwrap().as_secs()
        });
        assert_eq!(seconds(&peers), 11);
        peers.meet(
            "a",
            &NodeInfo {
                max_ttl: Some(Duration::from_secs(60)),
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
