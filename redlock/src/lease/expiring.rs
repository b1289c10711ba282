//! Tells the holder that its lease is about to end.

use std::time::Duration;

use super::Lease;
use crate::background;

/// Timers stop while a computer sleeps, so the validity is checked at least this often.
const CLOCK_CHECK_INTERVAL: Duration = Duration::from_millis(250);

impl Lease {
    /// Waits until at most `margin` of the validity is left, or the lease is over. This gives your
    /// work time to stop cleanly while it still holds the lock, whereas [`lost`](Self::lost) only
    /// resolves once it is too late.
    ///
    /// The validity runs low when renewals fail or are turned off, and as the lease approaches its
    /// [`max_hold`](crate::LockRequest::max_hold). A sudden loss, such as a deleted key, comes
    /// without warning, so check [`validity`](Self::validity) to see how much time you have.
    /// Renewals continue in the meantime, so the lease may still recover.
    ///
    /// Choose a `margin` of at most half the ttl. A healthy lease is renewed when about two thirds
    /// of its ttl remain, so a larger margin may be reached even though nothing is wrong. With a
    /// ttl of a second or more, renewal is attempted at least twice before the halfway point.
    ///
    /// Any number of tasks can wait at once, and waiting does not keep the lease alive.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe, because it only watches the lease.
    ///
    /// # Examples
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// # async fn import_rows() { std::future::pending().await }
    /// # async fn save_progress() {}
    /// use std::time::Duration;
    ///
    /// let guard = redlock.lock("import").max_hold(Duration::from_mins(1)).await?;
    /// tokio::select! {
    ///     () = import_rows() => {}
    ///     () = guard.expiring(Duration::from_secs(3)) => {
    ///         assert!(guard.validity() <= Duration::from_secs(3));
    ///         // The clean-up must end with the lease too, however long it would take.
    ///         tokio::select! {
    ///             biased;
    ///             _ = guard.lost() => {}
    ///             () = save_progress() => {}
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
                let _ = tokio::time::timeout(spare.min(CLOCK_CHECK_INTERVAL), lease.lost()).await;
            }
        })
    }
}
