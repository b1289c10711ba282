//! Detects a proxy that shards keys over several servers.
//!
//! Such a proxy sends a call to the server of its first key. If one call sets many keys, most of
//! them therefore look free when they are read one by one.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use super::{InfoResult, TrialLock, TrialResult, random_key};
use crate::error::{Cause, FailureKind, NodeError, NodeFailure};
use crate::node::{KeyState, Reply, Request};
use crate::protocol::limits::{Access, CONNECT_GRACE_PERIOD};
use crate::protocol::resource::Claim;

/// How many random keys to set, which is too many for all of them to belong to one server.
const PROBE_KEY_COUNT: usize = 64;
/// How many sets of keys to try, because a proxy may send some of them to a server that is down.
const MAX_SET_TRIES: usize = 24;
/// How long the keys live if their release never arrives. They must last for three round trips.
const PROBE_KEY_TTL: Duration = Duration::from_secs(5);

const SHARDING_MESSAGE: &str = "the node is a proxy that shards keys over several servers, so a \
    lock on several names can have two holders; a proxy must front a single server";

impl TrialLock<'_> {
    /// Marks a node as failed if it is a proxy that shards, or fails before that is clear.
    pub(super) async fn fail_sharding_proxies(&mut self, reports: &[InfoResult]) {
        let nodes = &self.shared.nodes;
        let probe = async |node: usize| {
            let info = reports[node].as_ref().ok()?;
            let may_be_proxy = info.run_id.is_none() || info.cluster;
            let is_suspect = match &self.outcomes[node] {
                TrialResult::Locked | TrialResult::LockedWithoutNotice => true,
                // A proxy seems slow while the client keeps reloading the script, and not ready if
                // the trial's key belongs to a server that is down.
                TrialResult::Failed(failure) if failure.cause == Cause::NotReady => may_be_proxy,
                TrialResult::Failed(failure) => failure.cause == Cause::Timeout,
                _ => false,
            };
            let is_whole_cluster = nodes.status(node).is_cluster;
            if is_whole_cluster || !is_suspect {
                return None;
            }
            self.probe_for_sharding(node).await.err()
        };
        let failures = join_all((0..nodes.len()).map(probe)).await;
        for (outcome, failure) in self.outcomes.iter_mut().zip(failures) {
            if let Some(failure) = failure {
                *outcome = TrialResult::Failed(failure);
            }
        }
    }

    /// Sets many keys in one call, checks that each of them can be found alone, and releases them.
    async fn probe_for_sharding(&self, node: usize) -> Result<(), NodeFailure> {
        let Some(claim) = self.set_probe_keys(node).await? else {
            return Ok(());
        };
        let is_sharded = self.are_keys_only_found_together(node, claim.keys()).await;
        let release = Request::Release {
            claim,
            notify: false,
            keep: Duration::ZERO,
            ttl: PROBE_KEY_TTL,
        };
        // Ignore a failure, because the keys expire soon anyway.
        let _ = self.ask_node(node, release).await;
        if !is_sharded? {
            return Ok(());
        }
        let error = NodeError::new(Cause::Protocol, SHARDING_MESSAGE);
        let name = self.shared.nodes.names().nth(node).unwrap_or_default();
        Err(NodeFailure::new(
            name,
            &error.with_kind(FailureKind::ShardingProxy),
        ))
    }

    /// Sets many random keys in one call. Returns `None` if the node rejects such calls, as with
    /// `CROSSSLOT`, because it would reject a lock on these keys too.
    async fn set_probe_keys(&self, node: usize) -> Result<Option<Arc<Claim>>, NodeFailure> {
        let mut outage = None;
        for _ in 0..MAX_SET_TRIES {
            let keys = (0..PROBE_KEY_COUNT).map(|_| random_key(self.shared));
            let claim = self
                .shared
                .new_claim(&keys.collect(), Access::Exclusive, None);
            let set = Request::set_keys_without_lease(&claim, PROBE_KEY_TTL);
            let Err(failure) = self.ask_node(node, set).await else {
                return Ok(Some(claim));
            };
            match (&failure.cause, failure.kind) {
                (_, FailureKind::ShardingProxy) => return Err(failure),
                (Cause::Auth, _) | (_, FailureKind::WrongSlots) => break,
                (Cause::NotReady, _) => outage = Some(failure),
                // An unknown error is a rejection only if every try gets it.
                (Cause::Protocol, _) => {}
                _ => return Err(failure),
            }
        }
        outage.map_or(Ok(None), Err)
    }

    /// Whether one of `keys` is free or unreachable when read alone, although all are held when
    /// read together.
    async fn are_keys_only_found_together(
        &self,
        node: usize,
        keys: &[String],
    ) -> Result<bool, NodeFailure> {
        let has_free_key = async |keys: &[String]| {
            let reply = self
                .ask_node(node, Request::Inspect { keys: keys.into() })
                .await?;
            Ok(matches!(reply, Reply::Keys(states) if states.contains(&KeyState::Free)))
        };
        let alone = join_all(keys.chunks(1).map(has_free_key)).await;
        let Some(missing) = alone.iter().position(|read| *read != Ok(false)) else {
            return Ok(false);
        };
        // Read the keys together last. If they are all still there, none of them was free because
        // it had expired, or because the server had lost it. Read them many times, because a proxy
        // may also pick a server at random.
        let together = join_all(keys.iter().map(|_| has_free_key(keys))).await;
        if !together.contains(&Ok(false)) {
            return alone
                .into_iter()
                .chain(together)
                .find(Result::is_err)
                .unwrap_or(Ok(false));
        }
        if alone.contains(&Ok(true)) {
            return Ok(true);
        }
        // A key that fails again, although the others work, belongs to a server that is down.
        match has_free_key(&keys[missing..=missing]).await {
            Err(NodeFailure {
                cause: Cause::NotReady,
                ..
            }) => Ok(true),
            _ => alone[missing].clone(),
        }
    }

    /// Sends `request` to one node, in a call of its own, so that a proxy routes it by its own
    /// first key. Waits longer than a lock would, because the client may have to reload the
    /// script many times if a server behind a proxy lacks it.
    async fn ask_node(&self, node: usize, request: Request) -> Result<Reply, NodeFailure> {
        let nodes = &self.shared.nodes;
        let round = nodes.start_lone_call(node, &request);
        let limit = nodes
            .limits
            .node_timeout
            .saturating_add(CONNECT_GRACE_PERIOD);
        let snapshot = nodes.wait_for_all(&round, limit).await;
        let (_, reply) = snapshot
            .replies(nodes)
            .nth(node)
            .expect("the index belongs to a node");
        reply
    }
}
