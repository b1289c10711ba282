//! The error of a failed attempt, from the responses of the nodes.

use super::{Acquisition, Attempt, Failure};
use crate::error::{Cause, LockError, NodeError, NodeFailure};
use crate::node::{Reply, Response};
use crate::protocol::quorum::{Outcome, on_quorum};
use crate::protocol::resource::{FULL, SHARED, owner_of};
use crate::round::Verdict;
use crate::round::tie::{NewRivals, Tie};

/// The `retry_after` of a tie is as long as the pause after this many earlier ties.
const TIES_BEFORE_ERROR: u32 = 4;

impl Acquisition<'_> {
    /// If `failure` is a tie that follows an `earlier` one, uses the two to tell rivals from a
    /// holder.
    pub(in crate::lock) fn compare_ties(&self, failure: &mut Failure, earlier: &Tie) {
        let Some(tie) = &failure.rejection.tie else {
            return;
        };
        match tie.new_rivals_since(earlier) {
            // A client holds the lock, or is still trying and will find it free.
            NewRivals::None => failure.rejection.tie = None,
            // A holder may be among the rivals, so the error stays as it is.
            NewRivals::Some => {}
            NewRivals::All => {
                failure.error = LockError::Contended {
                    resource: self.name.to_owned(),
                    retry_after: tie.pause(TIES_BEFORE_ERROR, &self.shared.nodes.rng),
                    holder: None,
                    has_several_names: self.keys.len() > 1,
                    is_shared: false,
                    is_own: false,
                    is_tie: true,
                    never_expires: false,
                    too_many_readers: false,
                };
            }
        }
    }
}

impl Attempt<'_> {
    /// Returns the error of a failed round: contended or unavailable, by what made the quorum
    /// impossible.
    pub(super) fn explain(&self, verdict: &Verdict) -> LockError {
        let held = || verdict.held();
        if held().next().is_none()
            || verdict.tally.outcome() == Outcome::Pending
            || verdict.tally.crippled()
            || verdict.lacks_nodes_beside_data()
        {
            return self.unavailable(verdict);
        }
        let limits = &self.acquisition.shared.nodes.limits;
        let is_full = |value: &[u8]| value == FULL.as_bytes();
        let holders = held().map(|(value, _)| {
            if is_full(value) {
                SHARED.as_bytes()
            } else {
                value
            }
        });
        let holder = on_quorum(holders, verdict.responses.len());
        let Acquisition { shared, keys, .. } = self.acquisition;
        LockError::Contended {
            resource: self.acquisition.name.to_owned(),
            retry_after: held()
                .filter_map(|(_, remaining)| remaining)
                .min()
                .unwrap_or(limits.max_ttl),
            holder: holder.map(owner_of),
            has_several_names: keys.len() > 1,
            is_shared: holder == Some(SHARED.as_bytes()),
            is_own: holder.is_some_and(|value| shared.has_set(keys, value)),
            is_tie: false,
            never_expires: verdict.is_blocked_by_data(),
            too_many_readers: held().any(|(value, _)| is_full(value)),
        }
    }

    /// Returns an error if a cluster has rejected this attempt because of the attempt's own key.
    /// Then another node is the same cluster. A cluster has no run id, by which a connection would
    /// notice that.
    pub(super) fn one_cluster_twice(&self, verdict: &Verdict) -> Option<LockError> {
        let nodes = &self.acquisition.shared.nodes;
        let clusters = || {
            let all = nodes.names().zip(&verdict.responses).zip(nodes.statuses());
            all.filter_map(|(node, status)| status.hides_restarts.then_some(node))
        };
        let own = self.claim.value().as_bytes();
        let has_met_own_key = |response: &Option<Response>| matches!(response, Some(Ok(Reply::Held { value, .. })) if value == own);
        if !verdict.responses.iter().any(has_met_own_key) {
            return None;
        }
        let (twin, _) = clusters().find(|(_, response)| has_met_own_key(response))?;
        let may_have_granted = |response: &Option<Response>| {
            matches!(response, None | Some(Ok(Reply::Granted { .. })))
        };
        let (other, _) = clusters().find(|(_, response)| may_have_granted(response))?;
        let other = other.to_owned();
        let advice = "a cluster counts as one node, so list all its servers in one URL";
        let error = NodeError::new(Cause::SameServer { other }, advice);
        let failures = vec![NodeFailure::new(twin, &error)];
        Some(LockError::unavailable(
            self.acquisition.name,
            failures,
            true,
        ))
    }

    pub(super) fn unavailable(&self, verdict: &Verdict) -> LockError {
        let nodes = verdict.failures(&self.acquisition.shared.nodes);
        LockError::unavailable(self.acquisition.name, nodes, verdict.is_hopeless())
    }
}
