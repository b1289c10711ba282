//! Takes a trial lock on each node, using a short-lived key.

mod sharding;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::mpsc::unbounded_channel;
use tokio::time::timeout;

use crate::error::{Cause, NodeError, NodeFailure};
use crate::node::{KeyState, NodeInfo, Reply, Request, Subscriber};
use crate::protocol::fencing::FencingToken;
use crate::protocol::limits::Access;
use crate::protocol::lock_value::new_lock_value;
use crate::protocol::resource::Claim;
use crate::round::RoundSnapshot;
use crate::shared::Shared;

/// How long the trial key lives if its release never arrives.
const TRIAL_KEY_TTL: Duration = Duration::from_secs(1);
/// How many late responses in a row prove that a node is too slow. A single one could be caused by
/// a pause in the client.
const MAX_CONSECUTIVE_LATE_RESPONSES: usize = 3;
/// How many names to try on a server that may own only some of a cluster's slots.
const SHARD_PROBE_KEY_COUNT: usize = 16;
/// How many keys to read from a whole cluster, which is enough to reach nearly every shard.
const CLUSTER_SAMPLE_KEY_COUNT: usize = 64;

/// A node's response to `INFO`.
pub(super) type InfoResult = Result<NodeInfo, NodeFailure>;

/// The result of the trial on one node.
#[derive(Clone, Debug)]
pub(super) enum TrialResult {
    /// The node was skipped, because its `INFO` request failed.
    NotTried,
    Locked,
    /// The lock succeeded, but the node sent no notice of its release.
    LockedWithoutNotice,
    /// The user may use counters, but not the lock key. Other names may be allowed.
    NameForbidden,
    /// The node is a cluster, and the lock succeeded on one shard, but another shard reported this
    /// failure.
    SomeShardsFail(NodeFailure),
    Failed(NodeFailure),
}

/// A trial lock in progress on all nodes.
pub(super) struct TrialLock<'a> {
    shared: &'a Shared,
    claim: Arc<Claim>,
    /// The result for each node, which stays [`TrialResult::Locked`] until a step fails.
    outcomes: Vec<TrialResult>,
}

impl TrialLock<'_> {
    /// Runs the trial, and returns the result for each node.
    pub(super) async fn run(shared: &Shared, reports: &[InfoResult]) -> Vec<TrialResult> {
        let first = |report: &InfoResult| match report {
            Ok(_) => TrialResult::Locked,
            Err(_) => TrialResult::NotTried,
        };
        let mut trial = TrialLock {
            shared,
            claim: random_claim(shared),
            outcomes: reports.iter().map(first).collect(),
        };
        trial.fail_single_shard_nodes(reports).await;
        let failed_shards = trial.pick_key_on_working_shard().await;
        trial.fail_duplicate_nodes(reports).await;
        trial.lock_and_release().await;
        trial.find_forbidden_keys().await;
        trial.fail_sharding_proxies(reports).await;
        for (node, failure) in failed_shards {
            let outcome = &mut trial.outcomes[node];
            if matches!(
                outcome,
                TrialResult::Locked | TrialResult::LockedWithoutNotice
            ) {
                *outcome = TrialResult::SomeShardsFail(failure);
            }
        }
        trial.outcomes
    }

    /// Marks a node as failed if it is just one shard of a cluster. The probe always uses the same
    /// names, so that the result does not depend on which slot a random name falls into.
    async fn fail_single_shard_nodes(&mut self, reports: &[InfoResult]) {
        let may_be_shard =
            |report: &InfoResult| matches!(report, Ok(info) if info.is_withheld || info.cluster);
        let mut suspects: Vec<_> = reports.iter().map(may_be_shard).collect();
        for number in 0..SHARD_PROBE_KEY_COUNT {
            let keys = Arc::from([format!("{}:{number}", trial_key_prefix(self.shared))]);
            let request = Request::Inspect { keys };
            let snapshot = self.ask_chosen_nodes(&request, |node| suspects[node]).await;
            for (node, (_, reply)) in snapshot.replies(&self.shared.nodes).enumerate() {
                let Err(failure) = reply else { continue };
                if std::mem::take(&mut suspects[node]) && failure.cause == Cause::Protocol {
                    self.outcomes[node] = TrialResult::Failed(failure);
                }
            }
        }
    }

    /// Reads many keys from each whole cluster, and picks one on a working shard for the trial.
    /// Returns the failures, each with the index of its node.
    async fn pick_key_on_working_shard(&mut self) -> Vec<(usize, NodeFailure)> {
        let nodes = &self.shared.nodes;
        let is_cluster = |node| {
            nodes.status(node).is_cluster && matches!(self.outcomes[node], TrialResult::Locked)
        };
        if !(0..nodes.len()).any(is_cluster) {
            return Vec::new();
        }
        let read = async |claim: Arc<Claim>| {
            let keys = claim.keys().iter().cloned().collect();
            let snapshot = self
                .ask_chosen_nodes(&Request::Inspect { keys }, is_cluster)
                .await;
            let replies = snapshot
                .replies(nodes)
                .enumerate()
                .filter(|(node, _)| is_cluster(*node));
            let failures = replies.filter_map(|(node, (_, reply))| Some((node, reply.err()?)));
            (claim, failures.collect::<Vec<_>>())
        };
        let sample =
            || join_all((0..CLUSTER_SAMPLE_KEY_COUNT).map(|_| read(random_claim(self.shared))));
        let mut samples = sample().await;
        if samples.iter().any(|(_, failures)| !failures.is_empty()) {
            // Sample again, because the first calls to a shard have to load the script, and a
            // single late response could be caused by a pause in the client.
            samples = sample().await;
        }
        if let Some((claim, _)) = samples.iter().find(|(_, failures)| failures.is_empty()) {
            self.claim = Arc::clone(claim);
        }
        samples
            .into_iter()
            .flat_map(|(_, failures)| failures)
            .collect()
    }

    /// Marks a node as failed if it is the same server as another node. If every node has a run id,
    /// the connections detect this themselves.
    async fn fail_duplicate_nodes(&mut self, reports: &[InfoResult]) {
        let works = |node: &usize| matches!(self.outcomes[*node], TrialResult::Locked);
        let suspects: Vec<_> = (0..reports.len()).filter(works).collect();
        let lacks_run_id =
            |node: &usize| matches!(reports[*node], Ok(NodeInfo { run_id: None, .. }));
        if suspects.len() > 1 && suspects.iter().any(lacks_run_id) {
            for (node, failure) in
                find_duplicate_nodes(self.shared, self.claim.keys(), TRIAL_KEY_TTL, &suspects).await
            {
                self.outcomes[node] = TrialResult::Failed(failure);
            }
        }
    }

    async fn lock_and_release(&mut self) {
        let nodes = &self.shared.nodes;
        let (notify, mut notices) = unbounded_channel();
        let _subscriptions = nodes.subscribe(self.claim.keys(), |node| -> Subscriber {
            let notify = notify.clone();
            Arc::new(move |released| {
                if released.is_some() {
                    // Ignore a closed channel, because a notice may arrive after the trial has
                    // ended.
                    let _ = notify.send(node);
                }
            })
        });
        let is_tried = |outcome| matches!(outcome, &TrialResult::Locked);
        let tried: Vec<_> = self.outcomes.iter().map(is_tried).collect();
        self.lock(&tried).await;
        let mut silent = self.release(&tried).await;
        let hearing = async {
            while !silent.is_empty()
                && let Some(heard) = notices.recv().await
            {
                silent.retain(|node| *node != heard);
            }
        };
        // Ignore the timeout. The nodes that have sent no notice by then remain in `silent`.
        let _ = timeout(nodes.slowest_node_timeout(), hearing).await;
        for node in silent {
            if matches!(self.outcomes[node], TrialResult::Locked) {
                self.outcomes[node] = TrialResult::LockedWithoutNotice;
            }
        }
    }

    async fn lock(&mut self, tried: &[bool]) {
        // Set the trial key with `Heal`, the request that restores a lost key. `Acquire` would not
        // be sent to a node that has just restarted and may not vote yet.
        let heal = Request::Heal {
            claim: Arc::clone(&self.claim),
            ttl: TRIAL_KEY_TTL,
            token: FencingToken::ZERO,
        };
        let mut written = self.ask_chosen_nodes(&heal, |node| tried[node]).await;
        for _ in 1..MAX_CONSECUTIVE_LATE_RESPONSES {
            if written.responses.iter().any(Option::is_none) {
                let again = self.ask_chosen_nodes(&heal, |node| tried[node]).await;
                let responses = written.responses.into_iter().zip(again.responses);
                written.responses = responses
                    .map(|(earlier, later)| earlier.or(later))
                    .collect();
            }
        }
        for (node, (_, reply)) in written.replies(&self.shared.nodes).enumerate() {
            if tried[node]
                && let Err(failure) = reply
            {
                self.outcomes[node] = TrialResult::Failed(failure);
            }
        }
    }

    /// Releases the key, and returns the indexes of the nodes that should now send a notice.
    async fn release(&self, tried: &[bool]) -> Vec<usize> {
        let release = Request::Release {
            claim: Arc::clone(&self.claim),
            notify: true,
            keep: Duration::ZERO,
            ttl: TRIAL_KEY_TTL,
        };
        let responses = self
            .ask_chosen_nodes(&release, |node| tried[node])
            .await
            .responses;
        let has_released =
            |node: &usize| matches!(responses[*node], Some(Ok(Reply::Released { .. })));
        (0..responses.len()).filter(has_released).collect()
    }

    /// Finds out which key the user is not allowed to use, because servers before Redis 7.2 do not
    /// name it in their error.
    async fn find_forbidden_keys(&mut self) {
        let is_rejected = |outcome: &TrialResult| matches!(outcome, TrialResult::Failed(failure) if failure.cause == Cause::Auth);
        let rejected: Vec<_> = self.outcomes.iter().map(is_rejected).collect();
        let read = async |keys: &[String]| {
            let request = Request::Inspect { keys: keys.into() };
            let snapshot = self.ask_chosen_nodes(&request, |node| rejected[node]).await;
            let replies = snapshot.replies(&self.shared.nodes);
            replies.map(|(_, reply)| reply.err()).collect::<Vec<_>>()
        };
        let counters = read(self.claim.counters()).await;
        let locks = read(self.claim.keys()).await;
        for (node, failures) in counters.into_iter().zip(locks).enumerate() {
            match failures {
                _ if !rejected[node] => {}
                (None, Some(_)) => self.outcomes[node] = TrialResult::NameForbidden,
                (Some(counter), None) => self.outcomes[node] = TrialResult::Failed(counter),
                _ => {}
            }
        }
    }

    /// Sends `request` to the chosen nodes, and waits up to the node timeout for all of them to
    /// respond.
    async fn ask_chosen_nodes(
        &self,
        request: &Request,
        is_chosen: impl Fn(usize) -> bool,
    ) -> RoundSnapshot {
        let nodes = &self.shared.nodes;
        let round = nodes.start_round(|node| is_chosen(node).then(|| request.clone()));
        let limit = nodes.limits.node_timeout;
        nodes.wait_for_all(&round, limit).await
    }
}

/// Detects nodes that are really the same server or cluster, when there is no run id to reveal it.
///
/// Sets `keys` to a different value on each of the `suspects`, for `ttl`. Returns the nodes that
/// then show another suspect's value.
async fn find_duplicate_nodes(
    shared: &Shared,
    keys: &Arc<[String]>,
    ttl: Duration,
    suspects: &[usize],
) -> Vec<(usize, NodeFailure)> {
    let nodes = &shared.nodes;
    let claim = |node: &usize| (*node, shared.new_claim(keys, Access::Exclusive, None));
    let claims: Vec<_> = suspects.iter().map(claim).collect();
    let ask = async |request: &(dyn Fn(&Arc<Claim>) -> Request + Sync)| {
        let claim_of = |node| claims.iter().find(|(suspect, _)| *suspect == node);
        let round = nodes.start_round(|node| Some(request(&claim_of(node)?.1)));
        let limit = nodes.limits.node_timeout;
        nodes.wait_for_all(&round, limit).await.responses
    };
    ask(&|claim| Request::set_keys_without_lease(claim, ttl)).await;
    let states = ask(&|claim| Request::Inspect {
        keys: Arc::clone(claim.keys()),
    })
    .await;
    ask(&|claim| Request::Release {
        claim: Arc::clone(claim),
        notify: false,
        keep: Duration::ZERO,
        ttl,
    })
    .await;
    let names: Vec<_> = nodes.names().collect();
    let duplicate = |&node: &usize| {
        let Some(Ok(Reply::Keys(states))) = &states[node] else {
            return None;
        };
        let KeyState::Held { value, .. } = states.first()? else {
            return None;
        };
        let has_set_it = |(other, claim): &&(usize, Arc<Claim>)| {
            *other != node && claim.value().as_bytes() == value
        };
        let other = names[claims.iter().find(has_set_it)?.0].to_owned();
        let advice = "list each server once, and the servers of a cluster in one URL";
        let error = NodeError::new(Cause::SameServer { other }, advice);
        Some((node, NodeFailure::new(names[node], &error)))
    };
    suspects.iter().filter_map(duplicate).collect()
}

fn random_claim(shared: &Shared) -> Arc<Claim> {
    shared.new_claim(&Arc::from([random_key(shared)]), Access::Exclusive, None)
}

fn random_key(shared: &Shared) -> String {
    new_lock_value(
        &trial_key_prefix(shared),
        shared.nodes.rng.lock_value_bytes(),
    )
}

pub(super) fn trial_key_prefix(shared: &Shared) -> String {
    format!("{}redlock-preflight", shared.prefix)
}
