//! Checks the state of every node before a lock needs it, and warns about problems.

mod display;
mod trial;

use std::time::Duration;

use self::trial::{InfoResult, TrialLock, TrialResult};
use super::Redlock;
use super::votes::Votes;
use crate::background::with_timers;
use crate::error::{Cause, FailureKind, NodeFailure};
use crate::node::{
    LongCountersReason, NodeInfo, NodeStatus, Reply, Request, UNGUARDED_CLUSTER_WARNING,
    UNVERIFIED_CERTIFICATE_WARNING, WarningKind,
};
use crate::protocol::limits::CONNECT_GRACE_PERIOD;
use crate::round::WaitUntil;

const NO_RELEASE_NOTICES_WARNING: &str = "the node sends no notices when a lock is released, so \
    waiting clients have to poll; notices need RESP3 and the permissions \
    &redlock:released:* +publish +subscribe";

/// The state of every node, with warnings.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Preflight {
    /// One entry per node, in the configured order.
    pub nodes: Vec<NodePreflight>,
    /// Problems to fix.
    pub warnings: Vec<String>,
}

/// The state of one node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodePreflight {
    /// The node's name, which is its URL without the user name and password.
    pub node: String,
    /// What the server reports about itself, or `None` if the user may not run `INFO` or the node
    /// is a whole cluster.
    pub info: Result<Option<NodeInfo>, NodeFailure>,
    /// Why the node is not currently voting on new locks, or `None` if it is voting.
    pub ineligible: Option<Cause>,
    /// Whether the user may lock only some of the names under the [key
    /// prefix](crate::Builder::key_prefix), which prevented the trial lock.
    pub restricts_names: bool,
    /// Why the node keeps each name's counter for 24 hours instead of a minute. This is `None` if
    /// you set [`remember_tokens`](crate::Builder::remember_tokens). It is not reported as a
    /// warning, because it only matters if you lock many names.
    pub long_counters: Option<String>,
    short_down_after: Option<Duration>,
    is_sharding_proxy: bool,
    /// The warnings about this node, without its name.
    problems: Vec<String>,
}

impl Preflight {
    /// Returns whether a quorum of nodes is voting, and no node is a proxy that shards keys.
    pub fn has_quorum(&self) -> bool {
        self.votes().has_quorum() && !self.has_sharding_proxy()
    }

    /// Returns whether a node is a proxy that shards keys. A single one is unsafe, because clients
    /// count its vote, and it may be the only node that two quorums share.
    #[doc(hidden)]
    pub fn has_sharding_proxy(&self) -> bool {
        self.nodes.iter().any(|node| node.is_sharding_proxy)
    }

    /// Counts the nodes that vote.
    #[doc(hidden)]
    pub fn votes(&self) -> Votes {
        Votes::from_causes(self.nodes.iter().map(|node| match &node.info {
            Ok(_) => node.ineligible.as_ref(),
            Err(failure) => Some(&failure.cause),
        }))
    }
}

impl Redlock {
    /// Checks that every node is fit for locking, and returns warnings that tell you what to fix.
    ///
    /// It first looks at each node's role, version, `run_id`, persistence, eviction policy, memory
    /// and clock. It then tries locks on short-lived keys, which reveals missing permissions,
    /// missing release notices, cluster shards, proxies that shard, and nodes that exceed the node
    /// timeout. With Sentinel, it also checks the conditions for [staying safe across a
    /// failover](crate::safety).
    ///
    /// It waits up to two seconds longer than the node timeout for connections to be established,
    /// and a slow node makes it wait that long a few more times.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// let preflight = redlock.preflight().await;
    /// assert!(preflight.has_quorum(), "{preflight}");
    /// # Ok(()) }
    /// ```
    pub async fn preflight(&self) -> Preflight {
        let nodes = &self.shared.nodes;
        let reports = with_timers(self.fetch_server_info()).await;
        let outcomes = with_timers(TrialLock::run(&self.shared, &reports)).await;
        let mut preflight = Preflight {
            nodes: Vec::new(),
            warnings: Vec::new(),
        };
        let handles = nodes
            .names()
            .zip(nodes.ineligibility_failures())
            .zip(nodes.statuses());
        for ((report, outcome), ((node, rejection), status)) in
            reports.into_iter().zip(outcomes).zip(handles)
        {
            let findings = NodeFindings {
                report,
                outcome,
                rejection,
                status,
            };
            let problems = self.list_problems(&findings);
            let named = problems.iter().map(|problem| format!("{node}: {problem}"));
            preflight.warnings.extend(named);
            preflight
                .nodes
                .push(findings.into_node_preflight(node, problems));
        }
        preflight
            .warnings
            .extend(even_node_count_warning(nodes.len()));
        preflight
    }

    /// Sends `INFO` to every node, and returns each node's result.
    async fn fetch_server_info(&self) -> Vec<InfoResult> {
        let nodes = &self.shared.nodes;
        let checks = nodes.start_round(|node| {
            let uses_marker = self.shared.peers.uses_marker(nodes.status(node).is_cluster);
            uses_marker.then_some(Request::CheckMarker { known: None })
        });
        let max_ttl = Some(nodes.limits.max_ttl);
        let round = nodes.start_round(|_| Some(Request::Info { max_ttl }));
        // Wait longer than a lock request would, because the state of a slow node is useful too.
        let limit = nodes
            .limits
            .node_timeout
            .saturating_add(CONNECT_GRACE_PERIOD);
        let wait_for = |round| {
            nodes.wait_and_snapshot(round, WaitUntil::Complete, limit, CONNECT_GRACE_PERIOD)
        };
        // The nodes' statuses show the results of the checks.
        let (_, snapshot) = tokio::join!(wait_for(&checks), wait_for(&round));
        let report = |(node, reply)| match reply {
            Ok(Reply::Info(info)) => Ok(*info),
            Ok(other) => Err(NodeFailure::unexpected(node, &other)),
            Err(failure) => Err(failure),
        };
        snapshot.replies(nodes).map(report).collect()
    }

    fn list_problems(&self, findings: &NodeFindings) -> Vec<String> {
        let info = match &findings.report {
            Err(failure) => return vec![failure.reason()],
            Ok(info) => info,
        };
        let mut problems = Vec::new();
        match &findings.rejection {
            // This reason already says that the node does not vote.
            Some(rejection) if rejection.has_just_started() => problems.push(rejection.reason()),
            Some(rejection) => problems.push(format!("does not vote: {}", rejection.reason())),
            None => {}
        }
        match &findings.outcome {
            TrialResult::Failed(failure) if failure.kind == FailureKind::ShardingProxy => {
                problems.push(format!("must not be used: {}", failure.detail));
            }
            TrialResult::Failed(failure) if failure.cause == Cause::Timeout => {
                let detail = &failure.detail;
                problems.push(format!("does not vote, because it is too slow: {detail}"));
            }
            TrialResult::Failed(failure)
                if matches!(failure.cause, Cause::Refused | Cause::SameServer { .. })
                    && !findings.is_trial_failure_explained() =>
            {
                problems.push(format!("does not vote: {}", failure.reason()));
            }
            TrialResult::SomeShardsFail(failure) => {
                problems.push(format!("some names cannot be locked: {}", failure.reason()));
            }
            TrialResult::Failed(failure) if !findings.is_trial_failure_explained() => {
                let detail = &failure.detail;
                problems.push(format!(
                    "does not vote, because it rejects writes: {detail}"
                ));
            }
            TrialResult::NameForbidden => problems.push(format!(
                "the user may not use the key `{}:…`; set a key prefix that the user may use, or \
                 allow `~{}*`",
                trial::trial_key_prefix(&self.shared),
                self.shared.prefix,
            )),
            // A release normally publishes a notice that wakes waiting clients. Do not warn that
            // the notice is missing on a cluster, because no permission would enable it there.
            TrialResult::LockedWithoutNotice if findings.status.is_cluster => {}
            TrialResult::LockedWithoutNotice => {
                problems.push(NO_RELEASE_NOTICES_WARNING.to_owned());
            }
            TrialResult::Failed(_) | TrialResult::Locked | TrialResult::NotTried => {}
        }
        problems.extend(
            findings
                .status
                .is_unverified
                .then(|| UNVERIFIED_CERTIFICATE_WARNING.to_owned()),
        );
        let status = &findings.status;
        if !status.is_cluster {
            let max_ttl = self.shared.nodes.configured_max_ttl;
            problems.extend(info.problems(max_ttl, status.has_marker));
        } else if !self.shared.peers.uses_marker(true) {
            problems.push(UNGUARDED_CLUSTER_WARNING.to_owned());
        }
        problems.extend_from_slice(status.marker_warnings());
        // Being cut off is usually also the reason why the node does not vote, which is listed
        // above.
        let is_cut_off = findings.status.kind == FailureKind::CutOff;
        for warning in findings.status.warnings() {
            if !(is_cut_off && warning.kind == WarningKind::CutOff) {
                problems.push(warning.text.clone());
            }
        }
        problems
    }
}

/// Everything that the check has found out about one node.
struct NodeFindings {
    report: InfoResult,
    outcome: TrialResult,
    /// Why the client rejects new locks on this node without even asking the server.
    rejection: Option<NodeFailure>,
    status: NodeStatus,
}

impl NodeFindings {
    /// Whether `rejection` already explains why the trial lock failed. The restart guard is no
    /// explanation, because the node will still fail once the guard has ended.
    fn is_trial_failure_explained(&self) -> bool {
        let explains =
            |rejection: &NodeFailure| !matches!(rejection.cause, Cause::Quarantined { .. });
        self.rejection.as_ref().is_some_and(explains)
    }

    fn into_node_preflight(self, node: &str, problems: Vec<String>) -> NodePreflight {
        let restricts_names = matches!(self.outcome, TrialResult::NameForbidden);
        let failure = match self.outcome {
            TrialResult::Failed(failure) => Some(failure),
            _ => self.report.as_ref().err().cloned(),
        };
        let is_sharding_proxy = failure
            .as_ref()
            .is_some_and(|failure| failure.kind == FailureKind::ShardingProxy);
        let ineligible = self.rejection.or(failure).map(|failure| failure.cause);
        let long_counters = self.status.long_counters.filter(|_| self.report.is_ok());
        NodePreflight {
            node: node.to_owned(),
            info: self.report.map(|info| (!info.is_withheld).then_some(info)),
            ineligible,
            restricts_names,
            long_counters: long_counters.map(long_lived_counters_note),
            short_down_after: self.status.short_down_after,
            is_sharding_proxy,
            problems,
        }
    }
}

/// Returns a warning if the number of nodes is even, because one node fewer would survive just as
/// many failures.
fn even_node_count_warning(nodes: usize) -> Option<String> {
    let fewer = nodes.checked_sub(1).filter(|_| nodes.is_multiple_of(2))?;
    Some(format!(
        "{nodes} nodes survive no more failures than {fewer} would: use an odd number"
    ))
}

fn long_lived_counters_note(reason: LongCountersReason) -> String {
    format!(
        "the node keeps long counters, because {reason}. Each name takes up memory for 24 hours, \
         so if you lock many names, set a shorter remember_tokens"
    )
}
