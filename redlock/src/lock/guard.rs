//! The guard owns a lease, and releases it when dropped.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use crate::error::{LossReason, ReleaseError};
use crate::lease::Lease;
use crate::metrics;
use crate::round::{Round, Until};
use crate::shared::Shared;

/// A held lock. Its lease is renewed while the guard lives, and released when it is dropped.
///
/// Dropping the guard sends the release to every node without waiting, and needs no runtime. [`release`](Self::release)
/// waits for a quorum and returns the result. If a task of this process waits for the same keys with the same ttl, the
/// lease may be handed over to that task instead, with the next token and without a request.
///
/// The methods of its [`Lease`] show the fencing token and the validity, and extend the lease. The guard does not protect
/// work that continues after [`is_valid`](Lease::is_valid) has turned false. Watch [`lost`](Lease::lost), or use
/// [`run`](crate::LockRequest::run), which does.
///
/// A guard cannot be cloned. `guard.clone()` compiles, but gives a [`Lease`], which holds nothing:
/// the lock is released when the guard is dropped. To share the lock, put the guard into an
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
#[must_use = "a guard that is dropped at once releases its lock at once"]
pub struct Guard {
    lease: Lease,
    is_released: bool,
    // NOTE: this must be the last field. The last handle of a manager waits for the release that `drop` has sent.
    shared: Arc<Shared>,
}

impl Guard {
    pub(crate) fn new(shared: &Arc<Shared>, lease: Lease) -> Self {
        Self {
            lease,
            is_released: false,
            shared: Arc::clone(shared),
        }
    }

    /// Releases the lock, and waits until a quorum of nodes has confirmed, at most the node timeout. Nodes that have not
    /// confirmed by then are told as soon as they answer.
    ///
    /// # Errors
    ///
    /// [`ReleaseError::Expired`] if the lease was lost before. Work that ended in between was not protected.
    ///
    /// # Cancel safety
    ///
    /// Cancel-safe: the first poll sends the release to every node. If the future is dropped before, the guard is
    /// dropped too, and releases.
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
    pub async fn release(mut self) -> Result<(), ReleaseError> {
        self.is_released = true;
        let verifying = self.lease.verify_before_leaving();
        let releasing = end(&self.shared, &self.lease).map_err(ReleaseError::Expired)?;
        let Some(round) = releasing.or(verifying) else {
            return Ok(());
        };
        let nodes = &self.shared.nodes;
        let verdict = nodes
            .wait(
                &round,
                Until::Explained,
                nodes.limits.node_timeout,
                Duration::ZERO,
            )
            .await;
        // The nodes lost the lease before its deadline.
        if verdict.tally.refuted() {
            Err(ReleaseError::Expired(LossReason::Quorum))
        } else {
            Ok(())
        }
    }
}

/// Ends `lease`. Hands it to the next waiting task if possible. Otherwise sends its release to every node, and
/// returns this round. The error is why the lease was over before.
fn end(shared: &Arc<Shared>, lease: &Lease) -> Result<Option<Arc<Round>>, LossReason> {
    let released = lease.release();
    if !lease.was_last() {
        return released.map(|()| None);
    }
    let keep = lease.left_to_keep();
    if shared
        .queue
        .hand_over(lease, released.is_ok() && keep.is_zero())
    {
        metrics::count("redlock_handovers_total", None, 1);
        return Ok(None);
    }
    let queue = Arc::clone(&shared.queue);
    let keys = Arc::clone(lease.claim().keys());
    let on_decided = Box::new(move |listeners| queue.released(&keys, listeners));
    let round = shared.release(
        lease.claim(),
        keep,
        Duration::ZERO,
        |_| true,
        Some(on_decided),
    );
    released.map(|()| Some(round))
}

/// The guard owns the lease: its methods show whether the lock is still held.
impl Deref for Guard {
    type Target = Lease;

    fn deref(&self) -> &Lease {
        &self.lease
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        if !self.is_released {
            let _ = end(&self.shared, &self.lease);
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
    async fn nothing_stays_of_a_lease_that_expired() {
        let redlock = Redlock::builder().node(SimNode::new("a")).build().unwrap();
        let guard = redlock.lock("job").renew(false).await.unwrap();
        let shared = Arc::clone(&guard.shared);
        tokio::time::sleep(guard.validity() + Duration::from_secs(1)).await;
        assert_eq!(
            guard.release().await,
            Err(ReleaseError::Expired(LossReason::Deadline))
        );
        assert!(shared.queue.is_empty());
    }
}
