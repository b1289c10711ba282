//! The methods that request a lock.

use super::Redlock;
use crate::error::LockError;
use crate::lock::{Guard, LockRequest, RequestedNames, RetryPolicy};
use crate::protocol::resource::Resource;

impl Redlock {
    /// Requests a lock, waiting for it if it is taken. You can await the request directly, or set
    /// its options first.
    ///
    /// By default, the request gives up after about 16 seconds. Use [`wait`](LockRequest::wait) to
    /// change the limit, or `wait(None)` to wait until the lock is free.
    ///
    /// Waiting tasks and processes get the lock in the order of their arrival, with the exceptions
    /// that [the safety page](crate::safety#the-order-of-waiters) lists.
    ///
    /// The nodes keep a small token counter for each name, usually for a minute after its lease
    /// ends. See [`remember_tokens`](crate::Builder::remember_tokens) for details.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// use std::time::Duration;
    ///
    /// // All or nothing. The order of the names does not matter.
    /// let guard = redlock.lock(["sku:1", "sku:2"]).wait(Duration::from_secs(1)).await?;
    /// # guard.release().await?;
    /// # Ok(()) }
    /// ```
    pub fn lock(&self, resource: impl Into<Resource>) -> LockRequest {
        self.new_lock_request(
            RequestedNames::All(resource.into()),
            RetryPolicy::Wait(self.shared.wait),
        )
    }

    /// From now on, lets waiting requests line up behind other processes with their first attempt.
    /// This exists for the `redlock` command, which would never learn that a name is contended.
    #[doc(hidden)]
    pub fn always_line_up(&self) {
        self.shared.queue.always_line_up();
    }

    /// Requests a lock, failing instead of waiting if it is already held.
    ///
    /// This usually takes a single attempt. However, clients that ask at the same moment can split
    /// the nodes between them so that none gets a quorum. After such a tie, the request retries up
    /// to four times, which takes up to two more seconds.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// use redlock::LockError;
    ///
    /// let guard = redlock.try_lock("order:42").await?;
    /// match redlock.try_lock("order:42").await {
    ///     Err(LockError::Contended { retry_after, .. }) => println!("its lease runs another {retry_after:?}"),
    ///     other => unreachable!("{other:?}"),
    /// }
    /// # guard.release().await?;
    /// # Ok(()) }
    /// ```
    pub fn try_lock(&self, resource: impl Into<Resource>) -> LockRequest {
        self.new_lock_request(RequestedNames::All(resource.into()), RetryPolicy::TRY_LOCK)
    }

    /// Requests a shared lock, which many readers can hold at once. A writer calls
    /// [`lock`](Self::lock) to hold the name alone. Both requests take the same options.
    ///
    /// A writer waits for the current readers to finish, and new readers queue behind it. As a
    /// result, a task that already holds the shared lock and asks for the same name again may end
    /// up waiting for itself.
    ///
    /// A reader's [token](crate::Lease::fence) is larger than that of every earlier writer, but
    /// other readers may have the same one, so do not store it. Instead, compare it with the token
    /// stored with the data. If the stored token is larger, your lease is over.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// let (one, other) = tokio::join!(redlock.lock_shared("catalog"), redlock.lock_shared("catalog"));
    /// let readers = [one?, other?];
    /// assert!(redlock.try_lock("catalog").await.unwrap_err().is_contended());
    ///
    /// drop(readers);
    /// let writer = redlock.lock("catalog").await?;
    /// # writer.release().await?;
    /// # Ok(()) }
    /// ```
    pub fn lock_shared(&self, resource: impl Into<Resource>) -> LockRequest {
        self.lock(resource).with_shared_access()
    }

    /// Requests a [shared lock](Self::lock_shared) without waiting, like
    /// [`try_lock`](Self::try_lock).
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// let writer = redlock.lock("catalog").await?;
    /// assert!(redlock.try_lock_shared("catalog").await.unwrap_err().is_contended());
    /// # writer.release().await?;
    /// # Ok(()) }
    /// ```
    pub fn try_lock_shared(&self, resource: impl Into<Resource>) -> LockRequest {
        self.try_lock(resource).with_shared_access()
    }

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
        self.new_lock_request(any_of_names(names), RetryPolicy::Wait(self.shared.wait))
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
        self.new_lock_request(any_of_names(names), RetryPolicy::TRY_LOCK)
    }

    /// Acquires a lock like [`lock`](Self::lock), but in synchronous code. It blocks the thread for
    /// at most the builder's [`wait`](crate::Builder::wait), which is about 16 seconds by default.
    /// The lease is renewed until you drop the guard.
    ///
    /// This is shorthand for `lock(resource).blocking()`. You can call [`LockRequest::blocking`] on
    /// any other request too.
    ///
    /// ```
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// let guard = redlock.blocking_lock("order:42")?;
    /// assert!(guard.is_valid());
    /// drop(guard);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Returns the same errors as [`lock`](Self::lock).
    ///
    /// # Panics
    ///
    /// Panics if called from async code, where it would block other tasks.
    pub fn blocking_lock(&self, resource: impl Into<Resource>) -> Result<Guard, LockError> {
        self.lock(resource).blocking()
    }

    pub(super) fn new_lock_request(
        &self,
        wanted: RequestedNames,
        retry_policy: RetryPolicy,
    ) -> LockRequest {
        let request = LockRequest::new(&self.shared, wanted, retry_policy);
        match self.max_hold {
            Some(max_hold) => request.max_hold(max_hold),
            None => request,
        }
    }
}

fn any_of_names(names: impl IntoIterator<Item = impl AsRef<str>>) -> RequestedNames {
    let names = names.into_iter().map(|name| name.as_ref().to_owned());
    RequestedNames::Any(names.collect())
}
