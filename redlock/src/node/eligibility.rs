//! Decides which requests a node may carry out, by what its server reports.
//!
//! Real and simulated nodes share it, so a simulation runs the rules that real nodes keep.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::clock::Clock;
use crate::error::{Cause, NodeError};
use crate::failpoint::planted;
use crate::mutex::Mutex;
use crate::node::{NodeInfo, Request, Role};
use crate::protocol::limits::Limits;
use crate::protocol::restart::{Quarantine, RestartGuard};

/// The right to vote of one node, as its handle knows it.
pub(crate) struct Eligibility {
    clock: Clock,
    peers: Option<Peers>,
    quarantine: Quarantine,
    is_replica: bool,
}

impl Eligibility {
    pub(crate) fn new(clock: Clock) -> Self {
        Self {
            clock,
            peers: None,
            quarantine: Quarantine::default(),
            is_replica: false,
        }
    }

    pub(crate) fn join(&mut self, peers: &Peers) {
        self.peers = Some(peers.clone());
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
        // A restarted server has forgotten what it had told of longer leases.
        let before = peers.quarantine();
        peers.meet(name, info);
        let was_replica = std::mem::replace(&mut self.is_replica, info.role == Role::Replica);
        if let Some(length) = peers.quarantine().max(before) {
            let was_promoted = was_replica && !self.is_replica;
            self.quarantine
                .observe(info.start(), was_promoted, length, self.clock.now());
        }
    }

    /// How long the node is still in quarantine. Zero if only the next `INFO` is missing; `None` if it is not.
    pub(crate) fn quarantined(&self) -> Option<Duration> {
        self.quarantine.remaining(self.clock.now())
    }

    /// Notes that the server refused a write as a replica. It may be promoted before the next `INFO`.
    pub(crate) fn demoted(&mut self) {
        self.is_replica = true;
    }

    /// Why the node called `name` does not vote on new locks, if it does not.
    pub(crate) fn ineligible(&self, name: &str) -> Option<Cause> {
        let quarantined = || {
            Some(Cause::Quarantined {
                remaining: self.quarantined()?,
            })
        };
        self.unusable(name).or_else(quarantined)
    }

    /// Why the node called `name` may not carry out `request`, if it may not.
    ///
    /// A node in quarantine may extend leases, and get back those that a quorum of all nodes has extended. It may not
    /// grant new ones.
    pub(crate) fn refusal(&self, name: &str, request: &Request) -> Option<NodeError> {
        let cause = match request {
            Request::Release { .. } | Request::Inspect { .. } | Request::Info { .. } => None,
            Request::Acquire { .. } => self.ineligible(name),
            _ => self.unusable(name),
        };
        cause.map(|cause| NodeError::unsent(cause, ""))
    }

    /// Returns why the node is no independent master, if it is not.
    fn unusable(&self, name: &str) -> Option<Cause> {
        if self.is_replica {
            return Some(Cause::Replica);
        }
        let other = self.peers.as_ref()?.duplicate_of(name)?;
        Some(Cause::SameServer { other })
    }
}

/// The nodes of one manager: which server each of them is, and how long a restarted one does not vote.
#[derive(Clone, Debug)]
pub struct Peers {
    limits: Limits,
    guard: RestartGuard,
    servers: Arc<Mutex<BTreeMap<String, Server>>>,
}

/// What a server has reported last.
#[derive(Debug)]
struct Server {
    run_id: Option<String>,
    max_ttl: Duration,
}

impl Peers {
    pub(crate) fn new(limits: Limits, guard: RestartGuard) -> Self {
        Self {
            limits,
            guard,
            servers: Arc::default(),
        }
    }

    /// The longest lease of this client, which each node is told in [`Request::Info`](super::Request::Info).
    pub fn max_ttl(&self) -> Duration {
        self.limits.max_ttl
    }

    /// How long a node does not vote after its start, by the longest lease of which any node has told. `None` if the
    /// restart guard is off.
    pub fn quarantine(&self) -> Option<Duration> {
        let told = self
            .servers
            .lock()
            .values()
            .map(|server| server.max_ttl)
            .max();
        let told = told.filter(|_| !planted("max-ttl-of-others-ignored"));
        self.limits.quarantine(self.guard, told.unwrap_or_default())
    }

    /// Notes what the node called `name` reports.
    pub fn meet(&self, name: &str, info: &NodeInfo) {
        let server = Server {
            run_id: info.run_id.clone(),
            max_ttl: info.max_ttl.unwrap_or_default(),
        };
        self.servers.lock().insert(name.to_owned(), server);
    }

    /// Returns another node that is the same server as the one called `name`.
    pub fn duplicate_of(&self, name: &str) -> Option<String> {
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
