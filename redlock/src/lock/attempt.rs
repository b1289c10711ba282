//! One attempt to acquire a lock, in one round. A failed or dropped attempt is undone.

mod explain;
mod readers;

use std::sync::Arc;
use std::time::Duration;

use super::guard::Guard;
use super::outcome::label_of;
use super::terms::Terms;
use crate::clock::Moment;
use crate::error::LockError;
use crate::failpoint::planted;
use crate::lease::{Gaps, Grant, Holders, Lease};
use crate::metrics;
use crate::node::{Reply, Request};
use crate::protocol::fencing::{FencingToken, Settlement, TokenRange};
use crate::protocol::limits::{Access, LockOptions, TtlProblem};
use crate::protocol::quorum::{Outcome, on_quorum};
use crate::protocol::resource::{Claim, SHARED, is_from_this_crate};
use crate::queue::{Keys, Rejection};
use crate::round::nodes::CONNECTING;
use crate::round::tie::Tie;
use crate::round::{Round, Until, Verdict};
use crate::shared::Shared;

/// What the attempts of a request ask for.
#[derive(Clone, Copy)]
pub(super) struct Acquisition<'a> {
    pub(super) shared: &'a Arc<Shared>,
    pub(super) name: &'a str,
    pub(super) keys: &'a Keys,
    pub(super) options: LockOptions,
    /// The owner, if it is not the manager's.
    owner: Option<&'a str>,
}

/// How one attempt differs from the others of its request.
#[derive(Clone, Copy)]
pub(super) struct Plan {
    /// How many fencing tokens to reserve.
    pub(super) tokens: u32,
    /// The rest of the caller's time, if that has an end.
    pub(super) left: Option<Duration>,
    /// How much longer the round may take while connections come up.
    connecting: Duration,
    /// Whether other processes want the lock.
    pub(super) is_contended: bool,
    /// Whether the caller does not wait, and so gets the error of this attempt unless it is a tie.
    pub(super) is_only: bool,
}

impl Plan {
    /// The first attempt of a request that does not wait.
    pub(super) const ONCE: Self = Self {
        tokens: 1,
        left: None,
        connecting: CONNECTING,
        is_contended: false,
        is_only: true,
    };

    /// A retry of such a request. A quorum has just responded, so it gives no time to connect.
    pub(super) const AFTER_TIE: Self = Self {
        connecting: Duration::ZERO,
        ..Self::ONCE
    };

    /// Returns an attempt of a waiting task. It reserves tokens if its lease can be handed to the
    /// tasks behind it.
    pub(super) fn of_waiter(
        options: LockOptions,
        has_followers: bool,
        is_contended: bool,
        left: Option<Duration>,
    ) -> Self {
        let can_hand_over = options.access == Access::Exclusive && !options.has_own_owner;
        Self {
            tokens: TokenRange::size(has_followers && can_hand_over),
            left,
            connecting: left.unwrap_or(CONNECTING),
            is_contended,
            is_only: false,
        }
    }

    /// Returns how much longer a round for a lease of `ttl` may take while connections come up.
    fn extra(self, ttl: Duration) -> Duration {
        self.connecting.min(ttl)
    }
}

/// Why an attempt failed.
pub(super) struct Failure {
    pub(super) error: LockError,
    pub(super) rejection: Rejection,
    /// Whether no retry can succeed, because settings are wrong.
    pub(super) is_hopeless: bool,
    /// Whether readers have a lock that is asked for exclusively.
    pub(super) by_readers: bool,
}

/// One attempt. If it is dropped before it has won, it sends a release to every node that may hold
/// a key. On each connection the release follows the acquire.
struct Attempt<'a> {
    acquisition: Acquisition<'a>,
    claim: Arc<Claim>,
    start: Moment,
    round: Arc<Round>,
    has_won: bool,
}

impl Failure {
    fn hopeless(error: LockError) -> Self {
        Self {
            error,
            rejection: Rejection::default(),
            is_hopeless: true,
            by_readers: false,
        }
    }

    fn new(error: LockError, verdict: &Verdict, tie: Option<Tie>) -> Self {
        let holders = || verdict.held().map(|(holder, _)| holder);
        let rejection = Rejection {
            free_in: error.retry_after().filter(|_| error.is_contended()),
            tie,
            expects_notice: on_quorum(holders(), verdict.responses.len())
                .is_some_and(is_from_this_crate),
            holder: holders().next().map(<[u8]>::to_vec),
        };
        Self {
            error,
            rejection,
            is_hopeless: verdict.is_hopeless(),
            by_readers: holders().any(|holder| holder == SHARED.as_bytes()),
        }
    }
}

impl<'a> Acquisition<'a> {
    pub(super) fn new(
        shared: &'a Arc<Shared>,
        name: &'a str,
        keys: &'a Keys,
        terms: &'a Terms,
    ) -> Self {
        Self {
            shared,
            name,
            keys,
            options: terms.options,
            owner: terms.owner.as_deref(),
        }
    }

    /// Makes an attempt for a request that does not wait, and so has no place in the queue.
    pub(super) async fn once(&self, plan: Plan) -> Result<Guard, Failure> {
        let guard = self.attempt(plan).await?;
        self.shared.queue.hold(&guard);
        Ok(guard)
    }

    /// Tries once.
    pub(super) async fn attempt(&self, plan: Plan) -> Result<Guard, Failure> {
        let _permit = self.shared.permit(plan.left).await;
        let outcome = if readers::can_share_claim(self.options) {
            // Box the reader's path, so that it does not enlarge the future of every request.
            Box::pin(self.attempt_as_reader(plan)).await
        } else {
            self.attempt_new_claim(plan).await
        };
        let label = outcome
            .as_ref()
            .map_or_else(|failure| label_of(&failure.error), |_| "won");
        metrics::count("redlock_attempts_total", Some(("outcome", label)), 1);
        outcome
    }

    async fn attempt_new_claim(&self, plan: Plan) -> Result<Guard, Failure> {
        let Self {
            shared,
            keys,
            options,
            ..
        } = *self;
        // Read the clock before sending anything. The lease counts from this moment, so it ends
        // before the keys expire on the nodes.
        let start = shared.nodes.clock.now();
        let claim = shared.claim(keys, options.access, self.owner);
        let proposal = shared.proposal(keys, options.floor, plan.tokens);
        let round = shared.nodes.ask(|_| {
            Some(Request::Acquire {
                claim: Arc::clone(&claim),
                ttl: options.ttl,
                proposal,
                span: plan.tokens,
            })
        });
        let mut attempt = Attempt {
            acquisition: *self,
            claim,
            start,
            round,
            has_won: false,
        };
        let lease = attempt.finish(plan).await?;
        Ok(Guard::new(shared, lease))
    }
}

impl Attempt<'_> {
    async fn finish(&mut self, plan: Plan) -> Result<Lease, Failure> {
        let Acquisition {
            shared, options, ..
        } = self.acquisition;
        let nodes = &shared.nodes;
        let ttl = options.ttl;
        let limit = nodes.limits.round(ttl);
        let extra = plan.extra(ttl);
        let mut verdict = nodes.wait(&self.round, Until::Decided, limit, extra).await;
        let (claim, start) = (&self.claim, self.start);
        let tie =
            |verdict: &Verdict| Tie::of(claim, nodes.clock.now().since(start), verdict, nodes);
        let may_last = verdict.lasting() > 0 || verdict.has_some_data();
        // If the caller gets no retry, detect a mixed defeat: neither the rejections alone nor the
        // node failures alone rule out a quorum. Of three nodes, for example, one has rejected the
        // attempt and one has failed. The third response then decides between the errors
        // "contended" and "unavailable", so we wait for it below.
        let is_mixed = !verdict.tally.refuted() && !verdict.tally.crippled();
        // What looks like a tie is unclear too, because the missing responses may show a holder.
        let is_unclear = || plan.is_only && (is_mixed || tie(&verdict).is_some());
        if verdict.tally.outcome() == Outcome::Lost && (may_last || is_unclear()) {
            // Wait for the remaining nodes before choosing the error, because only all responses
            // show whether a retry can succeed.
            verdict = nodes
                .wait(&self.round, Until::Complete, limit, Duration::ZERO)
                .await;
        }
        metrics::time_since("redlock_round_seconds", nodes.clock, self.start);
        for (vote, number) in verdict.tally.votes() {
            metrics::count("redlock_votes_total", Some(("vote", vote)), number);
        }
        if planted("validity-from-reply") {
            self.start = nodes.clock.now();
        }
        let failed = |error| Failure::new(error, &verdict, tie(&verdict));
        if verdict.tally.outcome() != Outcome::Won || verdict.has_duplicates() {
            if let Some(error) = self.one_cluster_twice(&verdict) {
                return Err(Failure::hopeless(error));
            }
            return Err(failed(self.explain(&verdict)));
        }
        let Some(settlement) = Settlement::of(verdict.tokens()) else {
            return Err(failed(self.explain(&verdict)));
        };
        let top = settlement.token;
        // Box the next two steps, which are rare, so that they do not enlarge the future of every
        // attempt.
        if settlement.needs_write_back(nodes.quorum()) {
            let writing = Box::pin(self.write_back(&verdict, top, extra));
            writing.await.map_err(failed)?;
        }
        if options.at_least > ttl {
            Box::pin(self.prolong(top)).await.map_err(failed)?;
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
        shared.remember(self.claim.keys(), top);
        let token = top.below(u64::from(plan.tokens - 1));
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
            holders: Holders::first(options.access, range),
            gaps: Gaps::of(&self.round, &verdict, now),
        };
        Ok(Lease::new(nodes, &shared.renewals, grant, options))
    }

    /// Writes back the largest granted `token`, because fewer than a quorum granted exactly this
    /// one. Only nodes that still hold the claim count.
    async fn write_back(
        &self,
        verdict: &Verdict,
        token: FencingToken,
        extra: Duration,
    ) -> Result<(), LockError> {
        let nodes = &self.acquisition.shared.nodes;
        tracing::debug!(%token, "nodes granted different tokens; writing back");
        let round = nodes.ask(|node| match &verdict.responses[node] {
            Some(Ok(Reply::Granted { .. })) => Some(Request::Raise {
                claim: Arc::clone(&self.claim),
                token,
            }),
            // Write the token only to nodes whose grant we have seen. A node that has not responded
            // may have granted a larger token to another client before it granted ours. Counting
            // that node could confirm our token although it is not the largest.
            _ => None,
        });
        let limit = nodes.limits.round(self.acquisition.options.ttl);
        let extra = extra
            .min(CONNECTING)
            .saturating_sub(nodes.clock.now().since(self.start));
        let recorded = nodes.wait(&round, Until::Decided, limit, extra).await;
        match recorded.tally.outcome() {
            Outcome::Won => Ok(()),
            _ => Err(self.unavailable(&recorded)),
        }
    }

    /// Makes a quorum keep the keys for the time of `hold_at_least`, which outlasts the ttl. The
    /// acquire does not ask for it, because a client that loses and dies would leave such keys.
    async fn prolong(&self, token: FencingToken) -> Result<(), LockError> {
        let nodes = &self.acquisition.shared.nodes;
        let LockOptions { ttl, at_least, .. } = self.acquisition.options;
        let request = Request::Extend {
            claim: Arc::clone(&self.claim),
            ttl: self.start.after(at_least).since(nodes.clock.now()),
            token,
        };
        let round = nodes.ask(|_| Some(request.clone()));
        let limit = nodes.limits.round(ttl);
        let verdict = nodes.wait(&round, Until::Decided, limit, ttl).await;
        match verdict.tally.outcome() {
            Outcome::Won => Ok(()),
            _ => Err(self.unavailable(&verdict)),
        }
    }
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        if !self.has_won {
            let nodes = &self.acquisition.shared.nodes;
            let release = Request::Release {
                claim: Arc::clone(&self.claim),
                // Do not notify waiters, because this attempt never held the lock.
                notify: false,
                keep: Duration::ZERO,
                // Retry the release for as long as the keys can live. `prolong` may have made them
                // outlast `max_ttl`.
                ttl: nodes.limits.max_ttl.max(self.acquisition.options.at_least),
            };
            nodes.undo(&self.round, &release);
        }
    }
}
