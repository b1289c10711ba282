//! Detects a proxy that shards keys over several servers.
//!
//! Such a proxy sends a call to the server of its first key. If one call sets many keys, most of
//! them therefore look free when they are read one by one.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use super::{TrialLock, TrialResult, random_key};
use crate::error::{Cause, FailureKind, NodeError, NodeFailure};
use crate::node::{KeyState, Reply, Request, Response};
use crate::protocol::limits::{Access, CONNECT_GRACE_PERIOD};
use crate::round::WaitUntil;

/// How many random keys to set, which is too many for all of them to belong to one server.
const PROBE_KEY_COUNT: usize = 64;
/// How long the keys live if their release never arrives. They must last for three round trips.
const PROBE_KEY_TTL: Duration = Duration::from_secs(5);

const SHARDING_MESSAGE: &str = "the node is a proxy that shards keys over several servers, so a \
    lock on several names can have two holders; a proxy must front a single server";

impl TrialLock<'_> {
    /// Marks a node as failed if it is a proxy that shards.
    pub(super) async fn fail_sharding_proxies(&mut self) {
        let nodes = &self.shared.nodes;
        let probe = async |node: usize| {
            let is_suspect = match &self.outcomes[node] {
                TrialResult::Locked | TrialResult::LockedWithoutNotice => true,
                // A proxy seems slow while the client keeps reloading the script.
                TrialResult::Failed(failure) => failure.cause == Cause::Timeout,
                _ => false,
            };
            let is_whole_cluster = nodes.status(node).hides_restarts;
            if is_whole_cluster || !is_suspect {
                return None;
            }
            self.probe_for_sharding(node).await
        };
        let errors = join_all((0..nodes.len()).map(probe)).await;
        for ((outcome, name), error) in self.outcomes.iter_mut().zip(nodes.names()).zip(errors) {
            if let Some(error) = error.filter(|error| error.kind() == FailureKind::ShardingProxy) {
                *outcome = TrialResult::Failed(NodeFailure::new(name, &error));
            }
        }
    }

    /// Sets many keys in one call, and reads each of them alone. Returns the error that this has
    /// revealed, if any.
    async fn probe_for_sharding(&self, node: usize) -> Option<NodeError> {
        let keys: Arc<[String]> = (0..PROBE_KEY_COUNT)
            .map(|_| random_key(self.shared))
            .collect();
        let claim = self.shared.new_claim(&keys, Access::Exclusive, None);
        let set = Request::set_keys_without_lease(&claim, PROBE_KEY_TTL);
        if let Some(Err(error)) = self.ask_node(node, set).await {
            return Some(error);
        }
        let read = |keys: Arc<[String]>| self.ask_node(node, Request::Inspect { keys });
        let alone = join_all(keys.iter().map(|key| read(Arc::from([key.clone()])))).await;
        // Read the keys together last. If they are all still there, none of them was missing
        // because it had expired, or because the server had lost it.
        let together = read(Arc::clone(&keys)).await;
        let release = Request::Release {
            claim,
            notify: false,
            keep: Duration::ZERO,
            ttl: PROBE_KEY_TTL,
        };
        self.ask_node(node, release).await;

        let has_free_key = |response: &Option<Response>| match response {
            Some(Ok(Reply::Keys(states))) => Some(states.contains(&KeyState::Free)),
            _ => None,
        };
        let is_missing_alone = alone.iter().any(|read| has_free_key(read) == Some(true));
        if is_missing_alone && has_free_key(&together) == Some(false) {
            let error = NodeError::new(Cause::Protocol, SHARDING_MESSAGE);
            return Some(error.with_kind(FailureKind::ShardingProxy));
        }
        alone.into_iter().flatten().find_map(Result::err)
    }

    /// Sends `request` to one node, and returns its response unless that is late. Allows extra time
    /// for reloading the script, because a server behind a proxy may lack it.
    async fn ask_node(&self, node: usize, request: Request) -> Option<Response> {
        let nodes = &self.shared.nodes;
        let round = nodes.start_round(|number| (number == node).then(|| request.clone()));
        let limit = nodes.limits.node_timeout;
        let mut snapshot = nodes
            .wait_and_snapshot(&round, WaitUntil::Complete, limit, CONNECT_GRACE_PERIOD)
            .await;
        snapshot.responses[node].take()
    }
}
