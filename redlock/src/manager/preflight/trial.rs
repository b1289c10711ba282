//! Tries on each node what a lock does, with a short-lived key.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::mpsc::unbounded_channel;
use tokio::time::timeout;

use super::twins;
use crate::error::{Cause, NodeFailure};
use crate::node::{NodeInfo, Reply, Request, Subscriber};
use crate::protocol::fencing::FencingToken;
use crate::protocol::limits::Access;
use crate::protocol::resource::{Claim, owner_value};
use crate::round::{RoundSnapshot, WaitUntil};
use crate::shared::Shared;

/// How long the key lives, if its release does not arrive.
const TRIAL_KEY_TTL: Duration = Duration::from_secs(1);
/// How many late responses in a row show that a node is too slow. One late response may be a pause
/// of the client.
const MAX_LOCK_ATTEMPTS: usize = 3;
/// How many names are tried on a server that may have only some slots of a cluster.
const SHARD_PROBE_KEY_COUNT: usize = 16;
/// How many keys are read from a whole cluster, so that nearly each shard gets one.
const CLUSTER_SAMPLE_KEY_COUNT: usize = 64;

/// A node's response to `INFO`.
pub(super) type InfoResult = Result<Option<NodeInfo>, NodeFailure>;

/// The result of the trial on one node.
#[derive(Clone, Debug)]
pub(super) enum TrialResult {
    /// The node has not sent its report.
    NotTried,
    Locked,
    /// The node has locked, but has sent no notice of the release.
    LockedWithoutNotice,
    /// The user may use counters, but not the lock key. Other names may be allowed.
    NameForbidden,
    /// The node is a cluster, and has locked. Another shard has failed in this way.
    SomeShardsFail(NodeFailure),
    Failed(NodeFailure),
}

/// One trial on all nodes.
pub(super) struct TrialLock<'a> {
    shared: &'a Shared,
    claim: Arc<Claim>,
    /// For each node. [`TrialResult::Locked`] until a step fails.
    outcomes: Vec<TrialResult>,
}

impl TrialLock<'_> {
    /// Returns the outcome for each node.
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
        trial.detect_single_shards(reports).await;
        let failed_shards = trial.avoid_failed_shards().await;
        trial.detect_duplicate_nodes(reports).await;
        trial.lock_and_release().await;
        trial.find_forbidden_keys().await;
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

    /// Fails each node that is one of several shards. The names are always the same, so that the
    /// result does not depend on the slot of a random one.
    async fn detect_single_shards(&mut self, reports: &[InfoResult]) {
        let may_be_shard =
            |report: &InfoResult| matches!(report, Ok(None | Some(NodeInfo { cluster: true, .. })));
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

    /// Reads many keys of each whole cluster, and chooses one for the trial whose shard works.
    /// Returns the failures, each with the number of its node.
    async fn avoid_failed_shards(&mut self) -> Vec<(usize, NodeFailure)> {
        let nodes = &self.shared.nodes;
        let is_cluster = |node| {
            nodes.status(node).hides_restarts && matches!(self.outcomes[node], TrialResult::Locked)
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
            // The first calls to a shard load the script, and one late response may be a pause of
            // the client.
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

    /// Fails each node that is the same as another one. Connections notice that by themselves if
    /// all nodes have a run id.
    async fn detect_duplicate_nodes(&mut self, reports: &[InfoResult]) {
        let works = |node: &usize| matches!(self.outcomes[*node], TrialResult::Locked);
        let suspects: Vec<_> = (0..reports.len()).filter(works).collect();
        let lacks_run_id = |node: &usize| {
            matches!(
                reports[*node],
                Ok(None | Some(NodeInfo { run_id: None, .. }))
            )
        };
        if suspects.len() > 1 && suspects.iter().any(lacks_run_id) {
            for (node, failure) in twins::find_duplicate_nodes(
                self.shared,
                self.claim.keys(),
                TRIAL_KEY_TTL,
                &suspects,
            )
            .await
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
        for _ in 1..MAX_LOCK_ATTEMPTS {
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

    /// Releases the key. Returns the numbers of the nodes that should send a notice.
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

    /// Finds out which key a user may not use. Servers before Redis 7.2 do not tell.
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

    /// Sends `request` to the chosen nodes, and waits for all responses, at most the node timeout.
    async fn ask_chosen_nodes(
        &self,
        request: &Request,
        is_chosen: impl Fn(usize) -> bool,
    ) -> RoundSnapshot {
        let nodes = &self.shared.nodes;
        let round = nodes.start_round(|node| is_chosen(node).then(|| request.clone()));
        let limit = nodes.limits.node_timeout;
        nodes
            .wait(&round, WaitUntil::Complete, limit, Duration::ZERO)
            .await
    }
}

fn random_claim(shared: &Shared) -> Arc<Claim> {
    let key = owner_value(&trial_key_prefix(shared), shared.nodes.rng.bytes());
    shared.new_claim(&Arc::from([key]), Access::Exclusive, None)
}

/// Returns the start of the trial's keys.
pub(super) fn trial_key_prefix(shared: &Shared) -> String {
    format!("{}redlock-preflight", shared.prefix)
}
