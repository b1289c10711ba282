//! A round: one request to every node, decided as soon as the answers allow it.
//!
//! A round is one shared counter, not a future for each node. The waiting task is woken once, at the decision. Later
//! answers are still recorded.

pub(crate) mod nodes;

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;

use self::nodes::Nodes;
use crate::error::{Cause, NodeError, NodeFailure};
use crate::failpoint::planted;
use crate::node::{Answered, Reply};
use crate::protocol::fencing::FencingToken;
use crate::protocol::quorum::{Outcome, Tally, quorum};
use crate::protocol::resource::holder;

/// When waiting for a round ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Until {
    /// A quorum has agreed, or can no longer be reached.
    Decided,
    /// The round is decided, and it is known whether refusals alone prevent a quorum. Only then is
    /// the lease lost, so a round that asks for a held lease waits for this.
    Explained,
    /// Every node has answered.
    Complete,
}

/// Called once, when a round is decided, even if no task waits. The argument is the number of other subscribers to a
/// release.
pub(crate) type OnDecided = Box<dyn FnOnce(usize) + Send>;

/// One request to every node, and the answers so far.
pub(crate) struct Round {
    state: Mutex<State>,
    /// Wakes the waiting task at the decision, and at each later answer.
    wake: Notify,
    is_withdrawn: AtomicBool,
}

struct State {
    answers: Vec<Option<Answered>>,
    tally: Tally,
    on_decided: Option<OnDecided>,
}

impl State {
    fn has_reached(&self, until: Until) -> bool {
        match until {
            Until::Decided => self.tally.outcome() != Outcome::Pending,
            Until::Explained => {
                self.has_reached(Until::Decided) && !self.tally.may_become_refuted()
            }
            Until::Complete => self.tally.answered() == self.answers.len(),
        }
    }

    /// Returns how many other processes subscribe to the released lock: the largest number of any node.
    fn listeners(&self) -> usize {
        let listeners = |answer: &Option<Answered>| match answer {
            Some(Ok(Reply::Released { listeners })) => *listeners,
            _ => 0,
        };
        self.answers.iter().map(listeners).max().unwrap_or_default()
    }
}

impl Round {
    fn new(nodes: usize, on_decided: Option<OnDecided>) -> Self {
        let state = State {
            answers: vec![None; nodes],
            tally: Tally::new(nodes),
            on_decided,
        };
        Self {
            state: Mutex::new(state),
            wake: Notify::new(),
            is_withdrawn: AtomicBool::new(false),
        }
    }

    /// Waits for `until`, at most `limit`. True if it was reached.
    async fn reaches(&self, until: Until, limit: Duration) -> bool {
        let reached = async {
            while !self.state.lock().has_reached(until) {
                self.wake.notified().await;
            }
        };
        tokio::time::timeout(limit, reached).await.is_ok()
    }

    /// Returns a consistent snapshot of the round, which had this time limit.
    fn verdict(&self, limit: Duration) -> Verdict {
        let state = self.state.lock();
        Verdict {
            tally: state.tally,
            answers: state.answers.clone(),
            limit,
        }
    }

    /// Returns the answer of node number `node`, if it has arrived.
    pub(crate) fn answer(&self, node: usize) -> Option<Answered> {
        self.state.lock().answers[node].clone()
    }

    /// Whether an acquire may have set a key on node number `node`.
    pub(crate) fn may_hold(&self, node: usize) -> bool {
        match &self.state.lock().answers[node] {
            Some(Ok(Reply::Held { .. })) => false,
            Some(Ok(_)) => true,
            Some(Err(error)) => error.sent(),
            None => !planted("late-grants-kept"),
        }
    }

    fn withdraw(&self) {
        self.is_withdrawn.store(true, Ordering::Relaxed);
    }

    fn is_withdrawn(&self) -> bool {
        self.is_withdrawn.load(Ordering::Relaxed)
    }

    fn collect(&self, node: usize, answer: Answered) {
        let mut state = self.state.lock();
        match &answer {
            Ok(Reply::Held { .. } | Reply::NotHeld) => state.tally.no(),
            Ok(_) => state.tally.yes(),
            Err(_) => state.tally.failed(),
        }
        state.answers[node] = Some(answer);
        if !state.has_reached(Until::Decided) {
            return;
        }
        let on_decided = state.on_decided.take();
        let listeners = state.listeners();
        // Both run other code, which may lock this round.
        drop(state);
        if let Some(on_decided) = on_decided {
            on_decided(listeners);
        }
        self.wake.notify_one();
    }
}

/// A snapshot of a round, taken when it was decided or timed out.
pub(crate) struct Verdict {
    pub(crate) tally: Tally,
    pub(crate) answers: Vec<Option<Answered>>,
    /// How long the nodes had to answer.
    limit: Duration,
}

impl Verdict {
    /// Returns the nodes that failed. A silent node counts only if the round timed out, because a round that is lost
    /// early does not wait for all nodes. Beside a key that never expires, it does wait.
    pub(crate) fn failures(&self, nodes: &Nodes) -> Vec<NodeFailure> {
        let lost = NodeError::new(Cause::Protocol, "the node has lost the lock");
        let data = NodeError::new(Cause::WrongType, "the key never expires, so it is no lease");
        let has_waited = self.tally.outcome() == Outcome::Pending || self.has_some_data();
        let failure = |(name, answer): (&str, &Option<Answered>)| match answer {
            Some(Ok(Reply::NotHeld)) => Some(NodeFailure::new(name, &lost)),
            Some(Ok(Reply::Held {
                remaining: None, ..
            })) => Some(NodeFailure::new(name, &data)),
            Some(Ok(_)) => None,
            Some(Err(error)) => Some(NodeFailure::new(name, error)),
            None if !has_waited => None,
            None => Some(NodeFailure::new(name, &nodes.timeout_error(self.limit))),
        };
        nodes
            .names()
            .zip(&self.answers)
            .filter_map(failure)
            .collect()
    }

    /// Each node's name and reply. A node without an answer has failed.
    pub(crate) fn replies(
        self,
        nodes: &Nodes,
    ) -> impl Iterator<Item = (&str, Result<Reply, NodeFailure>)> {
        nodes.names().zip(self.answers).map(move |(node, answer)| {
            let answer = answer.unwrap_or_else(|| Err(nodes.timeout_error(self.limit)));
            (node, answer.map_err(|error| NodeFailure::new(node, &error)))
        })
    }

    fn errors(&self) -> impl Iterator<Item = &NodeError> {
        self.answers
            .iter()
            .flatten()
            .filter_map(|answer| answer.as_ref().err())
    }

    /// Whether two nodes are the same server, which would vote twice.
    pub(crate) fn has_duplicates(&self) -> bool {
        self.errors()
            .any(|error| matches!(error.cause(), Cause::SameServer { .. }))
    }

    /// How many nodes failed for a reason that no retry can fix.
    pub(crate) fn lasting(&self) -> usize {
        self.errors().filter(|error| error.is_lasting()).count()
    }

    /// Whether so many nodes failed for a lasting reason that no retry can reach a quorum.
    pub(crate) fn is_hopeless(&self) -> bool {
        let nodes = self.answers.len();
        self.lasting() > nodes - quorum(nodes)
    }

    /// How many nodes have a key that never expires.
    fn data(&self) -> usize {
        self.held().filter(|(_, left)| left.is_none()).count()
    }

    /// Whether keys that never expire leave no quorum by themselves.
    pub(crate) fn is_blocked_by_data(&self) -> bool {
        let nodes = self.answers.len();
        self.data() > nodes - quorum(nodes)
    }

    /// Whether there are keys that never expire, but too few to prevent a quorum by themselves.
    pub(crate) fn has_some_data(&self) -> bool {
        self.data() > 0 && !self.is_blocked_by_data()
    }

    /// Whether keys that never expire leave a quorum only with nodes that have failed or are
    /// silent. The end of a lease does not help then, but the return of a node does.
    pub(crate) fn lacks_nodes_beside_data(&self) -> bool {
        let replies = self.answers.iter().flatten().flatten().count();
        self.has_some_data() && replies - self.data() < quorum(self.answers.len())
    }

    /// The tokens of the nodes that granted.
    pub(crate) fn tokens(&self) -> impl Iterator<Item = FencingToken> + Clone {
        self.answers.iter().filter_map(|answer| match answer {
            Some(Ok(Reply::Granted { token })) => Some(*token),
            _ => None,
        })
    }

    /// The leases of other clients: on each node the holder, and the remaining time if it ends.
    pub(crate) fn held(&self) -> impl Iterator<Item = (&[u8], Option<Duration>)> {
        self.answers.iter().filter_map(|answer| match answer {
            Some(Ok(Reply::Held { value, remaining })) => Some((holder(value), *remaining)),
            _ => None,
        })
    }
}
