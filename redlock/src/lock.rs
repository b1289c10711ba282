//! A lock request: its options, and the ways to run it.

mod acquire;
mod any;
#[expect(
    clippy::result_large_err,
    reason = "attempts often fail under contention, and a box would allocate for each"
)]
mod attempt;
mod errors;
pub(crate) mod guard;
mod settings;
mod trying;
mod waiting;

use std::borrow::Cow;
use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;

use self::acquire::acquire;
pub use self::any::MAX_ANY_NAMES;
pub use self::guard::Guard;
use self::settings::RequestSettings;
pub(crate) use self::settings::RetryPolicy;
use crate::background;
use crate::error::{Cause, LockError, NodeError, NodeFailure, RunError};
use crate::lease::Lease;
use crate::protocol::limits::Access;
use crate::protocol::resource::Resource;
use crate::protocol::truncation::truncate_for_message;
use crate::shared::Shared;

/// A request for a lock. After setting its options, either await it to get a [`Guard`], or call
/// [`run`](Self::run) to do some work under the lock. In synchronous code, call
/// [`blocking`](Self::blocking) instead.
///
/// The request is a future that owns a handle to the manager, so you can spawn or join it directly:
///
/// ```
/// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
/// let first = tokio::spawn(redlock.lock("order:1"));
/// let (second, third) = tokio::join!(redlock.lock("order:2"), redlock.lock("order:3"));
/// let guards = [first.await??, second?, third?];
/// # drop(guards);
/// # Ok(()) }
/// ```
///
/// # Cancel safety
///
/// Dropping the future releases anything it has acquired. On a node that cannot be reached, the key
/// expires after the ttl at the latest.
///
/// # Panics
///
/// Panics if polled in a tokio runtime that was built without timers. On other executors, you do
/// not need a tokio runtime at all.
#[must_use = "nothing is locked until the request is awaited"]
pub struct LockRequest {
    shared: Arc<Shared>,
    /// The first poll moves the names into `acquiring`.
    wanted: Option<RequestedNames>,
    settings: RequestSettings,
    /// The future that acquires the lock, created by the first poll.
    acquiring: Option<BoxFuture<'static, Result<Guard, LockError>>>,
}

/// The names that a request asks for.
#[derive(Clone, Debug)]
pub(crate) enum RequestedNames {
    /// Lock all of the names, or none of them.
    All(Resource),
    /// Lock any one of the names.
    Any(Vec<String>),
}

impl LockRequest {
    pub(crate) fn new(
        shared: &Arc<Shared>,
        wanted: RequestedNames,
        retry_policy: RetryPolicy,
    ) -> Self {
        Self {
            shared: Arc::clone(shared),
            wanted: Some(wanted),
            settings: RequestSettings::new(&shared.nodes.limits, retry_policy),
            acquiring: None,
        }
    }

    pub(crate) fn with_shared_access(mut self) -> Self {
        self.settings.options.access = Access::Shared;
        self
    }

    /// Checks the options, without any request.
    pub(crate) fn check_settings(self) -> Result<(), LockError> {
        self.settings.validated(&self.shared.nodes.limits).map(drop)
    }

    /// Sets the lease time. Defaults to the builder's [`ttl`](crate::Builder::ttl).
    pub fn ttl(mut self, ttl: Duration) -> Self {
        self.settings.options.ttl = ttl;
        self
    }

    /// Sets how long to wait for the lock. Pass `None` to wait forever. Defaults to the builder's
    /// [`wait`](crate::Builder::wait).
    ///
    /// If time runs out during a round, the round is allowed to finish. A last round may also
    /// start then, if only a slow node can grant the lock. Either takes at most the node timeout.
    /// Setting this option makes even a [`try_lock`](crate::Redlock::try_lock) wait.
    pub fn wait(mut self, wait: impl Into<Option<Duration>>) -> Self {
        self.settings.retry_policy = RetryPolicy::Wait(wait.into());
        self
    }

    /// Sets whether the lease is renewed for as long as you keep the guard. The default is `true`.
    ///
    /// Without renewal, another client can take the lock after the ttl, even though you still have
    /// the guard.
    pub fn renew(mut self, renew: bool) -> Self {
        self.settings.options.renew = renew;
        self
    }

    /// Limits how long the lock may be held, including renewals. Defaults to the builder's
    /// [`max_hold`](crate::Builder::max_hold).
    ///
    /// When the limit is reached, the lease is lost with the reason
    /// [`MaxHold`](crate::LossReason::MaxHold). Its keys remain until the guard is dropped or they
    /// expire, so if the holder is stuck, other clients may have to wait up to one more ttl. They
    /// then get the lock even if the holder is still working. [`run`](Self::run) cancels the work
    /// at the limit.
    pub fn max_hold(mut self, max_hold: Duration) -> Self {
        self.settings.options.max_hold = Some(max_hold);
        self
    }

    /// Keeps the resource locked for at least `time` after it is acquired, even if you release the
    /// guard sooner or the process exits. Use this to make a short job run only once when several
    /// hosts start it at different times. The default is zero.
    ///
    /// `time` can be up to a week, or up to [`max_ttl`](crate::Builder::max_ttl) for a reader. The
    /// ttl is raised to cover `time`, but never beyond `max_ttl`. If `time` is longer than that, a
    /// quorum of nodes extends the key before the request succeeds, which costs one more round
    /// trip. The lease itself is valid and renewed as usual.
    ///
    /// The resource becomes free early if a quorum of nodes lacks the key, for example after they
    /// restart without their data. If `time` is longer than `max_ttl`, [`Guard::release`] tries to
    /// copy the key to any reachable nodes that lack it.
    ///
    /// For such a job, hold the lock from the first host's start until the last has given up
    /// waiting, but for less than the interval between runs. Avoid `try_lock`, because every
    /// host would give up if the nodes stalled for a moment. Also set [`max_hold`](Self::max_hold),
    /// or a job that hangs keeps its lock, and every later run is skipped.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// use std::time::Duration;
    ///
    /// let (wait, hold) = (Duration::from_secs(30), Duration::from_mins(10));
    /// let guard = redlock.lock("report").wait(wait).hold_at_least(hold).await?;
    /// guard.release().await?;
    ///
    /// // Another host starts the job a little later, and skips it.
    /// let error = redlock.lock("report").wait(wait).hold_at_least(hold).await.unwrap_err();
    /// assert!(error.is_contended());
    /// # Ok(()) }
    /// ```
    pub fn hold_at_least(mut self, time: Duration) -> Self {
        self.settings.options.at_least = time;
        self
    }

    /// Asks for a token larger than `stored`, the largest token that the protected data has seen.
    /// `stored` must not exceed [`MAX_FENCE_FLOOR`](crate::MAX_FENCE_FLOOR).
    ///
    /// You only need this if your data store rejects a new token, which happens when a client's
    /// clock once ran ahead and the nodes have since lost their counters. You can convert the `i64`
    /// from an SQL column into a token:
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// use redlock::FencingToken;
    ///
    /// let column: i64 = 8_000_000_000_000_000;
    /// let guard = redlock.lock("order:42").fence_floor(FencingToken::try_from(column)?).await?;
    /// assert!(i64::from(guard.fence()) > column);
    /// # Ok(()) }
    /// ```
    pub fn fence_floor(mut self, stored: impl Into<u64>) -> Self {
        self.settings.options.floor = stored.into();
        self
    }

    /// Sets the label that other clients see as the holder of this lock, up to 128 printable ASCII
    /// characters. Defaults to the builder's [`owner`](crate::Builder::owner).
    ///
    /// Because the owner never changes during a lease, a lease with its own owner is never handed
    /// over to another task, or taken over from one.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// let guard = redlock.lock("import").owner("job 17").await?;
    /// assert_eq!(redlock.inspect("import").await.holder().as_deref(), Some("job 17"));
    /// # guard.release().await?;
    /// # Ok(()) }
    /// ```
    pub fn owner(mut self, owner: impl Into<String>) -> Self {
        self.settings.owner = Some(owner.into());
        self
    }

    /// Acquires the lock, runs `work` with the lease, and releases the lock. If the lease is lost,
    /// `work` is cancelled at its next await.
    ///
    /// That does not cancel a task that `work` has started with `tokio::spawn`, so the task keeps
    /// running without the lock. Spawn such tasks on a `tokio::task::JoinSet` that `work` owns,
    /// which aborts them when it is dropped. Nothing can abort a running `spawn_blocking` task, so
    /// let it check [`Lease::is_valid`] between steps.
    ///
    /// `work` must be an async closure, so write `async |lease| { … }` rather than
    /// `|lease| async { … }`. The compiler rejects the second form with "implementation of
    /// `AsyncFnOnce` is not general enough".
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// let work = redlock.lock("report").run(async |_lease| {
    ///     let boxes: u32 = "6".parse()?;
    ///     Ok::<_, std::num::ParseIntError>(boxes * 7)
    /// });
    /// // The first `?` is for errors of the lock, the second for errors of the work.
    /// let total = work.await??;
    /// assert_eq!(total, 42);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// - [`RunError::Lock`] if the lock was not acquired, so the work never started.
    /// - [`RunError::Lost`] if the lease was lost, and the work was cancelled.
    /// - [`RunError::FinishedLate`] if the work ran to its end, but the lease had ended before.
    ///
    /// Work that finishes while its lease is valid always returns its value. If the release then
    /// shows that the nodes had lost the lock, that goes to the log and the metrics.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future cancels the work and releases the lock.
    pub async fn run<T>(self, work: impl AsyncFnOnce(&Lease) -> T) -> Result<T, RunError> {
        let guard = self.await?;
        let lease = Lease::clone(&guard);
        let value = tokio::select! {
            biased;
            reason = guard.lost() => return Err(RunError::Lost(reason)),
            value = work(&lease) => value,
        };
        let loss = lease.loss_reason();
        drop(lease);
        // The work is done, so an error here would only make the caller do it again.
        let _ = guard.release().await;
        loss.map_or(Ok(value), |reason| Err(RunError::FinishedLate(reason)))
    }

    /// Acquires the lock in synchronous code, blocking the thread for as long as `.await` would
    /// wait.
    ///
    /// Outside a tokio runtime, dropping the guard also blocks, for up to the node timeout, until a
    /// quorum has confirmed the release. The lock is therefore free when `main` returns, even if
    /// the manager is in a `static`. Use [`Guard::blocking_release`] if you also want to know
    /// whether the lease was lost.
    ///
    /// ```
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// use std::time::Duration;
    ///
    /// let reader = redlock.lock_shared("catalog").ttl(Duration::from_secs(5)).blocking()?;
    /// assert!(redlock.try_lock("catalog").blocking().unwrap_err().is_contended());
    /// reader.blocking_release()?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Returns the same errors as awaiting the request.
    ///
    /// # Panics
    ///
    /// Panics if called from async code on tokio, where it would block other tasks.
    pub fn blocking(self) -> Result<Guard, LockError> {
        match background::get_or_start_runtime() {
            Ok(runtime) => runtime.block_on(self).map(Guard::into_blocking),
            Err(error) => {
                let error = NodeError::unsent(
                    Cause::Refused,
                    format!("failed to start the background thread: {error}"),
                );
                let nodes = self
                    .shared
                    .nodes
                    .names()
                    .map(|node| NodeFailure::new(node, &error))
                    .collect();
                let label = self.wanted.as_ref().map(RequestedNames::label);
                Err(LockError::unavailable(
                    &label.unwrap_or_default(),
                    nodes,
                    false,
                ))
            }
        }
    }
}

impl Future for LockRequest {
    type Output = Result<Guard, LockError>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Self {
            shared,
            wanted,
            settings,
            acquiring,
        } = self.get_mut();
        let start = || {
            let wanted = wanted.take().expect("only the first poll takes the names");
            acquire(Arc::clone(shared), wanted, settings.clone()).boxed()
        };
        background::with_runtime_context(|| acquiring.get_or_insert_with(start).poll_unpin(cx))
    }
}

impl fmt::Debug for LockRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LockRequest")
            .field("wanted", &self.wanted)
            .finish_non_exhaustive()
    }
}

impl RequestedNames {
    /// Formats the names for errors and logs.
    fn label(&self) -> Cow<'_, str> {
        match self {
            Self::All(resource) => resource.label(),
            Self::Any(names) => truncate_for_message(&names.join(" or ")).into(),
        }
    }
}
