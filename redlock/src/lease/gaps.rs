//! Gives a new lease to the nodes that did not grant it.
//!
//! A lease on a bare quorum is lost if one of its nodes fails. The other nodes were often taken or
//! unreachable only for a moment, so the client does not wait for the first renewal to heal them.
//! These nodes are a minority, so they cannot bring back a lease that a quorum has lost.

use std::sync::Arc;
use std::time::Duration;

use super::Lease;
use crate::clock::Moment;
use crate::metrics;
use crate::node::{ConnectionState, Reply, Request};
use crate::round::{Round, Verdict};

/// The first and shortest pause. Most answers have arrived by then, and short leases have ended.
const SOON: Duration = Duration::from_millis(50);
/// After this time, only renewals heal the lease.
const PATIENCE: Duration = Duration::from_secs(5);

/// The nodes that may lack a lease.
#[derive(Clone)]
pub(crate) struct Gaps {
    gaps: Vec<Gap>,
    due: Moment,
}

#[derive(Clone)]
struct Gap {
    node: usize,
    /// The last round that asked the node to hold the lease.
    asked_in: Arc<Round>,
}

impl Gaps {
    /// Returns the nodes that had not granted the lease when `round` was won with `verdict`.
    pub(crate) fn of(round: &Arc<Round>, verdict: &Verdict, now: Moment) -> Self {
        let answers = verdict.answers.iter().enumerate();
        let others =
            answers.filter(|(_, answer)| !matches!(answer, Some(Ok(Reply::Granted { .. }))));
        let gap = |(node, _)| Gap {
            node,
            asked_in: Arc::clone(round),
        };
        Self {
            gaps: others.map(gap).collect(),
            due: now.after(SOON),
        }
    }

    /// Returns when to check the nodes next; `None` if no node is left.
    pub(super) fn due(&self) -> Option<Moment> {
        (!self.gaps.is_empty()).then_some(self.due)
    }
}

impl Gap {
    /// Whether the node needs no further heal: it holds the lease, or it never will.
    fn is_closed(&self) -> bool {
        match self.asked_in.answer(self.node) {
            None | Some(Ok(Reply::Held { .. } | Reply::NotHeld)) => false,
            Some(Ok(Reply::Done)) => {
                metrics::count("redlock_heals_total", None, 1);
                true
            }
            Some(Ok(_)) => true,
            Some(Err(error)) => error.is_lasting(),
        }
    }
}

impl Lease {
    /// Sends a heal to each node that lacks the lease, if that is due. Plans the next check.
    pub(super) fn close_gaps(&self) {
        let now = self.inner.nodes.clock.now();
        let state = self.inner.state.lock();
        if state.gaps.due().is_none_or(|due| due > now) {
            return;
        }
        let mut gaps = state.gaps.gaps.clone();
        drop(state);
        let age = now.since(self.inner.grant.claimed_at);
        gaps.retain(|gap| !gap.is_closed() && age < PATIENCE);
        if gaps.is_empty() {
            // Frees the memory too, because a process may hold very many leases.
            gaps = Vec::new();
        } else {
            self.heal_gaps(&mut gaps, now);
        }
        let due = now.after(SOON.max(age / 2));
        self.inner.state.lock().gaps = Gaps { gaps, due };
    }

    fn heal_gaps(&self, gaps: &mut [Gap], now: Moment) {
        let nodes = &self.inner.nodes;
        // A node that is silent or down gets no further request.
        let is_reachable = |gap: &&mut Gap| {
            gap.asked_in.answer(gap.node).is_some()
                && nodes.status(gap.node).connection == ConnectionState::Up
        };
        let reachable: Vec<_> = gaps.iter_mut().filter(is_reachable).collect();
        // `Lease::release` takes this lock too, so the heal is sent before the release or not at all.
        let _sending = self.inner.sending.lock();
        let Some(ttl) = self.remaining(now).filter(|_| !reachable.is_empty()) else {
            return;
        };
        let heal = Request::Heal {
            claim: Arc::clone(self.claim()),
            ttl,
            token: self.inner.grant.range.top,
        };
        let is_asked = |node| reachable.iter().any(|gap| gap.node == node);
        let round = nodes.ask(|node| is_asked(node).then(|| heal.clone()));
        for gap in reachable {
            gap.asked_in = Arc::clone(&round);
        }
    }
}
