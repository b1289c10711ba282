//! Locks any one of several names: a semaphore that is sound over independent nodes.

use super::Redlock;
use crate::lock::{LockRequest, Patience, Wanted};

impl Redlock {
    /// Requests a lock on the first of `names` that is free, and waits for one. So at most as many
    /// clients work at a time as there are names. [`resource`](crate::Lease::resource) says which
    /// name it is.
    ///
    /// Each name is an ordinary lock with its own tokens, so [`lock`](Self::lock) on one of them
    /// takes it out of use. The request begins at a random name, and a release of any name wakes
    /// it. It never keeps two. Tasks of one process are served in about the order in which they
    /// asked, and processes take turns. The request has the options of `lock`.
    ///
    /// It fails with [`InvalidResource`](crate::LockError::InvalidResource) unless there are 1 to
    /// [64](crate::MAX_ANY_NAMES) different names.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// let first = redlock.lock_any(["gpu:0", "gpu:1"]).await?;
    /// let second = redlock.lock_any(["gpu:0", "gpu:1"]).await?;
    /// println!("rendering on {} and {}", first.resource(), second.resource());
    /// assert_ne!(first.resource(), second.resource());
    /// # Ok(()) }
    /// ```
    pub fn lock_any(&self, names: impl IntoIterator<Item = impl AsRef<str>>) -> LockRequest {
        self.request(any(names), Patience::Wait(self.shared.wait))
    }

    /// Requests a lock like [`lock_any`](Self::lock_any), without waiting: it makes one
    /// attempt for each name, one after another, and then retries ties like
    /// [`try_lock`](Self::try_lock). If all are held, the error names the one whose
    /// lease ends first.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// let slots = || (0..2).map(|slot| format!("export:{slot}"));
    /// let busy = [redlock.try_lock_any(slots()).await?, redlock.try_lock_any(slots()).await?];
    /// assert!(redlock.try_lock_any(slots()).await.unwrap_err().is_contended());
    /// # drop(busy);
    /// # Ok(()) }
    /// ```
    pub fn try_lock_any(&self, names: impl IntoIterator<Item = impl AsRef<str>>) -> LockRequest {
        self.request(any(names), Patience::Try)
    }
}

fn any(names: impl IntoIterator<Item = impl AsRef<str>>) -> Wanted {
    let names = names.into_iter().map(|name| name.as_ref().to_owned());
    Wanted::Any(names.collect())
}
