//! Decides how long an attempt waits for the slow nodes once the quick ones have split their votes.
//!
//! The attempt keeps its keys while it waits, so each rival meets the same split. It is usually
//! better to give up and retry on the quick nodes. The exception is a key that stays on one of
//! them, because only a slow node can then complete a quorum.
//!
//! Nothing here affects exclusion, because an attempt that stops waiting can only fail.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use super::Attempt;
use crate::clock::Moment;
use crate::failpoint::planted;
use crate::node::{ConnectionState, NodeStatus, Reply, Request};
use crate::round::tie::{NewRivals, Tie};
use crate::round::{RoundSnapshot, WaitUntil};

/// The shortest time that the remaining nodes get after a split.
const MIN_GRACE_PERIOD: Duration = Duration::from_millis(2);
/// For how long a request's attempts may keep giving up. The next one waits in full, because
/// clients that reach only one quick node can keep it occupied with new values forever.
const MAX_GIVING_UP_PERIOD: Duration = Duration::from_secs(2);

impl Attempt<'_> {
    /// Completes when the nodes that have not responded are no longer worth waiting for.
    pub(super) async fn wait_while_worthwhile(&mut self) {
        let nodes = &self.context.shared.nodes;
        let grace_period = (2 * self.elapsed()).max(MIN_GRACE_PERIOD);
        let is_quick = |node: NodeStatus| {
            node.connection == ConnectionState::Up
                && node.response_time.max(node.silence()) <= grace_period
        };
        if nodes.silent_node_statuses(&self.round).any(is_quick) {
            sleep(grace_period).await;
        }
        while !nodes.lacks_only_hung_nodes(&self.round) {
            // Check twice, because the request's time may run out while the nodes are read.
            if self.may_give_up() && self.is_retry_better().await && self.may_give_up() {
                self.giving_up_since = Some(self.start_of_giving_up());
                return;
            }
            sleep(grace_period).await;
        }
    }

    /// Whether the request can afford to give up this attempt.
    fn may_give_up(&self) -> bool {
        let now = self.context.shared.nodes.clock.now();
        self.context.deadline.is_none_or(|deadline| now < deadline)
            && self.start.since(self.start_of_giving_up()) < MAX_GIVING_UP_PERIOD
            && !planted("splits-wait-in-full")
    }

    /// Whether a retry on the quick nodes promises more than waiting for the slow ones.
    async fn is_retry_better(&self) -> bool {
        let snapshot = self.round.snapshot(self.elapsed());
        let Some(tie) = self.detect_tie(&snapshot) else {
            return false;
        };
        let new_rivals = self
            .context
            .earlier_tie
            .map(|earlier| tie.new_rivals_since(earlier));
        // The same values may also belong to a rival that is waiting for the slow nodes. Keep
        // checking them, or this attempt would outlast that rival and hold up the next one.
        !matches!(new_rivals, Some(NewRivals::None)) || self.has_rival_left(&tie, &snapshot).await
    }

    /// Reads the keys on the nodes that rejected the attempt, and returns whether the rivals of
    /// `tie` have left one of those nodes.
    async fn has_rival_left(&self, tie: &Tie, snapshot: &RoundSnapshot) -> bool {
        let nodes = &self.context.shared.nodes;
        // NOTE: do not read the marks of waiting writers. A reader that one of them has blocked
        // must give up, or that reader and the writer would each wait for the other to
        // leave.
        let inspect = Request::Inspect {
            keys: Arc::clone(self.claim.keys()),
        };
        let round = nodes.start_round(|node| snapshot.has_rival_on(node).then(|| inspect.clone()));
        let limit = nodes.limits.node_timeout;
        let found = nodes
            .wait_and_snapshot(&round, WaitUntil::Complete, limit, Duration::ZERO)
            .await;
        let has_left = |reply: &Reply| match reply {
            Reply::Keys(states) => !states.iter().any(|state| tie.is_held_by_rival(state)),
            _ => false,
        };
        found.responses.iter().flatten().flatten().any(has_left)
    }

    fn start_of_giving_up(&self) -> Moment {
        let earlier = self.context.earlier_tie.and_then(|tie| tie.giving_up_since);
        earlier.unwrap_or(self.start)
    }
}
