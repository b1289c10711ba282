//! The lock manager and its operations.

mod any;
pub(crate) mod builder;
mod eviction;
mod former_names;
pub(crate) mod inspect;
pub(crate) mod list;
pub(crate) mod lock_state;
pub(crate) mod preflight;
pub(crate) mod votes;
mod warnings;
pub(crate) mod watch;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use crate::background;
use crate::error::{Cause, LockError, NodeFailure};
use crate::lock::{Guard, LockRequest, Patience, Wanted};
use crate::node::Request;
use crate::protocol::fencing::FencingToken;
use crate::protocol::resource::Resource;
use crate::shared::Shared;

/// How often [`Redlock::close`] and [`Redlock::ready`] look at the nodes' state.
const LOOK: Duration = Duration::from_millis(1);

/// A lock manager over N independent nodes. Clones share connections and queues, and are cheap.
///
/// Locks are not reentrant: a task that locks a name twice waits for itself.
///
/// Connections and renewals run on a background thread, so a guard is renewed while its caller
/// blocks. Dropping the last handle waits until connected nodes have responded to all releases, at
/// most the node timeout: a program that drops its guard and returns from `main` leaves no key.
/// After a `fork`, the child must build its own manager.
///
/// ```
/// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use redlock::Redlock;
///
/// let redlock = Redlock::builder().nodes(["redis://localhost"]).build()?;
/// # let redlock = Redlock::builder().node(redlock::SimNode::new("a")).build()?;
/// let guard = redlock.lock("order:42").await?;
/// assert!(guard.is_valid());
/// guard.release().await?;
/// # Ok(()) }
/// ```
#[derive(Clone)]
pub struct Redlock {
    shared: Arc<Shared>,
    /// The configured `max_ttl`. An observer's limits have zero in its place.
    max_ttl: Duration,
    /// The `max_hold` of requests that do not set their own.
    max_hold: Option<Duration>,
}

impl Redlock {
    /// Requests a lock, and waits for it. Await the request, or set its options first.
    ///
    /// By default the request gives up after about 16 seconds. [`wait`](LockRequest::wait) changes
    /// that, and `wait(None)` waits until the lock is free.
    ///
    /// Nodes keep a small token counter for each name, usually for a minute after its lease; see
    /// [`remember_tokens`](crate::Builder::remember_tokens).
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
        self.request(
            Wanted::All(resource.into()),
            Patience::Wait(self.shared.wait),
        )
    }

    /// Requests a lock without waiting for its holder. That usually takes one attempt.
    ///
    /// Clients that ask at the same moment can split the nodes, so that none of them gets a quorum.
    /// After such a tie, the request tries again up to four times, for up to two more seconds.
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
        self.request(Wanted::All(resource.into()), Patience::Try)
    }

    /// Requests a shared lock: many readers hold it together, or one writer holds it with
    /// [`lock`](Self::lock). It has the same options.
    ///
    /// New readers wait behind a waiting writer, and the writer waits until the present readers are
    /// done. So a task that has the shared lock and asks for the same name again may wait for
    /// itself.
    ///
    /// The [token](crate::Lease::fence) is larger than every earlier writer's token, and other
    /// readers may have the same one. So store nothing. Compare it with the token that is stored
    /// with the data: a larger one there means that this lease is over.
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
        self.lock(resource).shared()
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
        self.try_lock(resource).shared()
    }

    /// Acquires a lock like [`lock`](Self::lock), for programs without async. Blocks the thread at
    /// most as long as the builder's [`wait`](crate::Builder::wait), by default about 16 seconds.
    /// The lease is renewed until the guard is dropped.
    ///
    /// This is short for `lock(resource).blocking()`. [`LockRequest::blocking`] works for every
    /// request.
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
    /// As [`lock`](Self::lock).
    ///
    /// # Panics
    ///
    /// In async code, where it would block other tasks.
    pub fn blocking_lock(&self, resource: impl Into<Resource>) -> Result<Guard, LockError> {
        self.lock(resource).blocking()
    }

    /// Waits until a quorum of nodes votes, at most `timeout`. False if it does not: see
    /// [`node_status`](Self::node_status). Fresh nodes vote after the [restart
    /// guard](crate::RestartGuard), about 11 s by default.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// assert!(redlock.ready(std::time::Duration::from_secs(20)).await);
    /// # Ok(()) }
    /// ```
    pub async fn ready(&self, timeout: Duration) -> bool {
        let nodes = &self.shared.nodes;
        // Send `INFO` to every node, because a connection opens only with its first request.
        nodes.ask(|_| {
            Some(Request::Info {
                max_ttl: Some(nodes.limits.max_ttl),
            })
        });
        let is_ready = || {
            let has_quorum = nodes.has_quorum();
            if !has_quorum && !self.votes().has_quorum() {
                self.shared.log_quarantine(&self.node_failures());
            }
            has_quorum
        };
        wait_until(timeout, is_ready).await
    }

    /// Returns each node's name, and the reason if it does not vote on new locks now. The nodes
    /// are in the configured order. Sends no request.
    ///
    /// Call [`ready`](Self::ready) first. Connections open with the first request, and a node shows
    /// no reason until an attempt to connect has ended, even if its server is dead.
    pub fn node_status(&self) -> Vec<(String, Option<Cause>)> {
        self.shared.nodes.ineligible().collect()
    }

    /// Returns the nodes that do not vote on new locks now, each with its cause and what to change.
    /// Sends no request.
    ///
    /// Call [`ready`](Self::ready) first, as for [`node_status`](Self::node_status): the list is
    /// empty before the first request.
    pub fn node_failures(&self) -> Vec<NodeFailure> {
        self.shared.nodes.rejections().flatten().collect()
    }

    /// Returns the leases that this manager holds now, at most `most` of them, in any order. Sends
    /// no request.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// let guard = redlock.lock("order:42").await?;
    /// let held = redlock.leases(10);
    /// assert_eq!((held[0].keys[0].as_str(), held[0].fence), ("order:42", guard.fence()));
    /// guard.release().await?;
    /// assert!(redlock.leases(10).is_empty());
    /// # Ok(()) }
    /// ```
    pub fn leases(&self, most: usize) -> Vec<HeldLease> {
        let now = self.shared.nodes.clock.now();
        let held = self
            .shared
            .renewals
            .leases(most)
            .into_iter()
            .filter_map(|lease| {
                let remaining = lease.remaining(now)?;
                Some(HeldLease {
                    keys: lease.claim().keys().to_vec(),
                    fence: lease.fence(),
                    remaining,
                })
            });
        held.collect()
    }

    /// Waits until every reachable node has responded to all releases, at most `timeout`. True if
    /// these nodes are a quorum. Call this at the end of an async `main` if the manager is in a
    /// `static`, which is never dropped.
    ///
    /// It releases no guard. If locks are still held, it logs a warning with their number, and the
    /// result is the same. Their keys outlive the process by up to one ttl, so first end the tasks
    /// that have guards.
    ///
    /// # Cancel safety
    ///
    /// Cancel-safe: it only waits.
    pub async fn close(&self, timeout: Duration) -> bool {
        let has_released = wait_until(timeout, || self.shared.nodes.has_released()).await;
        let guards = self.leases(usize::MAX).len();
        if guards > 0 {
            tracing::warn!(
                guards,
                "`close` releases no guard: drop the guards first, or their keys stay for a ttl"
            );
        }
        has_released
    }

    fn request(&self, wanted: Wanted, patience: Patience) -> LockRequest {
        let request = LockRequest::new(&self.shared, wanted, patience);
        match self.max_hold {
            Some(max_hold) => request.max_hold(max_hold),
            None => request,
        }
    }
}

/// Waits for `condition`, at most `timeout`. True if it was met. It polls, because a
/// [`Node`](crate::Node) reports its status only when asked.
async fn wait_until(timeout: Duration, condition: impl Fn() -> bool) -> bool {
    let met = async {
        while !condition() {
            tokio::time::sleep(LOOK).await;
        }
    };
    background::with_timers(async { tokio::time::timeout(timeout, met).await.is_ok() }).await
}

impl fmt::Debug for Redlock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<_> = self.shared.nodes.names().collect();
        f.debug_struct("Redlock")
            .field("nodes", &names)
            .finish_non_exhaustive()
    }
}

/// One held lease, as listed by [`Redlock::leases`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct HeldLease {
    /// The locked keys: prefix and name.
    pub keys: Vec<String>,
    /// The fencing token.
    pub fence: FencingToken,
    /// The remaining validity.
    pub remaining: Duration,
}
