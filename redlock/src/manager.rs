//! The lock manager and its operations.

// NOTE: keep these two first, because rustdoc lists methods in the order of their modules.
pub(crate) mod builder;
mod locking;

pub(crate) mod distribute;
pub(crate) mod inspect;
pub(crate) mod into_nodes;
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
use crate::error::{Cause, NodeFailure};
use crate::node::Request;
use crate::protocol::fencing::FencingToken;
use crate::shared::Shared;

/// How often [`Redlock::close`] and [`Redlock::ready`] poll the status of the nodes.
const NODE_STATUS_POLL_INTERVAL: Duration = Duration::from_millis(1);

/// A lock manager over N independent nodes. It is cheap to clone, and clones share their
/// connections and queues.
///
/// Locks are not reentrant, so a task that locks the same name twice ends up waiting for itself.
///
/// Connections and renewals run on a background thread, so a lease is renewed even while your code
/// blocks. After a `fork`, the child process must build its own manager.
///
/// Dropping the last handle blocks for up to the node timeout, until the connected nodes have
/// responded to all releases. A program that drops its guard and returns from `main` therefore
/// leaves no lock keys behind.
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
    /// The `max_hold` of requests that do not set their own.
    max_hold: Option<Duration>,
}

impl Redlock {
    /// Waits up to `timeout` for a quorum of nodes to be ready to vote, and returns whether that
    /// happened. If it returns `false`, [`node_status`](Self::node_status) tells you why. Freshly
    /// started nodes do not vote until the [restart guard](crate::RestartGuard) ends, which takes
    /// about 11 s by default.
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
        nodes.start_round(|_| {
            Some(Request::Info {
                max_ttl: Some(nodes.limits.max_ttl),
            })
        });
        let is_ready = || {
            let has_quorum = nodes.has_voting_quorum();
            if !has_quorum && !self.votes().has_quorum() {
                self.shared.log_restart_guard_wait(&self.node_failures());
            }
            has_quorum
        };
        wait_until(timeout, is_ready).await
    }

    /// Returns the name of each node, in the configured order, along with the reason if it is not
    /// currently voting on new locks. This does not send a request.
    ///
    /// Call [`ready`](Self::ready) first, because connections are only opened by the first request.
    /// Until a connection attempt has finished, a node reports no reason even if its server is
    /// down.
    pub fn node_status(&self) -> Vec<(String, Option<Cause>)> {
        self.shared.nodes.ineligibility_causes().collect()
    }

    /// Returns the nodes that are not currently voting on new locks, each with the cause and advice
    /// on what to change. This does not send a request.
    ///
    /// As with [`node_status`](Self::node_status), call [`ready`](Self::ready) first, because the
    /// list is empty until the first request.
    pub fn node_failures(&self) -> Vec<NodeFailure> {
        self.shared
            .nodes
            .ineligibility_failures()
            .flatten()
            .collect()
    }

    /// Returns up to `most` of the leases that this manager currently holds, in no particular
    /// order. This does not send a request.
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
            .valid_leases(most)
            .into_iter()
            .filter_map(|lease| {
                let remaining = lease.remaining_validity(now)?;
                Some(HeldLease {
                    keys: lease.claim().keys().to_vec(),
                    fence: lease.fence(),
                    remaining,
                })
            });
        held.collect()
    }

    /// Waits up to `timeout` for every reachable node to respond to all releases, and returns
    /// `true` if they have done so and form a quorum. Call this at the end of an async `main` if
    /// you keep the manager in a `static`, which is never dropped.
    ///
    /// This method does not release any guards, so end the tasks that hold them first. Otherwise
    /// their keys outlive the process by up to one ttl. If locks are still held, it logs a warning
    /// that says how many, but they do not affect the return value.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe, because it only waits.
    pub async fn close(&self, timeout: Duration) -> bool {
        self.shared.queue.end_kept_turns();
        let has_released = wait_until(timeout, || self.shared.nodes.are_releases_delivered()).await;
        let guards = self.leases(usize::MAX).len();
        if guards > 0 {
            tracing::warn!(
                guards,
                "`close` does not release guards; drop them first, or their keys will stay on the \
                 nodes for up to one ttl"
            );
        }
        has_released
    }
}

/// Waits up to `timeout` for `condition` to hold, and returns whether it did. This has to poll,
/// because a [`Node`](crate::Node) only reports its status when asked.
async fn wait_until(timeout: Duration, condition: impl Fn() -> bool) -> bool {
    let met = async {
        while !condition() {
            tokio::time::sleep(NODE_STATUS_POLL_INTERVAL).await;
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

/// A held lease, as listed by [`Redlock::leases`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct HeldLease {
    /// The locked keys, including the key prefix.
    pub keys: Vec<String>,
    /// The fencing token.
    pub fence: FencingToken,
    /// The remaining validity.
    pub remaining: Duration,
}
