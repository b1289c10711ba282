//! The state of each lock node. Each is checked separately, so a hanging node does not affect the
//! others.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use metrics::{gauge, histogram};
use redlock::{Cause, NodeFailure, NodeState, Redlock};
use serde::Serialize;
use utoipa::ToSchema;

use super::whole_millis;
use crate::instance::{LocalNode, Locks};

/// A node that takes longer than this to respond is shown as hung.
const NODE_CHECK_TIMEOUT: Duration = Duration::from_millis(300);

/// The prefix of the lock names that the checks inspect. No client ever locks these names.
const PROBE_LOCK_NAME_PREFIX: &str = "lock:product_stock:room";

/// A lock node.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub(in crate::service) struct Node {
    /// The node's position in the list, counting from 1.
    number: usize,
    /// The node's address, without the user name and password.
    pub(in crate::service) name: String,
    /// `up` if the node votes, `not_voting` if it responds but does not vote (`detail` says why),
    /// `hung` if it does not respond, or `down` if there is no connection.
    #[schema(example = "not_voting")]
    pub(in crate::service) state: &'static str,
    /// How long the node has been in this state.
    seconds: f64,
    /// The round-trip time, or null if the node did not respond.
    round_ms: Option<f64>,
    /// Why the node does not vote.
    #[schema(example = "replica")]
    detail: Option<String>,
}

/// Checks the health of every lock node, and remembers the results.
pub(super) struct NodeChecks {
    redlock: Redlock,
    nodes: Vec<CheckedNode>,
}

struct CheckedNode {
    /// A lock manager for this node alone.
    client: Redlock,
    node: Node,
    /// When the node entered its state.
    since: Instant,
    /// The number of successful checks, which is part of the inspected name. The name therefore
    /// changes until a check fails, and then stays the same. That way, a node that is only one
    /// shard of a cluster soon fails permanently, whichever hash slots it owns.
    successes: u64,
}

/// Why the check of a node failed.
struct CheckFailure {
    state: &'static str,
    detail: String,
    /// Whether the server has rejected the request, as a server of the wrong kind does.
    is_rejection: bool,
}

impl NodeChecks {
    pub(super) fn new(locks: &Locks) -> Self {
        let names = locks
            .redlock
            .node_status()
            .into_iter()
            .map(|(name, _)| name);
        let clients = names.zip(locks.health_check_manager_per_node(NODE_CHECK_TIMEOUT));
        let nodes = (1..)
            .zip(clients)
            .map(|(number, (name, client))| CheckedNode::new(number, name, client));
        Self {
            redlock: locks.redlock.clone(),
            nodes: nodes.collect(),
        }
    }

    /// Checks all nodes at the same time. `local` has the in-process nodes, if there are any.
    pub(super) async fn check(&mut self, local: &[LocalNode]) {
        let is_running = |index| local.get(index).is_some_and(LocalNode::is_up);
        let nodes = self.nodes.iter().enumerate();
        let responses =
            join_all(nodes.map(|(index, node)| measure_round_trip(node, is_running(index)))).await;
        let results = responses.into_iter().zip(self.redlock.node_status());
        for (node, (response, (_, not_voting_cause))) in self.nodes.iter_mut().zip(results) {
            node.update(response, not_voting_cause);
        }
    }

    pub(super) fn states(&self) -> Vec<Node> {
        self.nodes
            .iter()
            .map(|checked| checked.node.clone())
            .collect()
    }
}

/// Measures the node's round-trip time. If `is_running` is set, any failure is reported as a hang,
/// even if the client has already dropped the connection.
async fn measure_round_trip(
    node: &CheckedNode,
    is_running: bool,
) -> Result<Duration, CheckFailure> {
    let inspection = node
        .client
        .inspect(format!("{PROBE_LOCK_NAME_PREFIX}:{}", node.successes));
    let started = Instant::now();
    let hung = || CheckFailure {
        state: "hung",
        detail: format!("no response within {} ms", whole_millis(NODE_CHECK_TIMEOUT)),
        is_rejection: false,
    };
    // Put a timeout around `inspect`, because its own timeout is longer while it opens a
    // connection. One hanging node would otherwise delay the results of all other nodes.
    let Ok(inspection) = tokio::time::timeout(NODE_CHECK_TIMEOUT, inspection).await else {
        return Err(hung());
    };
    match inspection.nodes.first().map(|node| &node.state) {
        Some(NodeState::Error(failure)) if is_running || failure.cause == Cause::Timeout => {
            Err(hung())
        }
        Some(NodeState::Error(failure)) => Err(CheckFailure {
            state: "down",
            detail: describe_failure(failure),
            is_rejection: failure.cause == Cause::Protocol,
        }),
        _ => Ok(started.elapsed()),
    }
}

/// Describes `failure` for a page that already shows the node's name and "no connection".
fn describe_failure(failure: &NodeFailure) -> String {
    match (&failure.cause, failure.detail.as_str()) {
        (cause, "") => cause.to_string(),
        (Cause::Refused, detail) => detail.to_owned(),
        (cause, detail) => format!("{cause} ({detail})"),
    }
}

/// Describes `cause` for a page that already shows "does not vote".
fn describe_not_voting(cause: &Cause) -> String {
    match cause {
        Cause::Quarantined { remaining } => {
            let seconds = remaining.as_millis().div_ceil(1000);
            format!("just started, votes in {seconds} s")
        }
        other => other.to_string(),
    }
}

impl CheckedNode {
    fn new(number: usize, name: String, client: Redlock) -> Self {
        let node = Node {
            number,
            name,
            state: "down",
            seconds: 0.0,
            round_ms: None,
            detail: Some("not checked yet".to_owned()),
        };
        Self {
            client,
            node,
            since: Instant::now(),
            successes: 0,
        }
    }

    fn update(
        &mut self,
        response: Result<Duration, CheckFailure>,
        not_voting_cause: Option<Cause>,
    ) {
        let took = response.as_ref().ok().map(Duration::as_secs_f64);
        self.successes += u64::from(response.is_ok());
        if let Err(failure) = &response
            && failure.is_rejection
            && self.node.detail.as_ref() != Some(&failure.detail)
        {
            tracing::warn!(
                node = self.node.name,
                error = failure.detail,
                "a lock node is rejecting requests"
            );
        }
        let (state, detail) = match (response, not_voting_cause) {
            (Err(CheckFailure { state, detail, .. }), _) => (state, Some(detail)),
            (Ok(_), Some(cause)) => ("not_voting", Some(describe_not_voting(&cause))),
            (Ok(_), None) => ("up", None),
        };
        let node = &mut self.node;
        if state != node.state {
            node.state = state;
            self.since = Instant::now();
        }
        node.seconds = self.since.elapsed().as_secs_f64();
        node.round_ms = took.map(|took| took * 1_000.0);
        node.detail = detail;
        gauge!("redlock_node_up", "node" => node.name.clone()).set(f64::from(took.is_some()));
        gauge!("redlock_node_votes", "node" => node.name.clone()).set(f64::from(state == "up"));
        if let Some(took) = took {
            histogram!("redlock_node_seconds", "node" => node.name.clone()).record(took);
        }
    }
}

#[cfg(test)]
mod tests {
    use redlock::SimNode;

    use super::*;

    #[tokio::test]
    async fn the_reason_of_a_node_repeats_neither_its_name_nor_its_state() {
        let node = SimNode::new("first");
        let client = Redlock::builder().node(node.clone()).build().unwrap();
        let mut checked = CheckedNode::new(1, "first".to_owned(), client);

        node.stop();
        checked.update(measure_round_trip(&checked, false).await, None);
        assert_eq!(checked.node.detail.as_deref(), Some("the node is stopped"));

        let remaining = Duration::from_millis(4_200);
        checked.update(Ok(Duration::ZERO), Some(Cause::Quarantined { remaining }));
        let detail = checked.node.detail.as_deref();
        assert_eq!(detail, Some("just started, votes in 5 s"));
    }
}
