//! Brings the renewal of a new lease forward while some node lacks it.
//!
//! A lease on a bare quorum is lost if one of its nodes fails. The other nodes were often taken or
//! unreachable only for a moment, and a renewal heals them.
//!
//! NOTE: these nodes must not be healed without a renewal. Another client may have had the lock
//! meanwhile, and a healed node could complete a quorum that hides this loss.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::Lease;
use crate::clock::Moment;
use crate::node::{ConnectionState, Reply};
use crate::round::nodes::Nodes;
use crate::round::{Round, Verdict};

/// The first and shortest pause. Most responses have arrived by then, and short leases have ended.
const SOON: Duration = Duration::from_millis(50);
/// After this time, renewals are no longer brought forward.
const EARLY_RENEWALS_END: Duration = Duration::from_secs(5);

/// The nodes that may lack a claim. All leases of the claim share them, so that one early renewal
/// serves all readers.
pub(crate) struct Gaps {
    state: Mutex<State>,
}

struct State {
    gaps: Vec<Gap>,
    due: Moment,
}

#[derive(Clone)]
struct Gap {
    node: usize,
    /// The last round that asked the node to hold the claim.
    asked_in: Arc<Round>,
}

impl Gaps {
    /// Returns the nodes that had not granted the claim when `round` was won with `verdict`, if
    /// there are any.
    pub(crate) fn of(round: &Arc<Round>, verdict: &Verdict, now: Moment) -> Option<Arc<Self>> {
        let responses = verdict.responses.iter().enumerate();
        let others =
            responses.filter(|(_, response)| !matches!(response, Some(Ok(Reply::Granted { .. }))));
        let gap = |(node, _)| Gap {
            node,
            asked_in: Arc::clone(round),
        };
        let gaps: Vec<_> = others.map(gap).collect();
        if gaps.is_empty() {
            return None;
        }
        let due = now.after(SOON);
        let state = Mutex::new(State { gaps, due });
        Some(Arc::new(Self { state }))
    }

    /// Returns when to check the nodes next; `None` if no node is left.
    pub(super) fn due(&self) -> Option<Moment> {
        let state = self.state.lock();
        (!state.gaps.is_empty()).then_some(state.due)
    }

    /// Returns the nodes that still lack a claim of this `age`, if a check is due. Plans the next.
    fn check(&self, now: Moment, age: Duration) -> Vec<Gap> {
        let mut state = self.state.lock();
        if state.due > now {
            return Vec::new();
        }
        state.due = now.after(SOON.max(age / 2));
        state
            .gaps
            .retain(|gap| !gap.is_closed() && age < EARLY_RENEWALS_END);
        // Free the unused capacity, because a process may hold very many leases.
        state.gaps.shrink_to_fit();
        state.gaps.clone()
    }
}

impl Gap {
    /// Whether the node needs no heal: it holds the claim, or it never will.
    fn is_closed(&self) -> bool {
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
    /// Notes that `round` asks the nodes that match `is_asked` to hold the claim.
    pub(super) fn note_asked(&self, round: &Arc<Round>, is_asked: impl Fn(usize) -> bool) {
        let Some(gaps) = &self.inner.grant.gaps else {
            return;
        };
        let mut state = gaps.state.lock();
        for gap in state.gaps.iter_mut().filter(|gap| is_asked(gap.node)) {
            gap.asked_in = Arc::clone(round);
        }
    }

    /// Makes the renewal due now, if a check finds a reachable node that lacks the lease. A lease
    /// without renewal stays as it is.
    pub(super) fn check_gaps(&self) {
        let nodes = &self.inner.nodes;
        let now = nodes.clock.now();
        if self.inner.state.lock().renew_at.is_none() {
            return;
        }
        let grant = &self.inner.grant;
        let Some(gaps) = &grant.gaps else { return };
        let gaps = gaps.check(now, now.since(grant.claimed_at));
        if gaps.iter().any(|gap| gap.is_reachable(nodes)) {
            self.inner.state.lock().renew_at = Some(now);
        }
    }
}
