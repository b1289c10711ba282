//! The guard owns a lease, and releases it when dropped.

use std::fmt;
use std::ops::Deref;
use std::pin::pin;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::time::timeout;

use crate::background;
use crate::error::{LossReason, ReleaseError};
use crate::lease::Lease;
use crate::queue::ReleaseOptions;
use crate::round::Round;
use crate::round::nodes::HungNodes;
use crate::shared::Shared;

/// A held lock. The lease is renewed for as long as you keep the guard, and released when you drop
/// it.
///
/// Dropping the guard sends the release to every node and does not need a runtime. It does not wait
/// for the responses, unless the guard came from a [`blocking`](crate::LockRequest::blocking)
/// request. To wait for a quorum and get the result, call [`release`](Self::release).
///
/// If another task in this process is waiting for the same keys with the same ttl, the lease may be
/// handed over to it instead. That task gets the next token without a request to the nodes. A loop
/// that drops its guard and at once asks again can take the lease over in the same way, if it
/// competes with such loops in other processes. Its last guard is then released about 2 ms late.
///
/// The guard dereferences to a [`Lease`], whose methods let you read the fencing token, check the
/// validity and extend the lease. Work that continues after [`is_valid`](Lease::is_valid) turns
/// false is not protected, so watch [`lost`](Lease::lost), or let [`run`](crate::LockRequest::run)
/// do that for you.
///
/// A guard cannot be cloned. Although `guard.clone()` compiles, it returns a [`Lease`], which does
/// not keep the lock held once the guard is dropped. To share the lock, put the guard in an
/// [`Arc`].
///
/// ```
/// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
/// let guard = redlock.lock("order:42").await?;
/// let lease: redlock::Lease = guard.clone();
/// drop(guard);
/// assert!(!lease.is_valid());
/// # Ok(()) }
/// ```
#[must_use = "keep the lock with `let _guard = …`; `let _ = …` releases it at once"]
pub struct Guard {
    lease: Lease,
    is_released: bool,
    /// Whether `drop` waits for the release.
    is_blocking: bool,
    // NOTE: keep this field last, so that it is dropped last. Dropping the last handle of a
    // manager waits for the release that `drop` has sent.
    shared: Arc<Shared>,
}

/// How a guard ends its lease.
enum ReleaseMode {
    /// Release the lease, but keep the keys for whatever remains of `hold_at_least`.
    Normal,
    /// Like `Normal`, but the claim may stay for a moment if a loop is about to ask again.
    Dropped,
    /// Like `Normal`, but also send a message on the channel once the release round is decided. If
    /// no release is sent, the channel is closed instead.
    Awaited(mpsc::Sender<()>),
    /// Delete the keys immediately, ignoring `hold_at_least`.
    Abandoned,
}

impl Guard {
    pub(crate) fn new(shared: &Arc<Shared>, lease: Lease) -> Self {
        Self {
            lease,
            is_released: false,
            is_blocking: false,
            shared: Arc::clone(shared),
        }
    }

    pub(super) fn into_blocking(mut self) -> Self {
        self.is_blocking = true;
        self
    }

    /// Releases the lock, and waits up to the node timeout for a quorum of nodes to confirm. Nodes
    /// that have not confirmed by then receive the release as soon as they respond again.
    ///
    /// If [`hold_at_least`](crate::LockRequest::hold_at_least) keeps the name locked for longer
    /// than `max_ttl`, this method first tries to copy the key to any nodes that lack it. It allows
    /// one extra node timeout for that, which is not enough for a node that is hung or far away.
    ///
    /// # Errors
    ///
    /// Returns [`ReleaseError::Expired`] if the lease had already been lost. Any work that finished
    /// after the loss was not protected.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. If you drop the future before it has sent the release, the guard
    /// is dropped with it, which releases the lock.
    ///
    /// # Examples
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// use redlock::{LossReason, ReleaseError};
    /// use std::time::Duration;
    ///
    /// redlock.lock("order:42").await?.release().await?;
    ///
    /// let guard = redlock.lock("order:42").max_hold(Duration::from_millis(5)).await?;
    /// guard.lost().await;
    /// assert_eq!(guard.release().await, Err(ReleaseError::Expired(LossReason::MaxHold)));
    /// # Ok(()) }
    /// ```
    pub async fn release(self) -> Result<(), ReleaseError> {
        // Pin the future here and pass a reference, so that `with_timers` does not hold a second
        // copy of it.
        background::with_timers(pin!(self.release_in_runtime())).await
    }

    /// Releases the lock like [`release`](Self::release), but in synchronous code. See
    /// [`LockRequest::blocking`](crate::LockRequest::blocking) for an example.
    ///
    /// # Errors
    ///
    /// Returns [`ReleaseError::Expired`] if the lease had already been lost.
    ///
    /// # Panics
    ///
    /// Panics if called from async code on tokio, where it would block other tasks.
    pub fn blocking_release(mut self) -> Result<(), ReleaseError> {
        match background::get_or_start_runtime() {
            Ok(runtime) => runtime.block_on(self.release()),
            // End the lease without waiting, because without the background thread there is no
            // connection to wait for.
            Err(_) => self
                .end_lease(ReleaseMode::Normal)
                .map(drop)
                .map_err(ReleaseError::Expired),
        }
    }

    /// Frees the name immediately, ignoring `hold_at_least`. The `redlock` command calls this if
    /// its job never started.
    #[doc(hidden)]
    pub fn abandon(mut self) {
        let _ = self.end_lease(ReleaseMode::Abandoned);
    }

    async fn release_in_runtime(mut self) -> Result<(), ReleaseError> {
        if self.lease.must_outlast_restart_guard() {
            let limit = self.shared.nodes.slowest_node_timeout();
            // Box this rare case, so that it does not enlarge the future of every release.
            let _ = timeout(limit, Box::pin(self.lease.spread())).await;
        }
        let verifying = self.lease.start_claim_check_if_needed();
        let releasing = self
            .end_lease(ReleaseMode::Normal)
            .map_err(ReleaseError::Expired)?;
        let Some(round) = releasing.or(verifying) else {
            return Ok(());
        };
        let nodes = &self.shared.nodes;
        let limit = nodes.limits.node_timeout;
        nodes
            .wait_for_cause(&round, HungNodes::Skip, limit, Duration::ZERO)
            .await;
        // Report a loss if too many nodes no longer had the key. The lease was then gone before its
        // deadline.
        if round.tally().too_many_rejected() {
            self.lease.report_loss(LossReason::Quorum);
            Err(ReleaseError::Expired(LossReason::Quorum))
        } else {
            Ok(())
        }
    }

    /// Ends the lease, handing it over to the next waiting task if possible. Otherwise sends a
    /// release to every node and returns that round. If the lease had already been lost, returns
    /// the reason as the error.
    ///
    /// While other readers in this process need the claim, it is neither handed over nor released.
    fn end_lease(&mut self, mode: ReleaseMode) -> Result<Option<Arc<Round>>, LossReason> {
        self.is_released = true;
        let Self { shared, lease, .. } = &*self;
        let now = shared.nodes.clock.now();
        let released = lease.release(now);
        let was_last_holder = lease.leave_claim();
        if !was_last_holder {
            return released.map(|()| None);
        }
        let left = lease.remaining_min_hold();
        let can_hand_over = released.is_ok() && left.is_zero();
        let may_keep_turn =
            matches!(mode, ReleaseMode::Dropped) && can_hand_over && lease.was_contended();
        if may_keep_turn && shared.queue.keep_turn(lease, now) {
            return Ok(None);
        }
        let (keep, decided) = match mode {
            ReleaseMode::Normal | ReleaseMode::Dropped => (left, None),
            ReleaseMode::Awaited(decided) => (left, Some(decided)),
            ReleaseMode::Abandoned => (Duration::ZERO, None),
        };
        let options = ReleaseOptions {
            can_hand_over,
            keep,
            prolonged: left - keep,
            decided,
        };
        let round = shared.queue.hand_over_or_release(lease, options, now);
        released.map(|()| round)
    }
}

/// Gives access to the guard's lease, whose methods tell you whether the lock is still held.
impl Deref for Guard {
    type Target = Lease;

    fn deref(&self) -> &Lease {
        &self.lease
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        if self.is_released {
            return;
        }
        if self.is_blocking && Handle::try_current().is_err() {
            // Wait on a channel instead of `block_on`, which panics if the guard is in a
            // `thread_local!` and its thread is ending.
            let (decided, decision) = mpsc::channel();
            let _ = self.end_lease(ReleaseMode::Awaited(decided));
            let _ = decision.recv_timeout(self.shared.nodes.slowest_node_timeout());
        } else {
            let _ = self.end_lease(ReleaseMode::Dropped);
        }
    }
}

impl fmt::Debug for Guard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Guard").field("lease", &self.lease).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Redlock, SimNode};

    #[tokio::test(start_paused = true)]
    async fn releasing_an_expired_guard_fails_and_leaves_no_entry_in_the_waiter_queue() {
        let redlock = Redlock::builder().node(SimNode::new("a")).build().unwrap();
        let guard = redlock.lock("job").renew(false).await.unwrap();
        let shared = Arc::clone(&guard.shared);
        tokio::time::sleep(guard.validity() + Duration::from_secs(1)).await;
        assert_eq!(
            guard.release().await,
            Err(ReleaseError::Expired(LossReason::Deadline))
        );
        assert!(shared.queue.tracks_no_locks());
    }
}
