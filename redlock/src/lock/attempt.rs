//! One attempt to acquire a lock, in one round. A failed or dropped attempt is undone.

mod explain;
mod readers;
mod split;

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use self::split::SplitDecision;
pub(super) use self::split::TieHistory;
use super::errors::outcome_label;
use super::guard::Guard;
use super::settings::{RequestSettings, RetryPolicy};
use crate::clock::Moment;
use crate::error::{LockError, NodeFailure};
use crate::failpoint::planted;
use crate::lease::{ClaimHolders, Grant, Lease, MissingNodes};
use crate::metrics;
use crate::node::{Reply, Request};
use crate::protocol::fencing::{ChosenToken, FencingToken, TokenRange};
use crate::protocol::limits::{Access, CONNECT_GRACE_PERIOD, LockOptions, TtlProblem};
use crate::protocol::lock_value::{SHARED_LOCK_PREFIX, is_from_this_crate};
use crate::protocol::quorum::{VoteOutcome, value_on_quorum};
use crate::protocol::resource::Claim;
use crate::protocol::waiters::{Place, Rank, WaiterKind, is_reservation};
use crate::queue::{Asking, Keys, RetryHints};
use crate::round::tie::Tie;
use crate::round::{Round, RoundSnapshot, WaitUntil};
use crate::shared::Shared;

/// The keys and options that every attempt to lock one resource uses.
#[derive(Clone, Copy)]
pub(super) struct AttemptContext<'a> {
    pub(super) shared: &'a Arc<Shared>,
    pub(super) name: &'a str,
    pub(super) keys: &'a Keys,
    pub(super) options: LockOptions,
    /// The request's own owner label, if it overrides the manager's.
    owner: Option<&'a str>,
    /// When the request stops waiting, which is at its start if it does not wait at all.
    deadline: Option<Moment>,
    /// The ties of a waiting request's earlier attempts.
    pub(super) history: Option<&'a TieHistory>,
}

/// The parameters that vary between the attempts of a request.
#[derive(Clone, Copy)]
pub(super) struct AttemptPlan {
    /// How many fencing tokens to reserve.
    pub(super) tokens: u32,
    /// How much longer the caller will wait, or `None` if there is no deadline.
    pub(super) time_left: Option<Duration>,
    /// How much longer the round may take while connections come up.
    max_connect_time: Duration,
    /// Whether other processes want the lock.
    pub(super) is_contended: bool,
    /// The rank in the nodes' lists of waiters, or `None` if the attempt ignores them.
    rank: Option<Rank>,
    /// Whether the request does not wait. Unless this attempt ends in a tie, its error then goes
    /// straight to the caller.
    pub(super) is_non_waiting: bool,
}

impl AttemptPlan {
    /// The first attempt of a request that does not wait.
    pub(super) const WITHOUT_WAITING: Self = Self {
        tokens: 1,
        time_left: None,
        max_connect_time: CONNECT_GRACE_PERIOD,
        is_contended: false,
        rank: None,
        is_non_waiting: true,
    };

    /// A retry after a tie, for a request that does not wait. It allows no extra time for
    /// connecting, because a quorum has just responded.
    pub(super) const RETRY_AFTER_TIE: Self = Self {
        max_connect_time: Duration::ZERO,
        ..Self::WITHOUT_WAITING
    };

    /// Plans an attempt for a waiting task. If the lease can be handed over to the tasks behind it
    /// in the queue, the attempt reserves tokens for them too.
    pub(super) fn for_waiter(
        options: LockOptions,
        asking: Asking,
        time_left: Option<Duration>,
    ) -> Self {
        let can_hand_over = options.access == Access::Exclusive && !options.has_own_owner;
        Self {
            tokens: TokenRange::size_to_reserve(asking.has_followers && can_hand_over),
            time_left,
            max_connect_time: time_left.unwrap_or(CONNECT_GRACE_PERIOD),
            is_contended: asking.is_contended,
            rank: asking.rank,
            is_non_waiting: false,
        }
    }

    /// Returns how much longer a round for a lease of `ttl` may take while connections come up.
    fn connect_grace_period(self, ttl: Duration) -> Duration {
        self.max_connect_time.min(ttl)
    }
}

/// Why an attempt failed.
pub(super) struct AttemptFailure {
    pub(super) error: LockError,
    pub(super) retry_hints: RetryHints,
    /// Whether retrying is pointless because a setting is wrong.
    pub(super) is_lasting: bool,
    /// Whether the attempt found readers holding the lock.
    pub(super) is_blocked_by_readers: bool,
    /// Whether a node had reserved the lock for an older waiter.
    has_met_reservation: bool,
    decision: SplitDecision,
}

/// An attempt in progress. If it is dropped before it wins, it sends a release to every node that
/// may have set a key. Each connection sends that release after the acquire.
struct Attempt<'a> {
    context: AttemptContext<'a>,
    claim: Arc<Claim>,
    start: Moment,
    round: Arc<Round>,
    has_won: bool,
}

impl AttemptFailure {
    /// Creates a failure that the nodes have caused, and not another client.
    fn unavailable(name: &str, nodes: Vec<NodeFailure>, is_lasting: bool) -> Self {
        Self {
            error: LockError::unavailable(name, nodes, is_lasting),
            retry_hints: RetryHints::default(),
            is_lasting,
            is_blocked_by_readers: false,
            has_met_reservation: false,
            decision: SplitDecision::WaitInFull,
        }
    }

    fn new(
        error: LockError,
        snapshot: &RoundSnapshot,
        tie: Option<Tie>,
        decision: SplitDecision,
    ) -> Self {
        let holders = || snapshot.holders().map(|(holder, _)| holder);
        let reservations = snapshot
            .holders()
            .filter(|(holder, _)| is_reservation(holder));
        let reserved_for = reservations.filter_map(|(_, left)| left).min();
        let free_in = error.retry_after().into_iter().chain(reserved_for).min();
        let retry_hints = RetryHints {
            free_in: free_in.filter(|_| error.is_contended()),
            tie,
            expects_notice: value_on_quorum(holders(), snapshot.responses.len())
                .is_some_and(|holder| is_from_this_crate(holder) || is_reservation(holder)),
            holder: holders().next().map(<[u8]>::to_vec),
        };
        Self {
            error,
            retry_hints,
            is_lasting: snapshot.is_lasting_failure(),
            is_blocked_by_readers: holders().any(|holder| holder == SHARED_LOCK_PREFIX.as_bytes()),
            has_met_reservation: reserved_for.is_some(),
            decision,
        }
    }
}

impl<'a> AttemptContext<'a> {
    pub(super) fn new(
        shared: &'a Arc<Shared>,
        name: &'a str,
        keys: &'a Keys,
        settings: &'a RequestSettings,
        start: Moment,
    ) -> Self {
        Self {
            shared,
            name,
            keys,
            options: settings.options,
            owner: settings.owner.as_deref(),
            deadline: match settings.retry_policy {
                RetryPolicy::Wait(wait) => wait.map(|wait| start.after(wait)),
                RetryPolicy::TiesOnly { .. } => Some(start),
            },
            history: None,
        }
    }

    /// Makes an attempt for a request that does not wait, and so has no place in the queue.
    pub(super) async fn attempt_without_queueing(
        &self,
        plan: AttemptPlan,
    ) -> Result<Guard, AttemptFailure> {
        let guard = self.attempt(plan).await?;
        self.shared.queue.record_holder(&guard);
        Ok(guard)
    }

    /// Makes one attempt, and counts its outcome in the metrics.
    pub(super) async fn attempt(&self, plan: AttemptPlan) -> Result<Guard, AttemptFailure> {
        let _permit = self.shared.acquire_attempt_permit(plan.time_left).await;
        let outcome = if readers::can_share_claim(self.options) {
            // Box the reader's path, so that it does not enlarge the future of every request.
            Box::pin(self.attempt_as_reader(plan)).await
        } else {
            self.attempt_new_claim(plan).await
        };
        let label = outcome
            .as_ref()
            .map_or_else(|failure| outcome_label(&failure.error), |_| "won");
        metrics::increment_counter("redlock_attempts_total", Some(("outcome", label)), 1);
        outcome
    }

    /// Returns the place with which an attempt lines up, if its `plan` has a rank.
    fn place(&self, plan: AttemptPlan) -> Option<Place> {
        let kind = match self.options.access {
            Access::Shared => WaiterKind::Reader,
            Access::Exclusive if plan.tokens > 1 => WaiterKind::Loop,
            Access::Exclusive => WaiterKind::Writer,
        };
        Some(Place::new(
            plan.rank?,
            kind,
            self.shared.nodes.quorum_round_trip(),
        ))
    }

    async fn attempt_new_claim(&self, plan: AttemptPlan) -> Result<Guard, AttemptFailure> {
        let Self {
            shared,
            keys,
            options,
            ..
        } = *self;
        // Read the clock before sending anything. The lease counts from this moment, so it ends
        // before the keys expire on the nodes.
        let start = shared.nodes.clock.now();
        let claim = shared.new_claim_with_place(keys, options.access, self.owner, self.place(plan));
        debug_assert!(
            plan.tokens == 1 || !claim.is_shared(),
            "readers reserve no tokens to hand over"
        );
        let proposal = shared.propose_token(keys, options.floor, plan.tokens);
        let round = shared.nodes.start_round(|_| {
            Some(Request::Acquire {
                claim: Arc::clone(&claim),
                ttl: options.ttl,
                proposal,
                span: plan.tokens,
            })
        });
        let mut attempt = Attempt {
            context: *self,
            claim,
            start,
            round,
            has_won: false,
        };
        let lease = attempt.await_lease(plan).await?;
        Ok(Guard::new(shared, lease))
    }
}

impl Attempt<'_> {
    /// Waits for a quorum to grant the lock and record its token, and returns the lease.
    async fn await_lease(&mut self, plan: AttemptPlan) -> Result<Lease, AttemptFailure> {
        let AttemptContext {
            shared, options, ..
        } = self.context;
        let nodes = &shared.nodes;
        let ttl = options.ttl;
        let extra = plan.connect_grace_period(ttl);
        let (snapshot, decision) = self.await_votes(plan).await;
        metrics::record_time_since("redlock_round_seconds", nodes.clock, self.start);
        for (vote, number) in snapshot.tally.counts_by_vote() {
            metrics::increment_counter("redlock_votes_total", Some(("vote", vote)), number);
        }
        if planted("validity-from-reply") {
            self.start = nodes.clock.now();
        }
        let failed =
            |error| AttemptFailure::new(error, &snapshot, self.detect_tie(&snapshot), decision);
        let is_won =
            snapshot.tally.outcome() == VoteOutcome::Won && !snapshot.has_duplicate_nodes();
        let Some(chosen) = ChosenToken::of(snapshot.granted_tokens()).filter(|_| is_won) else {
            let duplicate = self.detect_duplicate_cluster(&snapshot);
            return Err(duplicate.unwrap_or_else(|| failed(self.explain_failure(&snapshot))));
        };
        let top = chosen.token;
        // Box the next two steps, which are rare, so that they do not enlarge the future of every
        // attempt.
        if chosen.needs_write_back(nodes.quorum()) {
            let writing = Box::pin(self.write_back_token(&snapshot, top, extra));
            writing.await.map_err(failed)?;
        }
        if options.at_least > ttl {
            Box::pin(self.extend_keys_for_min_hold(top))
                .await
                .map_err(failed)?;
        }
        let now = nodes.clock.now();
        let elapsed = now.since(self.start);
        let Some(validity) = nodes.limits.validity(ttl, elapsed) else {
            return Err(failed(LockError::InvalidTtl {
                ttl,
                problem: TtlProblem::UsedUp { round: elapsed },
            }));
        };
        self.has_won = true;
        shared.track_token(self.claim.keys(), top);
        let token = top.saturating_sub(u64::from(plan.tokens - 1));
        tracing::debug!(?validity, %token, "acquired");
        let range = TokenRange::new(top, now, plan.is_contended);
        let grant = Grant {
            claim: Arc::clone(&self.claim),
            prefix_len: shared.prefix.len(),
            claimed_at: self.start,
            start: self.start,
            deadline: self.start.after(elapsed + validity),
            token,
            range,
            was_contended: plan.is_contended,
            holders: ClaimHolders::for_new_claim(options.access, range),
            missing_nodes: MissingNodes::from_round(&self.round, &snapshot, now),
        };
        debug_assert!(
            grant.deadline < self.start.after(ttl),
            "a lease ends before its keys expire"
        );
        Ok(Lease::new(nodes, &shared.renewals, grant, options))
    }

    /// Waits for as many votes as the request needs, and returns them.
    async fn await_votes(&self, plan: AttemptPlan) -> (RoundSnapshot, SplitDecision) {
        let nodes = &self.context.shared.nodes;
        let limit = nodes.limits.round_timeout(self.context.options.ttl);
        let extra = plan.connect_grace_period(self.context.options.ttl);
        let started = Instant::now();
        let round = &*self.round;
        let wait = |until| nodes.wait_with_extendable_limit(round, until, started, limit, extra);
        let mut snapshot = round.snapshot(wait(WaitUntil::DecidedOrSplit).await);
        let mut decision = SplitDecision::WaitInFull;
        if snapshot.tally.outcome() == VoteOutcome::Pending && snapshot.tally.has_quorum_voted() {
            // Box this rare case, so that it does not enlarge the future of every attempt.
            let waiting = Box::pin(async {
                tokio::select! {
                    biased;
                    limit = wait(WaitUntil::Decided) => (round.snapshot(limit), decision),
                    decision = self.decide_after_split() => (round.snapshot(limit), decision),
                }
            });
            (snapshot, decision) = waiting.await;
            debug_assert!(
                !plan.is_non_waiting || matches!(decision, SplitDecision::WaitInFull),
                "a request that does not wait never gives up"
            );
        }
        if snapshot.tally.outcome() != VoteOutcome::Lost {
            return (snapshot, decision);
        }
        // A lost round is decided, so its snapshot does not count silent nodes as timed out. They
        // must count if they have had their time, either in the wait below or before this round.
        if let Some(until) = self.votes_needed_to_explain(&snapshot, plan) {
            snapshot = nodes
                .wait_and_snapshot(round, until, limit, Duration::ZERO)
                .await;
            if !snapshot.tally.has_quorum_voted() && !snapshot.tally.too_many_failed() {
                // Do not report an outage because of a node that is still connecting.
                snapshot = round.snapshot(wait(WaitUntil::UsableQuorum).await);
            }
            // If the failures alone rule out a quorum, the silent nodes are not to blame, and may
            // still be connecting.
            snapshot.has_waited = !snapshot.tally.too_many_failed();
        } else if !snapshot.tally.has_quorum_voted() && nodes.are_silent_nodes_hung(round) {
            // Take a new snapshot, because a node that has just responded must not count as hung.
            snapshot = round.snapshot(limit);
            snapshot.has_waited = true;
        }
        (snapshot, decision)
    }

    fn detect_tie(&self, snapshot: &RoundSnapshot) -> Option<Tie> {
        let nodes = &self.context.shared.nodes;
        Tie::detect(&self.claim, self.elapsed(), snapshot, nodes)
    }

    fn elapsed(&self) -> Duration {
        self.context.shared.nodes.clock.now().since(self.start)
    }

    /// Writes the largest granted `token` back to the nodes, which is necessary when fewer than a
    /// quorum granted exactly that token. Only nodes that still hold the claim count towards the
    /// quorum.
    async fn write_back_token(
        &self,
        snapshot: &RoundSnapshot,
        token: FencingToken,
        extra: Duration,
    ) -> Result<(), LockError> {
        let nodes = &self.context.shared.nodes;
        tracing::debug!(%token, "nodes granted different tokens; writing back");
        let round = nodes.start_round(|node| match &snapshot.responses[node] {
            Some(Ok(Reply::Granted { .. })) => Some(Request::Raise {
                claim: Arc::clone(&self.claim),
                token,
            }),
            // Write the token only to nodes whose grant we have seen. A node that has not responded
            // may have granted a larger token to another client before it granted ours. Counting
            // that node could confirm our token although it is not the largest.
            _ => None,
        });
        let extra = extra.min(CONNECT_GRACE_PERIOD);
        self.await_quorum(&round, extra.saturating_sub(self.elapsed()))
            .await
    }

    /// Extends the keys on a quorum to cover a `hold_at_least` that is longer than the ttl. The
    /// acquire does not ask for that much time itself, because a client that lost the round and
    /// then died would leave long-lived keys behind.
    async fn extend_keys_for_min_hold(&self, token: FencingToken) -> Result<(), LockError> {
        let nodes = &self.context.shared.nodes;
        let LockOptions { ttl, at_least, .. } = self.context.options;
        let request = Request::Extend {
            claim: Arc::clone(&self.claim),
            ttl: self.start.after(at_least).since(nodes.clock.now()),
            token,
        };
        let round = nodes.start_round(|_| Some(request.clone()));
        self.await_quorum(&round, ttl).await
    }

    /// Waits for a quorum to confirm `round`, for `extra` longer while connections come up.
    async fn await_quorum(&self, round: &Round, extra: Duration) -> Result<(), LockError> {
        let nodes = &self.context.shared.nodes;
        let limit = nodes.limits.round_timeout(self.context.options.ttl);
        let snapshot = nodes
            .wait_and_snapshot(round, WaitUntil::Decided, limit, extra)
            .await;
        match snapshot.tally.outcome() {
            VoteOutcome::Won => Ok(()),
            _ => Err(self.unavailable_error(&snapshot)),
        }
    }
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        if !self.has_won {
            let nodes = &self.context.shared.nodes;
            let release = Request::Release {
                claim: Arc::clone(&self.claim),
                // Do not notify waiters, because this attempt never held the lock.
                notify: false,
                keep: Duration::ZERO,
                // Retry the release for as long as the keys can live. `extend_keys_for_min_hold`
                // may have made them outlast `max_ttl`.
                ttl: nodes.limits.max_ttl.max(self.context.options.at_least),
            };
            nodes.undo_acquire(&self.round, &release);
        }
    }
}
