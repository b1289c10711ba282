//! The state of each lock node. Each is checked separately, so a hanging node does not affect the others.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use metrics::{gauge, histogram};
use redlock::{Cause, NodeState, Redlock};
use serde::Serialize;
use utoipa::ToSchema;

use super::millis;
use crate::instance::{LocalNode, Locks};

/// A node that takes longer counts as hanging.
const PATIENCE: Duration = Duration::from_millis(300);

/// The resource that is inspected. No client locks it.
const PROBE: &str = "lock:product_stock:room";

/// A lock node.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub(in crate::service) struct Node {
    /// The position in the list, from 1.
    number: usize,
    /// Its address, without user and password.
    pub(in crate::service) name: String,
    /// up: the node votes. not_voting: it answers, but does not vote, for the reason in `detail`. hung: it does not
    /// answer. down: there is no connection.
    #[schema(example = "not_voting")]
    pub(in crate::service) state: &'static str,
    /// How long it has been in this state.
    seconds: f64,
    /// The time until its answer. Null if it did not answer.
    round_ms: Option<f64>,
    /// The reason why it does not vote.
    #[schema(example = "replica")]
    detail: Option<String>,
}

/// Checks every node.
pub(super) struct Watch {
    redlock: Redlock,
    probes: Vec<Redlock>,
    /// Each node, and the time at which it entered its state.
    seen: Vec<(Node, Instant)>,
}

impl Watch {
    pub(super) fn new(locks: &Locks) -> Self {
        let (redlock, probes) = (locks.redlock.clone(), locks.probes(PATIENCE));
        let seen = (1..).zip(redlock.node_status()).map(|(number, (name, _))| {
            let detail = Some("not checked yet".to_owned());
            (
                Node {
                    number,
                    name,
                    state: "down",
                    seconds: 0.0,
                    round_ms: None,
                    detail,
                },
                Instant::now(),
            )
        });
        Self {
            seen: seen.collect(),
            redlock,
            probes,
        }
    }

    /// Checks all nodes at the same time. `local` has the in-process nodes, if there are any.
    pub(super) async fn look(&mut self, local: &[LocalNode]) {
        let runs = |index| local.get(index).is_some_and(LocalNode::is_up);
        let looks = join_all(
            self.probes
                .iter()
                .enumerate()
                .map(|(index, probe)| look(probe, runs(index))),
        )
        .await;
        for (((node, since), look), (_, barred)) in self
            .seen
            .iter_mut()
            .zip(looks)
            .zip(self.redlock.node_status())
        {
            node.note(since, look, barred);
        }
    }

    pub(super) fn seen(&self) -> Vec<Node> {
        self.seen.iter().map(|(node, _)| node.clone()).collect()
    }
}

/// Returns the time until the answer, or the state without one. A node that `runs` hangs, even if its connection was
/// given up.
async fn look(probe: &Redlock, runs: bool) -> Result<Duration, (&'static str, String)> {
    let asked = Instant::now();
    let hung = || Err(("hung", format!("no answer within {} ms", millis(PATIENCE))));
    // An inspection waits longer while a connection is opened. That would delay the results of all other nodes.
    let Ok(inspection) = tokio::time::timeout(PATIENCE, probe.inspect(PROBE)).await else {
        return hung();
    };
    match inspection.nodes.first().map(|node| &node.state) {
        Some(NodeState::Error(failure)) if runs || failure.cause == Cause::Timeout => hung(),
        Some(NodeState::Error(failure)) => Err(("down", failure.to_string())),
        _ => Ok(asked.elapsed()),
    }
}

impl Node {
    fn note(
        &mut self,
        since: &mut Instant,
        look: Result<Duration, (&'static str, String)>,
        barred: Option<Cause>,
    ) {
        let took = look.as_ref().ok().map(Duration::as_secs_f64);
        let (state, detail) = match (look, barred) {
            (Err((state, detail)), _) => (state, Some(detail)),
            (Ok(_), Some(cause)) => ("not_voting", Some(cause.to_string())),
            (Ok(_), None) => ("up", None),
        };
        if state != self.state {
            (self.state, *since) = (state, Instant::now());
        }
        self.seconds = since.elapsed().as_secs_f64();
        (self.round_ms, self.detail) = (took.map(|took| took * 1_000.0), detail);
        gauge!("redlock_node_up", "node" => self.name.clone()).set(f64::from(took.is_some()));
        gauge!("redlock_node_votes", "node" => self.name.clone()).set(f64::from(state == "up"));
        if let Some(took) = took {
            histogram!("redlock_node_seconds", "node" => self.name.clone()).record(took);
        }
    }
}
