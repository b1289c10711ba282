//! Extends a lease by a quorum. Only then gives it back to nodes that had lost it.

use std::sync::Arc;
use std::time::Duration;

use super::Lease;
use crate::background;
use crate::error::{ExtendError, LossReason};
use crate::failpoint::planted;
use crate::metrics;
use crate::node::{Reply, Request};
use crate::protocol::quorum::{Outcome, quorum};
use crate::rng::Rng;
use crate::round::{Round, Until, Verdict};

impl Lease {
    /// Extends the lease in one round. Succeeds if a quorum of all nodes still held the value, within the old validity.
    pub(super) async fn extend_by(
        &self,
        ttl: Duration,
        limit: Duration,
    ) -> Result<Arc<Round>, ExtendError> {
        let nodes = &self.inner.nodes;
        let start = nodes.clock.now();
        let (claim, token) = (&self.inner.grant.claim, self.inner.grant.range.top);
        let round = {
            // After a release under `hold_at_least` the keys are still there, and a late extension would prolong them.
            let _sending = self.inner.sending.lock();
            self.is_valid().then(|| {
                nodes.ask(|_| {
                    Some(Request::Extend {
                        claim: Arc::clone(claim),
                        ttl: ttl.max(self.left_to_keep()),
                        token,
                    })
                })
            })
        };
        // Not under the lock, because a loss is logged.
        let round =
            round.ok_or_else(|| ExtendError::Lost(self.loss().unwrap_or(LossReason::Deadline)))?;
        self.inner.grant.gaps.asked(&round, |_| true);
        let verdict = nodes
            .wait(&round, Until::Decided, limit, self.validity())
            .await;
        if planted("heal-before-quorum") {
            self.heal(&round).await;
        }
        if let Some(reason) = self.loss() {
            return Err(ExtendError::Lost(reason));
        }
        let elapsed = nodes.clock.now().since(start);
        let count =
            |outcome| metrics::count("redlock_renewals_total", Some(("outcome", outcome)), 1);
        match (outcome(&verdict), nodes.limits.validity(ttl, elapsed)) {
            (Outcome::Won, Some(validity)) => {
                let mut state = self.inner.state.lock();
                state.deadline = state.deadline.max(start.after(elapsed + validity));
                if state.renew_at.is_some() {
                    state.renew_at = Some(start.after(renewal_delay(ttl, &nodes.rng)));
                }
                drop(state);
                count("extended");
                Ok(round)
            }
            _ if verdict.tally.refuted() => {
                count("lost");
                Err(ExtendError::Lost(
                    self.end(self.inner.state.lock(), LossReason::Quorum),
                ))
            }
            _ => {
                count("failed");
                Err(ExtendError::Unavailable {
                    nodes: verdict.failures(nodes),
                })
            }
        }
    }

    /// Gives the lease to the nodes that lack it, once every node has answered the extension or the
    /// node timeout is over. Healed nodes count in the next extension.
    pub(super) async fn heal(&self, extended: &Round) {
        let nodes = &self.inner.nodes;
        let ttl = self.inner.state.lock().ttl;
        let limit = nodes.limits.round(ttl);
        let verdict = nodes
            .wait(extended, Until::Complete, limit, Duration::ZERO)
            .await;
        let is_lost = |node: usize| matches!(verdict.answers[node], Some(Ok(Reply::NotHeld)));
        if !(0..nodes.len()).any(is_lost) {
            return;
        }
        let (claim, token) = (&self.inner.grant.claim, self.inner.grant.range.top);
        let round = {
            // `Lease::release` takes this lock too, so the heal is sent before the release or not at all.
            let _sending = self.inner.sending.lock();
            if self.loss().is_some() && !planted("heal-before-quorum") {
                return;
            }
            nodes.ask(|node| {
                is_lost(node).then(|| Request::Heal {
                    claim: Arc::clone(claim),
                    ttl: ttl.max(self.left_to_keep()),
                    token,
                })
            })
        };
        self.inner.grant.gaps.asked(&round, is_lost);
        let healed = nodes
            .wait(&round, Until::Complete, limit, Duration::ZERO)
            .await;
        let mut replies = healed.answers.iter().flatten().flatten();
        if replies.any(|reply| *reply == Reply::Done) {
            metrics::count("redlock_heals_total", None, 1);
            let claim = Arc::clone(claim);
            background::log(
                move || tracing::info!(keys = ?claim.keys(), "giving a lease back to nodes that lost it"),
            );
        }
    }

    /// Returns how long a renewal that begins now may take. `None` if none is due, or no task has taken the lease.
    /// Plans the next try.
    pub(super) fn begin_renewal(&self) -> Option<Duration> {
        let now = self.inner.nodes.clock.now();
        let mut state = self.inner.state.lock();
        let left = state.end().since(now);
        // Longer than the node timeout: a late quorum counts, and a retry would only add load to a slow node. Shorter
        // than the validity: a retry may reach nodes that have come back.
        let limit = left.min((left / 3).max(self.inner.nodes.limits.node_timeout));
        // An untaken lease is checked often. A task takes it with half of its ttl or more, so the next check is in time.
        let pause = if state.is_untaken {
            state.ttl / 8
        } else {
            limit
        };
        let due = state.renew_at.as_mut().filter(|at| **at <= now)?;
        *due = now.after(pause);
        (!state.is_untaken).then_some(limit)
    }

    /// Renews the lease once, in at most `limit`. Returns the round, for [`heal`](Self::heal).
    pub(super) async fn renew(&self, limit: Duration) -> Option<Arc<Round>> {
        let ttl = self.inner.state.lock().ttl;
        let failed = |error: &ExtendError| {
            let (claim, error) = (Arc::clone(self.claim()), error.clone());
            background::log(
                move || tracing::debug!(keys = ?claim.keys(), %error, "renewal failed"),
            );
        };
        self.extend_by(ttl, limit).await.inspect_err(failed).ok()
    }
}

/// Returns the pause before the next renewal: a quarter to a third of `ttl`. It is random, so that leases which were
/// acquired together are not renewed together.
pub(super) fn renewal_delay(ttl: Duration, rng: &Rng) -> Duration {
    rng.between(ttl / 4, ttl / 3)
}

/// Returns the outcome of an extension. The planted bug `quorum-over-granted` counts only nodes that answered.
fn outcome(verdict: &Verdict) -> Outcome {
    if planted("quorum-over-granted") {
        let answered = verdict.answers.iter().flatten().flatten();
        let (yes, no): (Vec<_>, Vec<_>) = answered.partition(|reply| **reply == Reply::Done);
        if !yes.is_empty() && yes.len() >= quorum(yes.len() + no.len()) {
            return Outcome::Won;
        }
    }
    verdict.tally.outcome()
}
