//! Decides whether an attempt gives up once the quick nodes have split their votes.
//!
//! The attempt keeps its keys while it waits for the slow nodes, so each rival meets the same
//! split. It therefore gives up and retries on the quick nodes, unless the request has no time for
//! that, or the same keys keep blocking it, so that only a slow node can complete a quorum.
//!
//! The attempt reads its request's [`TieHistory`] and returns a [`SplitDecision`], which the
//! waiting task then records. Exclusion is not affected, because giving up only ends the wait: a
//! late grant can still make the attempt win, but only with a quorum.

use std::iter::zip;
use std::time::Duration;

use tokio::time::sleep;

use super::{Attempt, AttemptFailure};
use crate::clock::Moment;
use crate::failpoint::planted;
use crate::node::{ConnectionState, KeyState, NodeStatus, Reply, Request};
use crate::round::RoundSnapshot;
use crate::round::tie::{Tie, rival_value};

/// The shortest time that the remaining nodes get after a split.
const MIN_GRACE_PERIOD: Duration = Duration::from_millis(2);
/// For how long a request's attempts may keep giving up. The next one waits in full, because
/// clients that reach only one quick node can keep it occupied with new values forever.
const MAX_GIVING_UP_PERIOD: Duration = Duration::from_secs(2);

/// What a waiting task remembers about its ties on one resource.
#[derive(Default)]
pub(in crate::lock) struct TieHistory {
    /// The latest tie. Other failures do not clear it, because its values may be a holder's, which
    /// the task would then take for a new rival's.
    last_tie: Option<Tie>,
    /// The start of the current streak of attempts that gave up.
    giving_up_since: Option<Moment>,
    /// Whether the latest attempt found the lock reserved for an older waiter.
    has_given_way: bool,
}

/// What an attempt does about the nodes that have not responded.
#[derive(Clone, Copy)]
pub(super) enum SplitDecision {
    /// It waits until they respond, time out or are known to hang.
    WaitInFull,
    /// It counts on a retry, although they might still grant the lock.
    GiveUp { attempt_start: Moment },
}

impl TieHistory {
    /// Records a failed attempt. If it ended in a tie, returns the previous tie.
    pub(in crate::lock) fn record(&mut self, failure: &AttemptFailure) -> Option<Tie> {
        self.has_given_way = failure.has_met_reservation;
        let since = self.giving_up_since.take();
        let tie = failure.retry_hints.tie.clone()?;
        if let SplitDecision::GiveUp { attempt_start } = failure.decision {
            self.giving_up_since = Some(since.unwrap_or(attempt_start));
        }
        self.last_tie.replace(tie)
    }

    /// Whether the latest attempt gave up or gave way, and so counts on a retry.
    pub(in crate::lock) fn needs_retry(&self) -> bool {
        self.giving_up_since.is_some() || self.has_given_way
    }
}

impl Attempt<'_> {
    /// Returns as soon as a retry is better than waiting, or all the remaining nodes hang.
    pub(super) async fn decide_after_split(&self) -> SplitDecision {
        let nodes = &self.context.shared.nodes;
        debug_assert!(
            self.round.tally().has_quorum_voted(),
            "only a split is given up"
        );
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
                let attempt_start = self.start;
                return SplitDecision::GiveUp { attempt_start };
            }
            sleep(grace_period).await;
        }
        SplitDecision::WaitInFull
    }

    /// Whether the request can afford to give up this attempt.
    fn may_give_up(&self) -> bool {
        let now = self.context.shared.nodes.clock.now();
        let since = self.context.history.and_then(|ties| ties.giving_up_since);
        self.context.deadline.is_none_or(|deadline| now < deadline)
            && since.is_none_or(|since| self.start.since(since) < MAX_GIVING_UP_PERIOD)
            && !planted("splits-wait-in-full")
    }

    /// Whether a retry on the quick nodes promises more than waiting for the slow ones.
    async fn is_retry_better(&self) -> bool {
        let snapshot = self.round.snapshot(self.elapsed());
        let Some(tie) = self.detect_tie(&snapshot) else {
            return false;
        };
        let last_tie = self.context.history.and_then(|ties| ties.last_tie.as_ref());
        let is_repeated = last_tie.is_some_and(|last_tie| tie.repeats(last_tie));
        // The same values may also belong to a rival that is waiting for the slow nodes. Keep
        // checking them, or this attempt would outlast that rival and hold up the next one.
        !is_repeated || self.has_split_changed(&tie, &snapshot).await
    }

    /// Reads the quick nodes again, and returns whether one of them would now vote differently.
    async fn has_split_changed(&self, tie: &Tie, votes: &RoundSnapshot) -> bool {
        let nodes = &self.context.shared.nodes;
        let marks = self.claim.marks();
        let round = nodes.start_round(|node| {
            let keys = match &votes.responses[node] {
                vote if rival_value(vote).is_some() => [self.claim.keys(), marks].concat().into(),
                Some(Ok(Reply::Granted { .. })) if self.claim.is_shared() => marks.into(),
                _ => return None,
            };
            Some(Request::Inspect { keys })
        });
        let found = nodes.wait_for_all(&round, nodes.limits.node_timeout).await;
        zip(&votes.responses, &found.responses).any(|responses| match responses {
            // NOTE: a reader must give way to a writer's mark on a node that has granted, or that
            // reader and the writer would each wait for the other to leave.
            (Some(Ok(Reply::Granted { .. })), Some(Ok(Reply::Keys(marks)))) => {
                marks.iter().any(|mark| *mark != KeyState::Free)
            }
            (_, Some(Ok(Reply::Keys(keys)))) => !keys.iter().any(|key| tie.is_held_by_rival(key)),
            _ => false,
        })
    }
}
