//! A round: one request to every node, decided as soon as the responses allow it.
//!
//! A round is a single shared counter rather than one future per node, so the waiting task is woken
//! only once, at the point that it waits for. Responses that arrive later are still recorded.

pub(crate) mod nodes;
pub(crate) mod tie;

use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Poll, Waker};
use std::time::Duration;

use smallvec::SmallVec;

use self::nodes::Nodes;
use crate::error::{Cause, NodeError, NodeFailure};
use crate::failpoint::planted;
use crate::mutex::Mutex;
use crate::node::{Recipient, Reply, Response};
use crate::protocol::fencing::FencingToken;
use crate::protocol::lock_value::{holder_id, may_be_data};
use crate::protocol::quorum::{Tally, VoteOutcome, quorum};
use crate::protocol::waiters::Place;

/// The point up to which a caller waits for a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WaitUntil {
    /// The round is decided, or it is *split*: a quorum has voted, but not all in the same way.
    DecidedOrSplit,
    /// A quorum has agreed, or can no longer be reached.
    Decided,
    /// The round is decided, and it is also known whether rejections alone rule out a quorum. A
    /// lease is lost only if they do, so rounds about a held lease wait for this.
    DecidedWithCause,
    /// The round has a [usable quorum](has_usable_quorum), or every node has responded.
    UsableQuorum,
    /// Every node has responded.
    Complete,
}

/// The response of each node, once it has arrived. With a single node, the list needs no
/// allocation.
type Responses = SmallVec<Option<Response>, 1>;

/// A callback that runs once when a release is decided or split, even if no task is waiting. A
/// split is enough, because a node that rejects a release does not have the key either.
pub(crate) type OnDecided = Box<dyn FnOnce(OtherWaiters) + Send>;

/// The other processes that want a lock, as the responses to its release show them.
#[derive(Default)]
pub(crate) struct OtherWaiters {
    /// The largest number of them that subscribe to the lock on one node.
    pub(crate) listeners: usize,
    /// The longest list of waiters.
    pub(crate) listed: Vec<Place>,
}

/// Decides whether the request should still be sent to the node at the given index.
type SendCondition = Box<dyn Fn(usize) -> bool + Send + Sync>;

/// One request to every node, and the responses so far.
pub(crate) struct Round {
    state: Mutex<State>,
    is_withdrawn: AtomicBool,
    condition: Option<SendCondition>,
    needs_own_call: bool,
}

struct State {
    responses: Responses,
    tally: Tally,
    on_decided: Option<OnDecided>,
    /// The one task that waits for this round, and what it waits for.
    waiter: Option<(WaitUntil, Waker)>,
}

impl State {
    fn has_reached(&self, until: WaitUntil) -> bool {
        match until {
            WaitUntil::DecidedOrSplit => {
                self.has_reached(WaitUntil::Decided) || self.tally.has_quorum_voted()
            }
            WaitUntil::Decided => self.tally.outcome() != VoteOutcome::Pending,
            WaitUntil::DecidedWithCause => {
                self.has_reached(WaitUntil::Decided) && !self.tally.may_get_too_many_rejections()
            }
            WaitUntil::UsableQuorum => {
                has_usable_quorum(&self.responses) || self.has_reached(WaitUntil::Complete)
            }
            WaitUntil::Complete => self.tally.responded() == self.responses.len(),
        }
    }

    fn other_waiters(&self) -> OtherWaiters {
        let mut others = OtherWaiters::default();
        for reply in self.responses.iter().flatten().flatten() {
            if let Reply::Released { listeners, waiters } = reply {
                others.listeners = others.listeners.max(*listeners);
                if waiters.len() > others.listed.len() {
                    others.listed.clone_from(waiters);
                }
            }
        }
        others
    }
}

impl Round {
    fn new(nodes: usize, on_decided: Option<OnDecided>) -> Self {
        let state = State {
            responses: std::iter::repeat_n(None, nodes).collect(),
            tally: Tally::new(nodes),
            on_decided,
            waiter: None,
        };
        Self {
            state: Mutex::new(state),
            is_withdrawn: AtomicBool::new(false),
            condition: None,
            needs_own_call: false,
        }
    }

    /// Waits up to `limit` for the round to reach `until`, and returns whether it did.
    async fn wait_until(&self, until: WaitUntil, limit: Duration) -> bool {
        let reached = poll_fn(|cx| {
            let mut state = self.state.lock();
            if state.has_reached(until) {
                return Poll::Ready(());
            }
            state.waiter = Some((until, cx.waker().clone()));
            Poll::Pending
        });
        tokio::time::timeout(limit, reached).await.is_ok()
    }

    /// Takes a consistent snapshot of the round. `limit` is how long the nodes had to respond.
    pub(crate) fn snapshot(&self, limit: Duration) -> RoundSnapshot {
        let state = self.state.lock();
        RoundSnapshot {
            tally: state.tally,
            responses: state.responses.clone(),
            has_waited: state.tally.outcome() == VoteOutcome::Pending,
            limit,
        }
    }

    /// Returns the response of node number `node`, if it has arrived.
    pub(crate) fn response(&self, node: usize) -> Option<Response> {
        self.state.lock().responses[node].clone()
    }

    /// Whether an acquire may have set a key on node number `node`.
    pub(crate) fn may_have_set_key(&self, node: usize) -> bool {
        match &self.state.lock().responses[node] {
            Some(Ok(Reply::Held { .. })) => false,
            Some(Ok(_)) => true,
            Some(Err(error)) => error.sent(),
            None => !planted("late-grants-kept"),
        }
    }

    fn withdraw_unsent_requests(&self) {
        self.is_withdrawn.store(true, Ordering::Relaxed);
    }

    pub(crate) fn tally(&self) -> Tally {
        self.state.lock().tally
    }
}

impl Recipient for Round {
    fn needs_request(&self, node: usize) -> bool {
        !self.is_withdrawn.load(Ordering::Relaxed)
            && self.condition.as_ref().is_none_or(|holds| holds(node))
    }

    fn needs_own_call(&self) -> bool {
        self.needs_own_call
    }

    fn receive(&self, node: usize, response: Response) {
        let mut state = self.state.lock();
        debug_assert!(
            state.responses[node].is_none(),
            "a node responds once in a round"
        );
        match &response {
            Ok(Reply::Held { .. } | Reply::NotHeld) => state.tally.no(),
            Ok(_) => state.tally.yes(),
            Err(_) => state.tally.failed(),
        }
        state.responses[node] = Some(response);
        if !state.has_reached(WaitUntil::DecidedOrSplit) {
            return;
        }
        let on_decided = state.on_decided.take();
        let on_decided = on_decided.map(|on_decided| (on_decided, state.other_waiters()));
        let is_awaited = |(until, _): &(WaitUntil, Waker)| state.has_reached(*until);
        let is_due = state.waiter.as_ref().is_some_and(is_awaited);
        let waiter = state.waiter.take_if(|_| is_due);
        // Unlock before calling the callback and the waker, because their code may lock this round
        // again.
        drop(state);
        if let Some((on_decided, others)) = on_decided {
            on_decided(others);
        }
        if let Some((_, waker)) = waiter {
            waker.wake();
        }
    }
}

/// A snapshot of a round, taken when its caller stopped waiting.
pub(crate) struct RoundSnapshot {
    pub(crate) tally: Tally,
    pub(crate) responses: Responses,
    /// Whether silent nodes count as timed out. They do not if the round was decided early.
    pub(crate) has_waited: bool,
    /// How long the nodes had to respond.
    limit: Duration,
}

impl RoundSnapshot {
    /// Returns the nodes that failed, including the silent ones if they count as timed out.
    pub(crate) fn failures(&self, nodes: &Nodes) -> Vec<NodeFailure> {
        let lost = NodeError::new(Cause::Protocol, "the node has lost the lock");
        let data = NodeError::new(
            Cause::WrongType,
            "the key never expires, so it is not a lease",
        );
        let failure = |(node, name): (usize, &str)| {
            let with_advice = |error| nodes.status(node).with_foreign_host_advice(error);
            let error = match &self.responses[node] {
                Some(Ok(Reply::NotHeld)) => lost.clone(),
                Some(Ok(Reply::Held { remaining, .. })) if remaining.is_none() => data.clone(),
                Some(Err(error)) => with_advice(error.clone()),
                None if self.has_waited => with_advice(nodes.timeout_error(self.limit)),
                Some(Ok(_)) | None => return None,
            };
            Some(NodeFailure::new(name, &error))
        };
        nodes.names().enumerate().filter_map(failure).collect()
    }

    /// Returns each node's name and reply. A node that has not responded is reported as timed out.
    pub(crate) fn replies(
        self,
        nodes: &Nodes,
    ) -> impl Iterator<Item = (&str, Result<Reply, NodeFailure>)> {
        nodes
            .names()
            .zip(self.responses)
            .map(move |(node, response)| {
                let response = response.unwrap_or_else(|| Err(nodes.timeout_error(self.limit)));
                (
                    node,
                    response.map_err(|error| NodeFailure::new(node, &error)),
                )
            })
    }

    fn errors(&self) -> impl Iterator<Item = &NodeError> {
        self.responses
            .iter()
            .flatten()
            .filter_map(|response| response.as_ref().err())
    }

    /// Whether two nodes are the same server, which would vote twice.
    pub(crate) fn has_duplicate_nodes(&self) -> bool {
        self.errors()
            .any(|error| matches!(error.cause(), Cause::SameServer { .. }))
    }

    /// How many nodes failed for a reason that no retry can fix.
    pub(crate) fn lasting_failure_count(&self) -> usize {
        self.errors().filter(|error| error.is_lasting()).count()
    }

    /// Whether so many nodes have a lasting failure that no retry can reach a quorum.
    pub(crate) fn is_lasting_failure(&self) -> bool {
        let nodes = self.responses.len();
        self.lasting_failure_count() > nodes - quorum(nodes)
    }

    /// How many nodes have a key that never expires.
    fn non_expiring_key_count(&self) -> usize {
        self.holders().filter(|(_, left)| left.is_none()).count()
    }

    /// Whether keys that never expire are enough by themselves to rule out a quorum.
    pub(crate) fn is_blocked_by_non_expiring_keys(&self) -> bool {
        let nodes = self.responses.len();
        self.non_expiring_key_count() > nodes - quorum(nodes)
    }

    /// Whether keys that may be application data are enough by themselves to rule out a quorum.
    pub(crate) fn is_blocked_by_data(&self, max_ttl: Duration) -> bool {
        let nodes = self.responses.len();
        let data = self
            .holders()
            .filter(|(value, left)| may_be_data(value, *left, max_ttl));
        data.count() > nodes - quorum(nodes)
    }

    /// Whether there are keys that never expire, but too few to prevent a quorum by themselves.
    pub(crate) fn has_non_expiring_keys_on_minority(&self) -> bool {
        self.non_expiring_key_count() > 0 && !self.is_blocked_by_non_expiring_keys()
    }

    /// Whether an acquire has to wait for a node to come back, rather than for a key to go.
    pub(crate) fn is_outage(&self) -> bool {
        let lacks_votes = self.has_waited && !has_usable_quorum(&self.responses);
        self.tally.too_many_failed() || (lacks_votes && !self.is_blocked_by_non_expiring_keys())
    }

    pub(crate) fn granted_tokens(&self) -> impl Iterator<Item = FencingToken> + Clone {
        self.responses.iter().filter_map(|response| match response {
            Some(Ok(Reply::Granted { token })) => Some(*token),
            _ => None,
        })
    }

    /// For each node where the lock is held, returns the holder and the key's remaining time, which
    /// is `None` if it never expires.
    pub(crate) fn holders(&self) -> impl Iterator<Item = (&[u8], Option<Duration>)> {
        self.responses.iter().filter_map(|response| match response {
            Some(Ok(Reply::Held { value, remaining })) => Some((holder_id(value), *remaining)),
            _ => None,
        })
    }
}

/// Whether the nodes that have voted on an acquire can grant the lock by themselves, once the
/// leases on them have ended.
fn has_usable_quorum(responses: &Responses) -> bool {
    let is_usable = |reply: &&Reply| match reply {
        Reply::Held { remaining, .. } => remaining.is_some(),
        _ => true,
    };
    let replies = responses.iter().flatten().flatten();
    replies.filter(is_usable).count() >= quorum(responses.len())
}
