//! Renews a new lease early if some of the nodes do not have it.
//!
//! A lease that is held on exactly a quorum is lost as soon as one of those nodes fails. The other
//! nodes were often locked or unreachable only briefly, and a renewal *heals* them by restoring the
//! key.
//!
//! NOTE: these nodes must not be healed without a renewal. Another client may have held the lock in
//! the meantime, and a healed node could complete a quorum that hides this loss.

use std::sync::Arc;
use std::time::Duration;

use super::Lease;
use crate::clock::Moment;
use crate::mutex::Mutex;
use crate::node::{ConnectionState, Reply};
use crate::round::nodes::Nodes;
use crate::round::{Round, RoundSnapshot};

/// The delay before the first check, and the minimum between checks. By then, most responses have
/// arrived and short leases have ended.
const MIN_CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// Renewals are only brought forward while the claim is younger than this.
const MAX_CLAIM_AGE_FOR_EARLY_RENEWAL: Duration = Duration::from_secs(5);

/// The nodes that may not hold a claim. All leases of the claim share this list, so that one early
/// renewal serves all readers.
pub(crate) struct MissingNodes {
    state: Mutex<State>,
}

struct State {
    nodes: Vec<MissingNode>,
    due: Moment,
}

#[derive(Clone)]
struct MissingNode {
    node: usize,
    /// The last round that asked the node to hold the claim.
    asked_in: Arc<Round>,
}

impl MissingNodes {
    /// Collects the nodes that had not yet granted the claim in the `snapshot` that won `round`.
    /// Returns `None` if every node had.
    pub(crate) fn from_round(
        round: &Arc<Round>,
        snapshot: &RoundSnapshot,
        now: Moment,
    ) -> Option<Arc<Self>> {
        let responses = snapshot.responses.iter().enumerate();
        let others =
            responses.filter(|(_, response)| !matches!(response, Some(Ok(Reply::Granted { .. }))));
        let missing = |(node, _)| MissingNode {
            node,
            asked_in: Arc::clone(round),
        };
        let nodes: Vec<_> = others.map(missing).collect();
        if nodes.is_empty() {
            return None;
        }
        let due = now.after(MIN_CHECK_INTERVAL);
        let state = Mutex::new(State { nodes, due });
        Some(Arc::new(Self { state }))
    }

    /// Returns when to check the nodes next, or `None` if none are missing any more.
    pub(super) fn next_check_at(&self) -> Option<Moment> {
        let state = self.state.lock();
        (!state.nodes.is_empty()).then_some(state.due)
    }

    /// If a check is due, schedules the next one and returns the nodes that still lack the claim.
    /// `age` is the age of the claim.
    fn recheck_if_due(&self, now: Moment, age: Duration) -> Vec<MissingNode> {
        let mut state = self.state.lock();
        if state.due > now {
            return Vec::new();
        }
        state.due = now.after(MIN_CHECK_INTERVAL.max(age / 2));
        state
            .nodes
            .retain(|missing| !missing.needs_no_heal() && age < MAX_CLAIM_AGE_FOR_EARLY_RENEWAL);
        // Free the unused capacity, because a process may hold very many leases.
        state.nodes.shrink_to_fit();
        state.nodes.clone()
    }
}

impl MissingNode {
    /// Whether the node needs no heal: it holds the claim, or it never will.
    fn needs_no_heal(&self) -> bool {
        match self.asked_in.response(self.node) {
            None | Some(Ok(Reply::Held { .. } | Reply::NotHeld)) => false,
            Some(Ok(_)) => true,
            Some(Err(error)) => error.is_lasting(),
        }
    }

    /// Whether the node is neither silent nor down.
    fn is_reachable(&self, nodes: &Nodes) -> bool {
        self.asked_in.response(self.node).is_some()
            && nodes.status(self.node).connection == ConnectionState::Up
    }
}

impl Lease {
    /// Records `round` as the latest one that asked for the claim on the nodes that match
    /// `is_asked`.
    pub(super) fn record_round_for_missing_nodes(
        &self,
        round: &Arc<Round>,
        is_asked: impl Fn(usize) -> bool,
    ) {
        let Some(missing_nodes) = &self.inner.grant.missing_nodes else {
            return;
        };
        let mut state = missing_nodes.state.lock();
        for missing in state
            .nodes
            .iter_mut()
            .filter(|missing| is_asked(missing.node))
        {
            missing.asked_in = Arc::clone(round);
        }
    }

    /// Makes the renewal due immediately if a check finds a reachable node without the lease. Does
    /// nothing if renewal is turned off.
    pub(super) fn renew_early_for_missing_nodes(&self) {
        let nodes = &self.inner.nodes;
        let now = nodes.clock.now();
        if self.inner.state.lock().renew_at.is_none() {
            return;
        }
        let grant = &self.inner.grant;
        let Some(missing_nodes) = &grant.missing_nodes else {
            return;
        };
        let missing = missing_nodes.recheck_if_due(now, now.since(grant.claimed_at));
        if missing.iter().any(|node| node.is_reachable(nodes)) {
            self.inner.state.lock().renew_at = Some(now);
        }
    }
}
