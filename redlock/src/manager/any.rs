//! Locks any one of several names: a semaphore that is sound over independent nodes.

use super::Redlock;
use crate::lock::{LockRequest, RequestedNames, RetryPolicy};

impl Redlock {
    /// Requests a lock on any one of `names`, waiting until one is free. This works like a
    /// semaphore, because only as many clients can hold a lock at once as there are names. Call
    /// [`resource`](crate::Lease::resource) to find out which name you got.
    ///
    /// Each name is an ordinary lock with its own tokens, so you can take one out of use by calling
    /// [`lock`](Self::lock) on it. The request accepts the same options as `lock`.
    ///
    /// The request starts at a random name, wakes up when any of the names is released, and never
    /// keeps more than one. Tasks within a process are served roughly in the order they asked, and
    /// processes take turns.
    ///
    /// You must pass between 1 and [64](crate::MAX_ANY_NAMES) distinct names, or the request fails
    /// with [`InvalidResource`](crate::LockError::InvalidResource).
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
        self.request(any_of_names(names), RetryPolicy::Wait(self.shared.wait))
    }

    /// Requests a lock like [`lock_any`](Self::lock_any), but without waiting. It tries each name
    /// once in turn, and then retries any ties as [`try_lock`](Self::try_lock) does. If every name
    /// is held, the error reports the one whose lease ends first.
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
        self.request(any_of_names(names), RetryPolicy::TiesOnly)
    }
}

fn any_of_names(names: impl IntoIterator<Item = impl AsRef<str>>) -> RequestedNames {
    let names = names.into_iter().map(|name| name.as_ref().to_owned());
    RequestedNames::Any(names.collect())
}
