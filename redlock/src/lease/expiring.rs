//! Tells the holder that its lease is about to end.

use std::time::Duration;

use super::Lease;
use crate::background;

/// Timers stop while a computer sleeps, so the validity is checked at least this often.
const RECHECK: Duration = Duration::from_millis(250);

impl Lease {
    /// Resolves when no more than `margin` of the validity is left, or the lease is over. Work can
    /// then stop in good order while it still has the lock. [`lost`](Self::lost) is too late for
    /// that.
    ///
    /// The validity runs low when renewals fail or are switched off, and at the end of
    /// [`max_hold`](crate::LockRequest::max_hold). A sudden loss, such as a deleted key, gives no
    /// warning: check [`validity`](Self::validity) to see what is left. Renewals go on, so the
    /// lease may still recover.
    ///
    /// Choose a `margin` of at most half the ttl. A healthy lease is renewed when about two thirds
    /// of its ttl are left, so a larger margin may be reached although nothing is wrong. If the
    /// ttl is a second or more, a renewal is tried at least twice before half of it is left.
    ///
    /// Any number of tasks may wait. The future does not keep the lease alive.
    ///
    /// # Cancel safety
    ///
    /// Cancel-safe: it only watches.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// # async fn import_rows() { std::future::pending().await }
    /// # async fn save_progress() {}
    /// use std::time::Duration;
    ///
    /// let guard = redlock.lock("import").max_hold(Duration::from_secs(60)).await?;
    /// tokio::select! {
    ///     () = import_rows() => {}
    ///     () = guard.expiring(Duration::from_secs(3)) => {
    ///         if guard.is_valid() {
    ///             save_progress().await;
    ///         }
    ///     }
    /// }
    /// guard.release().await?;
    /// # Ok(()) }
    /// ```
    pub fn expiring(&self, margin: Duration) -> impl Future<Output = ()> + Send + use<> {
        let lease = self.clone();
        background::with_timers(async move {
            loop {
                let spare = lease.validity().saturating_sub(margin);
                if spare.is_zero() {
                    return;
                }
                let _ = tokio::time::timeout(spare.min(RECHECK), lease.lost()).await;
            }
        })
    }
}
