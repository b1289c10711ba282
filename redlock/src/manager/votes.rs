//! Counts the nodes that are voting, and decides whether they form a quorum.
//!
//! This is for the `redlock` command and for `stock`, so it is hidden and may change.

use std::time::Duration;

use tokio::time::timeout;

use super::Redlock;
use super::inspect::{NodeInspection, NodeState};
use crate::error::{Cause, LockError, NodeFailure};
use crate::lock::{RequestedNames, RetryPolicy};
use crate::protocol::quorum::quorum;

/// Whether each node votes on new locks.
#[derive(Clone, Debug)]
pub struct Votes {
    nodes: Vec<Vote>,
}

/// Whether one node votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Vote {
    Now,
    /// The node has restarted, and votes after this time.
    After(Duration),
    /// The node reports some other reason not to vote, such as being a replica.
    Ineligible,
    /// The node does not respond.
    Silent,
    /// The node responds, but has rejected a lock, for example because its memory is full.
    Rejects,
}

impl Vote {
    fn from_cause(ineligible: Option<&Cause>) -> Self {
        match ineligible {
            None => Self::Now,
            Some(Cause::Quarantined { remaining }) => Self::After(*remaining),
            Some(_) => Self::Ineligible,
        }
    }
}

impl Votes {
    /// Builds the votes from each node's reason for not voting, which is `None` for a node that
    /// votes.
    pub(super) fn from_causes<'a>(ineligible: impl Iterator<Item = Option<&'a Cause>>) -> Self {
        let nodes = ineligible.map(Vote::from_cause).collect();
        Self { nodes }
    }

    /// Returns the total number of nodes.
    pub fn nodes(&self) -> usize {
        self.nodes.len()
    }

    /// Returns how many nodes a lock needs.
    pub fn quorum(&self) -> usize {
        quorum(self.nodes())
    }

    /// Returns how many nodes vote now.
    pub fn voting(&self) -> usize {
        self.count(Vote::Now)
    }

    /// Returns how many nodes did not respond to [`Redlock::try_votes`].
    pub fn silent(&self) -> usize {
        self.count(Vote::Silent)
    }

    /// Returns how many nodes responded to [`Redlock::try_votes`], but rejected its lock.
    pub fn rejecting(&self) -> usize {
        self.count(Vote::Rejects)
    }

    /// Whether a quorum votes now.
    pub fn has_quorum(&self) -> bool {
        self.voting() >= self.quorum()
    }

    /// Returns how long it will take until a quorum is voting, or `None` if waiting for restarted
    /// nodes will not be enough.
    pub fn quorum_in(&self) -> Option<Duration> {
        let wait = |vote: &Vote| match vote {
            Vote::Now => Some(Duration::ZERO),
            Vote::After(wait) => Some(*wait),
            Vote::Ineligible | Vote::Silent | Vote::Rejects => None,
        };
        let mut waits: Vec<_> = self.nodes.iter().filter_map(wait).collect();
        waits.sort_unstable();
        waits.get(self.quorum() - 1).copied()
    }

    fn count(&self, vote: Vote) -> usize {
        self.nodes.iter().filter(|other| **other == vote).count()
    }
}

#[doc(hidden)]
impl Redlock {
    /// Returns the votes according to the current state of the connections, without sending a
    /// request.
    pub fn votes(&self) -> Votes {
        self.votes_after(&[])
    }

    /// Like [`votes`](Self::votes), but the `failures` of an attempt take precedence.
    pub fn votes_after(&self, failures: &[NodeFailure]) -> Votes {
        let status = self.node_status();
        Votes::from_causes(status.iter().map(|(node, ineligible)| {
            let failure = failures.iter().find(|failure| failure.node == *node);
            failure
                .map(|failure| &failure.cause)
                .or(ineligible.as_ref())
        }))
    }

    /// Returns how long the restart guard lasts after lost keys, unless other clients prolong it.
    /// Returns `None` if it is off.
    pub fn own_guard_for_lost_keys(&self) -> Option<Duration> {
        self.shared.peers.own_guard_for_lost_keys()
    }

    /// Finds out which nodes vote by inspecting and briefly locking `name`. Returns `None` if the
    /// responses that arrive within `limit` are not enough to tell.
    pub async fn try_votes(&self, name: &str, limit: Duration) -> Option<Votes> {
        let mut votes = self.votes();
        // Do not retry after a tie, because the retries could outlast `limit`. The responses to a
        // tied attempt show the votes just as well.
        let request = self.new_lock_request(RequestedNames::All(name.into()), RetryPolicy::NEVER);
        let (inspection, lock) =
            tokio::join!(timeout(limit, self.inspect(name)), timeout(limit, request));
        let error = lock.ok()?.err();
        let Ok(inspection) = inspection else {
            // The inspection has timed out on a node that is still connecting, so the vote of each
            // node is unknown. If the lock attempt has won or found a holder, at least a quorum
            // votes. Report exactly that many nodes as voting.
            let quorum = votes.quorum();
            votes.nodes.fill(Vote::Silent);
            votes.nodes[..quorum].fill(Vote::Now);
            return error
                .as_ref()
                .is_none_or(has_holder_on_quorum)
                .then_some(votes);
        };
        for (vote, node) in votes.nodes.iter_mut().zip(&inspection.nodes) {
            if matches!(node.state, NodeState::Error(_)) {
                *vote = Vote::Silent;
            } else if *vote == Vote::Now && has_rejected_lock(node, error.as_ref()) {
                *vote = Vote::Rejects;
            }
        }
        Some(votes)
    }

    /// Whether a quorum of nodes has confirmed every release so far. Unlike
    /// [`close`](Self::close), this ignores a minority that hangs.
    pub fn are_releases_confirmed(&self) -> bool {
        let nodes = &self.shared.nodes;
        let confirming = nodes.statuses().filter(|status| status.undelivered == 0);
        confirming.count() >= nodes.quorum()
    }
}

/// Whether another client holds the lock on a quorum of nodes, which proves that those nodes vote.
fn has_holder_on_quorum(error: &LockError) -> bool {
    matches!(error, LockError::Contended { holder, .. } if holder.is_some())
}

fn has_rejected_lock(node: &NodeInspection, error: Option<&LockError>) -> bool {
    let Some(LockError::Unavailable { nodes, .. }) = error else {
        return false;
    };
    nodes.iter().any(|failure| failure.node == node.node)
}
