//! Turns the nodes' responses to a failed attempt into an error.

use super::{Attempt, AttemptContext, AttemptFailure, AttemptPlan};
use crate::error::{Cause, LockError, NodeError, NodeFailure};
use crate::node::{Reply, Response};
use crate::protocol::lock_value::{HIDDEN_OWNER, SHARED_LOCK_PREFIX, owner_of};
use crate::protocol::quorum::value_on_quorum;
use crate::protocol::resource::READERS_FULL_MARKER;
use crate::protocol::waiters::is_reservation;
use crate::round::tie::{MAX_TIE_RETRIES_WITHOUT_WAIT, Tie};
use crate::round::{RoundSnapshot, WaitUntil};

impl AttemptContext<'_> {
    /// If `failure` is a tie, compares it with the `earlier` one to find out whether the request is
    /// up against competing attempts or a real holder.
    pub(in crate::lock) fn compare_with_earlier_tie(
        &self,
        failure: &mut AttemptFailure,
        earlier: &Tie,
    ) {
        let Some(tie) = &failure.retry_hints.tie else {
            return;
        };
        if tie.repeats(earlier) {
            // The rival either holds the lock, or is still trying and will find it free.
            failure.retry_hints.tie = None;
        } else if tie.has_only_new_rivals(earlier) {
            // No holder can be among the rivals, so the error must not claim one.
            failure.error = LockError::Contended {
                resource: self.name.to_owned(),
                // Suggest the pause that would come next if the retries went on.
                retry_after: tie
                    .pause_before_retry(MAX_TIE_RETRIES_WITHOUT_WAIT, &self.shared.nodes.rng),
                holder: None,
                has_several_names: self.keys.len() > 1,
                is_shared: false,
                is_own: false,
                is_tie: true,
                may_be_waiting_writer: false,
                never_expires: false,
                may_be_data: false,
                too_many_readers: false,
            };
        }
    }
}

impl Attempt<'_> {
    /// Returns what a lost attempt must still wait for, if the missing responses can change its
    /// error or show that no retry can succeed.
    pub(super) fn votes_needed_to_explain(
        &self,
        snapshot: &RoundSnapshot,
        plan: AttemptPlan,
    ) -> Option<WaitUntil> {
        let tally = snapshot.tally;
        // If the caller gets no retry, the missing votes decide between "contended" and
        // "unavailable", for example if one of three nodes has rejected and another has failed.
        let may_be_outage = !tally.has_quorum_voted() && !tally.too_many_failed();
        let is_mixed_loss = !tally.too_many_rejected() && !tally.too_many_failed();
        // An apparent tie is unclear too, because the missing responses may reveal a holder.
        let is_unclear = plan.is_non_waiting
            && (is_mixed_loss || self.detect_tie(snapshot).is_some())
            && !self.context.shared.nodes.lacks_only_hung_nodes(&self.round);
        let may_be_lasting =
            snapshot.lasting_failure_count() > 0 || snapshot.has_non_expiring_keys_on_minority();
        if is_unclear {
            Some(WaitUntil::Complete)
        } else {
            let needs_quorum = may_be_lasting || (plan.is_non_waiting && may_be_outage);
            needs_quorum.then_some(WaitUntil::UsableQuorum)
        }
    }

    /// Returns the error for a failed round: `Contended` or `Unavailable`, depending on what made a
    /// quorum impossible.
    pub(super) fn explain_failure(&self, snapshot: &RoundSnapshot) -> LockError {
        let held = || snapshot.holders();
        if held().next().is_none() || snapshot.is_outage() {
            return self.unavailable_error(snapshot);
        }
        let limits = &self.context.shared.nodes.limits;
        let is_full = |value: &[u8]| value == READERS_FULL_MARKER.as_bytes();
        let holders = held().map(|(value, _)| {
            if is_full(value) {
                SHARED_LOCK_PREFIX.as_bytes()
            } else {
                value
            }
        });
        let holders = holders.filter(|value| !is_reservation(value));
        let holder = value_on_quorum(holders, snapshot.responses.len());
        let AttemptContext { shared, keys, .. } = self.context;
        let is_own = holder.is_some_and(|value| shared.holds_lease_with_value(keys, value));
        let never_expires = snapshot.is_blocked_by_non_expiring_keys();
        let may_be_data = snapshot.is_blocked_by_data(limits.max_ttl);
        let too_many_readers = held().any(|(value, _)| is_full(value));
        // Report the end of a reservation only if no key is held.
        let times = held().filter_map(|(value, left)| Some((is_reservation(value), left?)));
        let shortest = times.min();
        LockError::Contended {
            resource: self.context.name.to_owned(),
            retry_after: shortest.map_or(limits.max_ttl, |(_, left)| left),
            holder: holder.map(|value| {
                if may_be_data {
                    HIDDEN_OWNER.to_owned()
                } else {
                    owner_of(value)
                }
            }),
            has_several_names: keys.len() > 1,
            is_shared: holder == Some(SHARED_LOCK_PREFIX.as_bytes()),
            is_own,
            is_tie: false,
            may_be_waiting_writer: self.claim.is_shared()
                && !(is_own || may_be_data || too_many_readers),
            never_expires,
            may_be_data,
            too_many_readers,
        }
    }

    /// Returns an error if a cluster rejected this attempt because it already had the attempt's own
    /// key, which means that two of the nodes are the same cluster. Connections cannot detect this
    /// themselves, because a cluster has no run id.
    pub(super) fn detect_duplicate_cluster(
        &self,
        snapshot: &RoundSnapshot,
    ) -> Option<AttemptFailure> {
        let AttemptContext { shared, name, .. } = self.context;
        let nodes = &shared.nodes;
        let clusters = || {
            let all = nodes.names().zip(&snapshot.responses).zip(nodes.statuses());
            all.filter_map(|(node, status)| status.is_cluster.then_some(node))
        };
        let own = self.claim.value().as_bytes();
        let has_met_own_key = |response: &Option<Response>| matches!(response, Some(Ok(Reply::Held { value, .. })) if value == own);
        if !snapshot.responses.iter().any(has_met_own_key) {
            return None;
        }
        let (duplicate, _) = clusters().find(|(_, response)| has_met_own_key(response))?;
        let may_have_granted = |response: &Option<Response>| {
            matches!(response, None | Some(Ok(Reply::Granted { .. })))
        };
        let (other, _) = clusters().find(|(_, response)| may_have_granted(response))?;
        let other = other.to_owned();
        let advice = "a cluster counts as one node, so list all its servers in one URL";
        let error = NodeError::new(Cause::SameServer { other }, advice);
        let failures = vec![NodeFailure::new(duplicate, &error)];
        Some(AttemptFailure::unavailable(name, failures, true))
    }

    pub(super) fn unavailable_error(&self, snapshot: &RoundSnapshot) -> LockError {
        let nodes = snapshot.failures(&self.context.shared.nodes);
        LockError::unavailable(self.context.name, nodes, snapshot.is_lasting_failure())
    }
}
