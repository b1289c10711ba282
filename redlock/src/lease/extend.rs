//! Extends a lease on a quorum, and only then *heals* the nodes that had lost it by restoring its
//! keys.

use std::sync::Arc;
use std::time::Duration;

use super::Lease;
use crate::background;
use crate::clock::Moment;
use crate::error::{Cause, ExtendError, LossReason};
use crate::failpoint::planted;
use crate::metrics;
use crate::node::{CONFIRMATION_TTL, Reply, Request};
use crate::protocol::quorum::{VoteOutcome, quorum};
use crate::protocol::renewal::renewal_retry_delay;
use crate::round::nodes::HungNodes;
use crate::round::{Round, RoundSnapshot};

/// An extension that a quorum has confirmed.
pub(super) struct Extension {
    pub(super) round: Arc<Round>,
    ttl: Duration,
    start: Moment,
    deadline: Moment,
}

impl Lease {
    /// Extends the lease in one round. This succeeds if a quorum of all nodes confirms that it
    /// still holds the value before the old validity runs out. The round may take up to `limit`,
    /// plus `extra` while connections come up.
    pub(super) async fn run_extension(
        &self,
        ttl: Duration,
        hung_nodes: HungNodes,
        limit: Duration,
        extra: Duration,
    ) -> Result<Extension, ExtendError> {
        let nodes = &self.inner.nodes;
        let start = nodes.clock.now();
        let round = self.send_extension(ttl)?;
        let snapshot = round.snapshot(nodes.wait_for_cause(&round, hung_nodes, limit, extra).await);
        if planted("heal-before-quorum") {
            self.restore_on_missing_nodes(&round).await;
        }
        if let Some(reason) = self.loss_reason() {
            return Err(ExtendError::Lost(reason));
        }
        let elapsed = nodes.clock.now().since(start);
        let count = |outcome| {
            metrics::increment_counter("redlock_renewals_total", Some(("outcome", outcome)), 1);
        };
        match (
            extension_outcome(&snapshot),
            nodes.limits.validity(ttl, elapsed),
        ) {
            (VoteOutcome::Won, Some(validity)) => {
                let extension = Extension {
                    round,
                    ttl,
                    start,
                    deadline: start.after(elapsed + validity),
                };
                self.apply_extension(&extension);
                count("extended");
                Ok(extension)
            }
            _ if snapshot.tally.too_many_rejected() => {
                count("lost");
                Err(ExtendError::Lost(self.end_all_leases_of_claim()))
            }
            _ => {
                count("failed");
                Err(ExtendError::Unavailable {
                    nodes: snapshot.failures(nodes),
                })
            }
        }
    }

    /// Rechecks the lease after a node has switched to a new primary, which may not have its keys.
    ///
    /// Ends the lease if a quorum no longer holds it. Otherwise schedules a renewal for as soon as
    /// the new primary will accept one, because the key on that server may have missed the latest
    /// renewals.
    pub(super) async fn check_after_primary_change(self) {
        let check = Request::check_held(self.claim(), self.inner.grant.range.top);
        let Some(round) = self.send_unless_over(&check) else {
            return;
        };
        let nodes = &self.inner.nodes;
        self.renew_no_later_than(nodes.clock.now().after(CONFIRMATION_TTL));
        nodes
            .wait_for_cause(&round, HungNodes::Await, CONFIRMATION_TTL, Duration::ZERO)
            .await;
        if round.tally().too_many_rejected() {
            self.end_all_leases_of_claim();
        }
    }

    /// Starts the round of an extension, unless the lease is over.
    fn send_extension(&self, ttl: Duration) -> Result<Arc<Round>, ExtendError> {
        let grant = &self.inner.grant;
        let request = Request::Extend {
            claim: Arc::clone(&grant.claim),
            ttl: ttl.max(self.remaining_min_hold()),
            token: grant.range.top,
        };
        let round = self.send_unless_over(&request);
        // No request was sent if the lease is already lost. Look up the reason only here, after the
        // `sending` mutex is unlocked, because `loss_reason` may write to the log, which can block.
        let round = round
            .ok_or_else(|| ExtendError::Lost(self.loss_reason().unwrap_or(LossReason::Deadline)))?;
        self.record_round_for_missing_nodes(&round, |_| true);
        Ok(round)
    }

    /// Sends `request` to all nodes, unless the lease is over.
    fn send_unless_over(&self, request: &Request) -> Option<Arc<Round>> {
        // Check the validity and send under the `sending` lock, so that no extension follows a
        // release. With `hold_at_least` the keys outlive the release, and a late extension
        // would prolong them.
        let _sending = self.inner.sending.lock();
        let ask = || self.inner.nodes.start_round(|_| Some(request.clone()));
        self.is_valid().then(ask)
    }

    /// Pushes back the deadline, and schedules the next renewal.
    fn apply_extension(&self, extension: &Extension) {
        let mut state = self.inner.state.lock();
        state.deadline = state.deadline.max(extension.deadline);
        if state.renew_at.is_some() {
            let interval = state.pace.interval(extension.ttl, &self.inner.nodes.rng);
            state.renew_at = Some(extension.start.after(interval));
        }
    }

    /// Ends every lease under this claim, because a quorum no longer holds it. Returns the reason
    /// why this lease ended.
    fn end_all_leases_of_claim(&self) -> LossReason {
        for other in self.other_readers() {
            other.end(other.inner.state.lock(), LossReason::Quorum);
        }
        self.end(self.inner.state.lock(), LossReason::Quorum)
    }

    /// Runs [`restore_on_missing_nodes`](Self::restore_on_missing_nodes) in the background, so that
    /// the caller does not have to wait for the slowest node.
    pub(super) fn heal_in_background(&self, extended: Arc<Round>) {
        let lease = self.clone();
        let healing = async move { lease.restore_on_missing_nodes(&extended).await };
        background::spawn(self.inner.nodes.clock, healing);
    }

    /// Restores the lease on the nodes that lack it, once every node has responded to the extension
    /// or the node timeout has passed. The healed nodes count towards the next extension's quorum.
    pub(super) async fn restore_on_missing_nodes(&self, extended: &Round) {
        let nodes = &self.inner.nodes;
        let ttl = self.inner.state.lock().ttl;
        let limit = nodes.limits.round_timeout(ttl);
        let snapshot = nodes.wait_for_all(extended, limit).await;
        let is_lost = |node: usize| matches!(snapshot.responses[node], Some(Ok(Reply::NotHeld)));
        if !(0..nodes.len()).any(is_lost) {
            return;
        }
        debug_assert!(
            snapshot.tally.outcome() == VoteOutcome::Won
                || planted("heal-before-quorum")
                || planted("quorum-over-granted"),
            "only a lease that a quorum has extended is healed"
        );
        let claim = &self.inner.grant.claim;
        let request = Request::Heal {
            claim: Arc::clone(claim),
            ttl: ttl.max(self.remaining_min_hold()),
            token: self.inner.grant.range.top,
        };
        let lost: Vec<_> = (0..nodes.len()).map(is_lost).collect();
        let is_safe = self.heal_safety_check();
        let round = {
            // Hold the `sending` lock, which `Lease::release` takes too. The keys are then restored
            // before the release or not at all.
            let _sending = self.inner.sending.lock();
            if self.loss_reason().is_some() && !planted("heal-before-quorum") {
                return;
            }
            nodes.start_round_if(move |node| lost[node] && is_safe(node), &request)
        };
        self.record_round_for_missing_nodes(&round, is_lost);
        let healed = nodes.wait_for_all(&round, limit).await;
        let mut replies = healed.responses.iter().flatten().flatten();
        if replies.any(|reply| *reply == Reply::Done) {
            metrics::increment_counter("redlock_heals_total", None, 1);
            let claim = Arc::clone(claim);
            background::log_without_blocking(
                move || tracing::debug!(keys = ?claim.keys(), "restoring a lease on nodes that lost it"),
            );
        }
    }

    /// Returns a predicate that tells whether the node at a given index may be healed.
    ///
    /// A restarted node may have forgotten a grant that another client can keep counting until the
    /// restart guard ends. If we healed that node, our next renewal could rely on it and let our
    /// key expire on another node, which could then complete the other client's quorum. Healing is
    /// therefore safe only if the quorum that has just extended the lease keeps the keys until the
    /// restart guard ends.
    fn heal_safety_check(&self) -> impl Fn(usize) -> bool + Send + Sync + use<> {
        let nodes = &self.inner.nodes;
        let kept = nodes
            .limits
            .validity(self.remaining_min_hold(), Duration::ZERO);
        let kept_until = nodes.clock.now().after(kept.unwrap_or_default());
        let until = self.inner.state.lock().deadline.max(kept_until);
        // Capture the nodes weakly. A node's queue stores this closure, so a strong reference would
        // keep that node alive.
        let nodes = Arc::downgrade(nodes);
        move |node| {
            nodes.upgrade().is_some_and(|nodes| {
                let status = nodes.status(node);
                // A shard refuses heals by itself during its guard.
                let own_reason = status.ineligible.filter(|_| !status.is_up_to_shards);
                let Some(Cause::Quarantined { remaining }) = own_reason else {
                    return true;
                };
                nodes.clock.now().after(remaining) <= until
            })
        }
    }

    /// If a renewal is due, schedules its retry and returns how long the renewal may take. Returns
    /// `None` if no renewal is due, or if no task has picked up the lease yet.
    pub(super) fn schedule_retry_if_renewal_due(&self) -> Option<Duration> {
        let now = self.inner.nodes.clock.now();
        let mut state = self.inner.state.lock();
        state.renew_at.filter(|at| *at <= now)?;
        let ttl = state.ttl;
        // Schedule the retry now, without waiting for this renewal to end. The retry may reach
        // nodes that have come back in the meantime.
        let retry_at = now.after(renewal_retry_delay(ttl));
        state.renew_at = Some(retry_at);
        if state.is_untaken {
            return None;
        }
        let left = state.ends_at().since(now);
        drop(state);
        for other in self.readers_renewed_together(ttl, now) {
            let renew_at = &mut other.inner.state.lock().renew_at;
            *renew_at = renew_at.map(|at| at.max(retry_at));
        }
        // Give this renewal a third of the lease's remaining time, even if that exceeds the node
        // timeout, because a quorum that responds slowly still saves the lease.
        Some(left.min((left / 3).max(self.inner.nodes.limits.node_timeout)))
    }

    /// Renews the lease once, taking no longer than `limit`. On success, returns the round to pass
    /// to [`restore_on_missing_nodes`](Self::restore_on_missing_nodes).
    pub(super) async fn renew(&self, limit: Duration) -> Option<Arc<Round>> {
        let ttl = self.inner.state.lock().ttl;
        match self
            .run_extension(ttl, HungNodes::Await, limit, self.validity())
            .await
        {
            Ok(extension) => {
                for other in self.readers_renewed_together(ttl, self.inner.nodes.clock.now()) {
                    other.apply_extension(&extension);
                }
                Some(extension.round)
            }
            Err(error) => {
                let claim = Arc::clone(self.claim());
                background::log_without_blocking(
                    move || tracing::debug!(keys = ?claim.keys(), %error, "renewal failed"),
                );
                None
            }
        }
    }

    /// Returns the leases of the other readers that a renewal for `ttl` also extends.
    fn readers_renewed_together(&self, ttl: Duration, now: Moment) -> Vec<Self> {
        let mut others = self.other_readers();
        others.retain(|other| {
            let state = other.inner.state.lock();
            let is_renewed = state.renew_at.is_some() && !state.is_untaken;
            is_renewed && state.ttl == ttl && now < state.ends_at()
        });
        others
    }
}

/// Returns the outcome of an extension. The planted bug `quorum-over-granted` counts only nodes
/// that responded.
fn extension_outcome(snapshot: &RoundSnapshot) -> VoteOutcome {
    if planted("quorum-over-granted") {
        let replies = snapshot.responses.iter().flatten().flatten();
        let (yes, no): (Vec<_>, Vec<_>) = replies.partition(|reply| **reply == Reply::Done);
        if !yes.is_empty() && yes.len() >= quorum(yes.len() + no.len()) {
            return VoteOutcome::Won;
        }
    }
    snapshot.tally.outcome()
}
