//! How a reader makes an attempt. It joins the claim that other readers in its process already
//! hold, so that the lock key lists each process only once, however many readers it has.

use std::sync::Arc;
use std::time::Duration;

use super::{AttemptContext, AttemptFailure, AttemptPlan};
use crate::error::{Cause, ExtendError, NodeFailure};
use crate::lock::guard::Guard;
use crate::node::{KeyState, Reply, Request};
use crate::protocol::limits::{Access, LockOptions};
use crate::protocol::quorum::VoteOutcome;
use crate::protocol::resource::waiting_writer_keys;
use crate::round::{Round, WaitUntil};

/// How long a reader waits for the first reader's attempt on top of the round timeout, because that
/// attempt may have to connect.
const FIRST_READER_CONNECT_GRACE_PERIOD: Duration = Duration::from_secs(1);

/// Whether the request comes from a reader that does not need its own value on the nodes.
pub(super) fn can_share_claim(options: LockOptions) -> bool {
    options.access == Access::Shared && options.at_least.is_zero() && !options.has_own_owner
}

impl AttemptContext<'_> {
    /// Joins the other readers in this process if possible, and otherwise asks the nodes for a new
    /// claim.
    pub(super) async fn attempt_as_reader(
        &self,
        plan: AttemptPlan,
    ) -> Result<Guard, AttemptFailure> {
        if let Some(guard) = self.try_join_local_readers(plan).await? {
            return Ok(guard);
        }
        let shared = self.shared;
        let ttl = self.options.ttl;
        let limit = shared.nodes.limits.round_timeout(ttl)
            + plan
                .connect_grace_period(ttl)
                .min(FIRST_READER_CONNECT_GRACE_PERIOD);
        let first = shared
            .first_readers
            .become_first_or_wait(self.keys, limit)
            .await;
        if first.is_none()
            && let Some(guard) = self.try_join_local_readers(plan).await?
        {
            return Ok(guard);
        }
        let guard = self.attempt_new_claim(plan).await?;
        // Record the lease in the queue before `first` is dropped. That drop wakes the other
        // readers of this process, which must find the lease there to share it.
        shared.queue.record_holder(&guard);
        Ok(guard)
    }

    /// Returns a guard that shares this process's claim, provided that a quorum still lists the
    /// claim and no writer is waiting. Fails only if the nodes are too slow, because asking for a
    /// new claim would not help in that case.
    async fn try_join_local_readers(
        &self,
        plan: AttemptPlan,
    ) -> Result<Option<Guard>, AttemptFailure> {
        let Some(holder) = self.shared.queue.local_holder(self.keys) else {
            return Ok(None);
        };
        // A waiting writer sets a key, its mark, that keeps new readers out. If an earlier reader
        // has seen such a mark, check for it before joining. Joining extends the shared lock before
        // the marks are known, so a stream of rejected readers could otherwise keep the writer out.
        if holder.is_wanted_by_writer()
            && !self
                .finds_no_writer_mark(&self.inspect_writer_marks())
                .await
        {
            return Ok(None);
        }
        let Some(lease) = holder.lease_for_late_reader(self.options, plan.is_contended) else {
            return Ok(None);
        };
        let guard = Guard::new(self.shared, lease);
        // Ask whether a writer waits, before `confirm_late_reader` extends the shared lease. Each
        // node responds in order, so every node that confirms has answered this question
        // too.
        let marks = self.inspect_writer_marks();
        let is_timeout = |node: &NodeFailure| node.cause == Cause::Timeout;
        match guard
            .confirm_late_reader(plan.connect_grace_period(self.options.ttl))
            .await
        {
            Ok(()) if self.finds_no_writer_mark(&marks).await => {
                guard.record_no_waiting_writer();
                guard.mark_picked_up();
                Ok(Some(guard))
            }
            Ok(()) => {
                guard.record_waiting_writer();
                Ok(None)
            }
            Err(ExtendError::Unavailable { nodes })
                if !nodes.is_empty() && nodes.iter().all(is_timeout) =>
            {
                Err(AttemptFailure::unavailable(self.name, nodes, false))
            }
            _ => Ok(None),
        }
    }

    fn inspect_writer_marks(&self) -> Arc<Round> {
        let inspect = Request::Inspect {
            keys: waiting_writer_keys(self.keys),
        };
        self.shared.nodes.start_round(|_| Some(inspect.clone()))
    }

    /// Whether a quorum has responded to `round`, and none of the responses shows a writer's mark.
    async fn finds_no_writer_mark(&self, round: &Round) -> bool {
        let nodes = &self.shared.nodes;
        let limit = nodes.limits.round_timeout(self.options.ttl);
        let snapshot = nodes
            .wait_and_snapshot(round, WaitUntil::Decided, limit, Duration::ZERO)
            .await;
        let is_unmarked = |reply: &Reply| match reply {
            Reply::Keys(states) => states.iter().all(|state| *state == KeyState::Free),
            _ => false,
        };
        let mut replies = snapshot.responses.iter().flatten().flatten();
        snapshot.tally.outcome() == VoteOutcome::Won && replies.all(is_unmarked)
    }
}
