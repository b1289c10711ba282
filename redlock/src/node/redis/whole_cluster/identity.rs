//! Recognises the client's cluster by the ids of its servers. proofs.md has the rules, under "How
//! a client recognises its cluster".

use std::collections::HashSet;

use tokio::sync::Notify;

use super::slots::SlotMap;
use crate::clock::{Clock, Moment};
use crate::error::{Cause, FailureKind, NodeError};
use crate::failpoint::planted;
use crate::mutex::Mutex;
use crate::node::redis::hosts::Address;

const FOREIGN_SERVER_MESSAGE: &str = "the server lists none of the primaries that this client \
    knows, so its address may now belong to another cluster";

/// The servers of one cluster, according to the last `CLUSTER SLOTS` answer that passed the check.
/// The first answer always passes.
pub(super) struct ClusterIdentity {
    /// A random number, by which a client notices that it has moved to another cluster.
    pub(super) id: u64,
    known: Mutex<KnownServers>,
    /// Notified whenever an answer comes from another cluster.
    foreign_responses: Notify,
}

#[derive(Clone, Default)]
struct KnownServers {
    ids: HashSet<String>,
    members: Vec<Address>,
    seen_at: Option<Moment>,
}

impl Default for ClusterIdentity {
    fn default() -> Self {
        Self {
            id: rand::random(),
            known: Mutex::default(),
            foreign_responses: Notify::new(),
        }
    }
}

impl ClusterIdentity {
    /// Waits until an answer has come from another cluster since the last call.
    pub(super) async fn wait_for_foreign_response(&self) {
        self.foreign_responses.notified().await;
    }

    /// Returns a copy whose checks have no effect on the client.
    pub(super) fn detached_copy(&self) -> Self {
        Self {
            known: Mutex::new(self.known.lock().clone()),
            ..Self::default()
        }
    }

    /// Fails if `slots` belong to another cluster. Otherwise remembers their servers.
    pub(super) fn verify_and_record_servers(&self, slots: &SlotMap) -> Result<(), NodeError> {
        let mut known = self.known.lock();
        let ids = slots.ids();
        if !ids.primaries.is_empty() {
            // Replicas prove nothing, because a server that was reset and has joined another
            // cluster keeps its id.
            let is_known = ids.primaries.iter().any(|id| known.ids.contains(id));
            if !is_known && !known.ids.is_empty() && !planted("any-cluster-trusted") {
                self.foreign_responses.notify_one();
                let error = NodeError::unsent(Cause::NotReady, FOREIGN_SERVER_MESSAGE);
                return Err(error.with_kind(FailureKind::ForeignCluster));
            }
            known.ids = ids.primaries.union(&ids.replicas).cloned().collect();
        }
        known.members = slots.members().to_vec();
        known.seen_at = Some(Clock::System.now());
        Ok(())
    }

    pub(super) fn members(&self) -> Vec<Address> {
        self.known.lock().members.clone()
    }

    /// Returns when an answer last passed the check.
    pub(super) fn last_verified_at(&self) -> Option<Moment> {
        self.known.lock().seen_at
    }
}

/// Whether `error` comes from a server of another cluster.
pub(super) fn is_foreign_cluster_error(error: &NodeError) -> bool {
    error.kind() == FailureKind::ForeignCluster
}

#[cfg(test)]
mod tests {
    use redis::Value;

    use super::*;

    /// Returns one shard, whose servers have the letters of `ids` as their ids. The first one is
    /// the primary, and `-` is a server without an id.
    fn shard(ids: &str) -> SlotMap {
        let server = |id: char| {
            let mut fields = vec![Value::BulkString("host".into()), Value::Int(7000)];
            fields.extend((id != '-').then(|| Value::BulkString(id.to_string().into())));
            Value::Array(fields)
        };
        let range = [0, 9].map(Value::Int).into_iter();
        let range = Value::Array(range.chain(ids.chars().map(server)).collect());
        let (host, port) = ("sender".to_owned(), 1);
        SlotMap::parse(&Value::Array(vec![range]), &Address { host, port }).unwrap()
    }

    #[test]
    fn a_slot_map_passes_only_with_a_known_primary_or_without_ids() {
        let identity = ClusterIdentity::default();
        for (ids, passes, case) in [
            ("ab", true, "the first answer"),
            ("xy", false, "another cluster"),
            (
                "xa",
                false,
                "a known server is a replica in another cluster",
            ),
            ("--", true, "no ids"),
            ("x", false, "the ids are still known"),
            ("bc", true, "a failover"),
            ("a", false, "a server that has left"),
            ("c", true, "another failover"),
        ] {
            assert_eq!(
                identity.verify_and_record_servers(&shard(ids)).is_ok(),
                passes,
                "{case}"
            );
        }
    }
}
