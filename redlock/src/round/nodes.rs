//! All nodes of a manager, with the limits and the clock that rounds need.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::Instant;

use super::{OnDecided, Round, RoundSnapshot, WaitUntil};
use crate::background;
use crate::clock::Clock;
use crate::error::{Cause, NodeError, NodeFailure};
use crate::node::{
    ConnectionState, Node, NodeStatus, Recipient as _, Request, Responder, Subscriber,
};
use crate::protocol::limits::{CONNECT_GRACE_PERIOD, Limits};
use crate::protocol::quorum::quorum;
use crate::rng::Rng;

/// How often [`Nodes::block_until_releases_delivered`] checks whether the nodes have responded to
/// every release.
const RELEASE_FLUSH_POLL_INTERVAL: Duration = Duration::from_micros(100);

/// Whether a split round waits for nodes that are [known to hang](Nodes::lacks_only_hung_nodes).
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum HungNodes {
    Await,
    Skip,
}

/// All nodes of a manager, in a fixed order.
pub(crate) struct Nodes {
    nodes: Box<[Arc<dyn Node>]>,
    pub(crate) limits: Limits,
    /// The longest lease of any client. An observer's `limits` have zero instead.
    pub(crate) configured_max_ttl: Duration,
    pub(crate) clock: Clock,
    pub(crate) rng: Rng,
}

impl Nodes {
    pub(crate) fn new(nodes: Box<[Arc<dyn Node>]>, limits: Limits, clock: Clock, rng: Rng) -> Self {
        Self {
            nodes,
            limits,
            configured_max_ttl: limits.max_ttl,
            clock,
            rng,
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.nodes.len()
    }

    /// How many nodes must agree.
    pub(crate) fn quorum(&self) -> usize {
        quorum(self.nodes.len())
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.nodes.iter().map(|node| node.name())
    }

    /// Returns the status of node number `node`, without a request.
    pub(crate) fn status(&self, node: usize) -> NodeStatus {
        self.nodes[node].status()
    }

    /// Whether a quorum of nodes publishes releases.
    pub(crate) fn quorum_publishes_releases(&self) -> bool {
        let publishing = self.statuses().filter(|status| status.publishes);
        publishing.take(self.quorum()).count() == self.quorum()
    }

    /// Returns the status of each node, without a request.
    pub(crate) fn statuses(&self) -> impl Iterator<Item = NodeStatus> {
        self.nodes.iter().map(|node| node.status())
    }

    /// Returns each node's name, along with the cause if the node is not voting.
    pub(crate) fn ineligibility_causes(&self) -> impl Iterator<Item = (String, Option<Cause>)> {
        self.nodes
            .iter()
            .map(|node| (node.name().to_owned(), node.status().ineligible))
    }

    /// Returns, for each node, the failure that keeps it from voting, or `None` if it is voting.
    pub(crate) fn ineligibility_failures(&self) -> impl Iterator<Item = Option<NodeFailure>> {
        self.names().zip(self.statuses()).map(|(node, status)| {
            Some(NodeFailure {
                node: node.to_owned(),
                cause: status.ineligible?,
                detail: status.detail,
                kind: status.kind,
            })
        })
    }

    /// Whether a quorum of nodes is connected and votes.
    pub(crate) fn has_voting_quorum(&self) -> bool {
        let votes = |status: &NodeStatus| {
            status.connection == ConnectionState::Up
                && !status.is_unchecked
                && status.ineligible.is_none()
        };
        self.statuses().filter(votes).count() >= self.quorum()
    }

    /// Starts a round by sending each node the request that `request_for` returns for its index. A
    /// node that gets no request counts as failed.
    pub(crate) fn start_round(
        &self,
        request_for: impl FnMut(usize) -> Option<Request>,
    ) -> Arc<Round> {
        self.start_round_with_callback(None, request_for)
    }

    /// Like [`start_round`](Self::start_round), but also calls `on_decided` once the round is
    /// decided or split.
    pub(crate) fn start_round_with_callback(
        &self,
        on_decided: Option<OnDecided>,
        request_for: impl FnMut(usize) -> Option<Request>,
    ) -> Arc<Round> {
        let round = Arc::new(Round::new(self.nodes.len(), on_decided));
        self.send(&round, request_for);
        round
    }

    /// Starts a round that sends `request` to each node whose index satisfies `condition`. If the
    /// request has to wait in this process, for example for a new connection, the condition is
    /// checked again before it is sent.
    pub(crate) fn start_round_if(
        &self,
        condition: impl Fn(usize) -> bool + Send + Sync + 'static,
        request: &Request,
    ) -> Arc<Round> {
        let round = Arc::new(Round {
            condition: Some(Box::new(condition)),
            ..Round::new(self.nodes.len(), None)
        });
        self.send(&round, |node| {
            round.needs_request(node).then(|| request.clone())
        });
        round
    }

    /// Starts a round that sends `request` only to node number `node`, in a call of its own.
    pub(crate) fn start_lone_call(&self, node: usize, request: &Request) -> Arc<Round> {
        let round = Arc::new(Round {
            needs_own_call: true,
            ..Round::new(self.nodes.len(), None)
        });
        self.send(&round, |number| (number == node).then(|| request.clone()));
        round
    }

    /// Undoes the acquire in `round` by sending `release` to each node that may have set a key.
    ///
    /// If the acquire is still queued in this process, neither request is sent. Otherwise a node
    /// that has fallen behind would spend its time on abandoned attempts, and the new ones would
    /// time out too.
    pub(crate) fn undo_acquire(&self, round: &Arc<Round>, release: &Request) {
        round.withdraw_unsent_requests();
        let round = Arc::clone(round);
        self.start_round_if(move |node| round.may_have_set_key(node), release);
    }

    fn send(&self, round: &Arc<Round>, mut request_for: impl FnMut(usize) -> Option<Request>) {
        for (number, node) in self.nodes.iter().enumerate() {
            let responder = Responder::for_recipient(Arc::<Round>::clone(round), number);
            match request_for(number) {
                Some(request) => node.send(request, responder),
                None => responder.send(Err(NodeError::unsent(
                    Cause::NotReady,
                    "the node was not asked",
                ))),
            }
        }
    }

    /// Returns how long the quickest quorum of the connected nodes took to respond.
    pub(crate) fn quorum_round_trip(&self) -> Duration {
        let connected = self
            .statuses()
            .filter(|status| status.connection == ConnectionState::Up);
        let mut times: Vec<_> = connected.map(|status| status.response_time).collect();
        times.sort_unstable();
        times
            .into_iter()
            .take(self.quorum())
            .next_back()
            .unwrap_or_default()
    }

    /// Returns the node timeout of the slowest node.
    pub(crate) fn slowest_node_timeout(&self) -> Duration {
        let slowest = self.statuses().map(|status| status.response_time).max();
        self.limits
            .adaptive_node_timeout(slowest.unwrap_or_default())
    }

    /// Waits like [`wait_with_extendable_limit`](Self::wait_with_extendable_limit), and returns the
    /// responses. Nodes that have not responded count as failed.
    pub(crate) async fn wait_and_snapshot(
        &self,
        round: &Round,
        until: WaitUntil,
        limit: Duration,
        extra: Duration,
    ) -> RoundSnapshot {
        round.snapshot(
            self.wait_with_extendable_limit(round, until, Instant::now(), limit, extra)
                .await,
        )
    }

    /// Waits up to `limit` for every node, with no extra time for connecting.
    pub(crate) async fn wait_for_all(&self, round: &Round, limit: Duration) -> RoundSnapshot {
        self.wait_and_snapshot(round, WaitUntil::Complete, limit, Duration::ZERO)
            .await
    }

    /// Waits until a round about a held lease is [decided with its
    /// cause](WaitUntil::DecidedWithCause), and returns the limit that applied.
    pub(crate) async fn wait_for_cause(
        &self,
        round: &Round,
        hung_nodes: HungNodes,
        limit: Duration,
        extra: Duration,
    ) -> Duration {
        let started = Instant::now();
        let until = WaitUntil::DecidedWithCause;
        if hung_nodes == HungNodes::Skip {
            round.wait_until(WaitUntil::DecidedOrSplit, limit).await;
            let has_reached = round.state.lock().has_reached(until);
            if has_reached || self.lacks_only_hung_nodes(round) {
                return limit;
            }
        }
        self.wait_with_extendable_limit(round, until, started, limit, extra)
            .await
    }

    /// Waits for the round to reach `until`, for up to `limit` after `started`, and returns the
    /// limit that actually applied.
    ///
    /// The wait is extended in two cases, both involving a node that has not responded yet. If that
    /// node's timeout has grown beyond `limit`, the longer timeout applies. If the node had to
    /// connect or load its script in the meantime, up to `extra` is added. Neither applies to a
    /// [hung minority](Self::lacks_only_hung_nodes).
    pub(crate) async fn wait_with_extendable_limit(
        &self,
        round: &Round,
        until: WaitUntil,
        started: Instant,
        mut limit: Duration,
        extra: Duration,
    ) -> Duration {
        // Give a silent node extra time if it is not connected, or has had a handshake since this
        // wait began. That includes a node that is down: it has just given up connecting, and its
        // error with the real cause is about to arrive.
        let needed_handshake = |status: NodeStatus| {
            status.connection != ConnectionState::Up
                || status.handshake_at.is_some_and(|at| at > started)
        };
        let left = |limit: Duration| limit.saturating_sub(started.elapsed());
        while !round.wait_until(until, left(limit)).await && !self.lacks_only_hung_nodes(round) {
            if !extra.is_zero() && self.silent_node_statuses(round).any(needed_handshake) {
                limit = limit.saturating_add(extra.min(CONNECT_GRACE_PERIOD));
                round.wait_until(until, left(limit)).await;
                break;
            }
            // Compute the timeout again after each wait, because in a burst each response takes
            // longer than the one before.
            let slowest = self
                .silent_node_statuses(round)
                .map(|status| status.response_time)
                .max();
            let grown = self
                .limits
                .adaptive_node_timeout(slowest.unwrap_or_default());
            if grown <= limit.max(self.limits.node_timeout) {
                break;
            }
            limit = grown;
        }
        limit
    }

    /// Whether a quorum has voted in `round`, and the other nodes are not worth waiting for.
    pub(crate) fn lacks_only_hung_nodes(&self, round: &Round) -> bool {
        round.tally().has_quorum_voted() && self.are_silent_nodes_hung(round)
    }

    /// Whether each node that has not responded has been silent for longer than its timeout.
    pub(crate) fn are_silent_nodes_hung(&self, round: &Round) -> bool {
        let is_hung = |node: NodeStatus| {
            node.silence() > self.limits.adaptive_node_timeout(node.response_time)
        };
        self.silent_node_statuses(round).all(is_hung)
    }

    /// Returns the status of each node that has not responded in `round`.
    pub(crate) fn silent_node_statuses(&self, round: &Round) -> impl Iterator<Item = NodeStatus> {
        let silent = (0..self.len()).filter(|node| round.response(*node).is_none());
        silent.map(|node| self.status(node))
    }

    /// Returns the error for a node that did not respond within `limit`. The message mentions
    /// `node_timeout` if the limit came from that setting.
    pub(super) fn timeout_error(&self, limit: Duration) -> NodeError {
        let timeouts = self.limits.node_timeout..=self.limits.longest_node_timeout;
        let setting = if timeouts.contains(&limit) {
            "the node_timeout of "
        } else {
            ""
        };
        NodeError::new(
            Cause::Timeout,
            format!("no response within {setting}{}ms", limit.as_millis()),
        )
    }

    pub(crate) fn subscribe(
        &self,
        keys: &Arc<[String]>,
        subscriber: impl Fn(usize) -> Subscriber,
    ) -> Vec<Box<dyn Send + Sync>> {
        self.nodes
            .iter()
            .enumerate()
            .map(|(number, node)| node.subscribe(keys, subscriber(number)))
            .collect()
    }

    /// Returns each node's lock keys that start with `prefix`.
    pub(crate) async fn held_keys(&self, prefix: &str) -> Vec<Result<Vec<String>, NodeError>> {
        let step_limit = self
            .limits
            .node_timeout
            .saturating_add(CONNECT_GRACE_PERIOD);
        let scans = self
            .nodes
            .iter()
            .map(|node| node.held_keys(prefix, step_limit));
        join_all(scans).await
    }

    /// Whether every reachable node has responded to all releases, and a quorum has applied them.
    pub(crate) fn are_releases_delivered(&self) -> bool {
        let mut delivered = 0;
        for status in self.statuses() {
            match status.connection {
                _ if status.undelivered == 0 => delivered += 1,
                _ if status.undelivered == status.postponed => {}
                ConnectionState::Down => {}
                ConnectionState::Up | ConnectionState::Connecting => return false,
            }
        }
        delivered >= self.quorum()
    }

    /// Blocks for up to the node timeout, until the connected nodes have responded to every
    /// release. With simulated nodes or on the background thread, it returns immediately, because
    /// no response could arrive while it blocked.
    pub(crate) fn block_until_releases_delivered(&self) {
        if self.clock != Clock::System || background::is_background_thread() {
            return;
        }
        let start = std::time::Instant::now();
        let is_open = |status: NodeStatus| {
            status.connection == ConnectionState::Up && status.undelivered > status.postponed
        };
        while start.elapsed() < self.slowest_node_timeout() && self.statuses().any(is_open) {
            std::thread::sleep(RELEASE_FLUSH_POLL_INTERVAL);
        }
    }
}
