//! Errors, one enum per operation. Outage, contention, loss and bad input are never mixed.

mod config;
mod node;

use std::time::Duration;

pub use self::config::ConfigError;
pub(crate) use self::node::TOOK_OVER;
pub use self::node::{Cause, NodeError, NodeFailure, join_failures};
use crate::protocol::limits::TtlProblem;
use crate::protocol::resource::{InvalidName, MAX_NAME, MOST_READERS, default_owner};

/// Why a lock was not acquired.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LockError {
    /// Another client holds the resource, or several have kept asking for it at the same moment.
    #[error(
        "{}`{resource}` {}",
        if *has_several_names { "one of " } else { "" },
        if *is_tie {
            tied(*retry_after)
        } else {
            held(&who(holder.as_deref(), *is_own), *retry_after, *never_expires, *too_many_readers)
        }
    )]
    #[non_exhaustive]
    Contended {
        /// The requested resource.
        resource: String,
        /// The rest of the holder's lease, or `max_ttl` if the key never expires. It is an upper
        /// bound if the holder releases, and says nothing if the holder renews. If several clients
        /// have blocked each other, it is a random pause of at most a second.
        retry_after: Duration,
        /// The [owner](crate::Builder::owner) of the lock, or the value if another kind of client
        /// has set it. `None` if no client is known to hold a quorum of nodes, for example because
        /// several ask at the same moment.
        holder: Option<String>,
        /// Whether keys that never expire leave no quorum. Such a key is no lease, and may be data
        /// of an application, so the message does not show it.
        never_expires: bool,
        /// Whether a reader was rejected because 256 processes read already.
        too_many_readers: bool,
        /// Whether `resource` has several names, of which some may be free.
        #[doc(hidden)]
        has_several_names: bool,
        /// Whether the holder is a lease of the same manager.
        #[doc(hidden)]
        is_own: bool,
        /// Whether the request lost to competing attempts rather than to a holder.
        #[doc(hidden)]
        is_tie: bool,
    },
    /// No quorum of nodes granted the lock, because nodes did not respond or do not vote.
    #[error(
        "no quorum of lock nodes granted `{resource}`: {}{}",
        list(nodes),
        hint_for_tests(nodes)
    )]
    #[non_exhaustive]
    Unavailable {
        /// The requested resource.
        resource: String,
        /// Each node that failed, with its own cause.
        nodes: Vec<NodeFailure>,
        /// Whether no retry can succeed until settings change, for example a password.
        is_lasting: bool,
    },
    /// The lock was not free within the time to wait.
    #[error("`{resource}` was not acquired within {waited:.1?}: {last}")]
    #[non_exhaustive]
    TimedOut {
        /// The requested resource.
        resource: String,
        /// How long the caller waited.
        waited: Duration,
        /// Why the last round failed.
        last: Box<LockError>,
    },
    /// The ttl cannot make a lease. No I/O was done unless the problem is
    /// [`UsedUp`](TtlProblem::UsedUp).
    #[error("ttl of {ttl:?} is invalid: {problem}")]
    #[non_exhaustive]
    InvalidTtl {
        /// The requested ttl.
        ttl: Duration,
        /// What is wrong with it.
        problem: TtlProblem,
    },
    /// The `max_hold` is zero. No I/O was done.
    #[error("max_hold of zero is invalid: it must be above zero")]
    InvalidMaxHold,
    /// Too few tokens are left above the requested floor. No I/O was done.
    #[error(
        "fence_floor of {floor} is invalid: at most {} is allowed",
        crate::protocol::fencing::MAX_FENCE_FLOOR
    )]
    #[non_exhaustive]
    InvalidFenceFloor {
        /// The requested floor.
        floor: u64,
    },
    /// The resource cannot be locked. No I/O was done.
    #[error("resource `{resource}` is invalid: {reason}")]
    #[non_exhaustive]
    InvalidResource {
        /// The resource, shortened.
        resource: String,
        /// What is wrong with it, and what is allowed.
        reason: String,
    },
    /// The request's owner would make the lock's value hard to read. No I/O was done.
    #[error("owner `{owner}` is invalid: at most 128 printable ASCII characters are allowed")]
    #[non_exhaustive]
    InvalidOwner {
        /// The owner given, shortened.
        owner: String,
    },
}

/// Why [`Redlock::list`](crate::Redlock::list) has no list.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ListError {
    /// No quorum of nodes could scan its keys, so a held lock might be missed.
    #[error("no quorum of lock nodes could scan: {}", list(nodes))]
    #[non_exhaustive]
    Unavailable {
        /// Each node that failed, with its own cause.
        nodes: Vec<NodeFailure>,
    },
    /// The prefix is longer than any name. No I/O was done.
    #[error("prefix `{prefix}` is invalid: at most {} bytes are allowed", MAX_NAME)]
    #[non_exhaustive]
    InvalidPrefix {
        /// The prefix given, shortened.
        prefix: String,
    },
}

/// Why a lease was not extended.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ExtendError {
    /// The lease is over and cannot come back.
    #[error("the lease is lost: {0}")]
    Lost(LossReason),
    /// No quorum of nodes responded in time. The lease stays as it was; a retry may succeed.
    #[error("no quorum of lock nodes responded: {}", list(nodes))]
    #[non_exhaustive]
    Unavailable {
        /// Each node that failed, with its own cause.
        nodes: Vec<NodeFailure>,
    },
    /// The new ttl is invalid. The lease stays as it was.
    #[error("ttl of {ttl:?} is invalid: {problem}")]
    #[non_exhaustive]
    InvalidTtl {
        /// The requested ttl.
        ttl: Duration,
        /// What is wrong with it.
        problem: TtlProblem,
    },
}

/// Why [`LockRequest::run`](crate::LockRequest::run) has no value.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RunError {
    /// The lock was not acquired. The work never started.
    #[error(transparent)]
    Lock(#[from] LockError),
    /// The lease was lost. The work was cancelled, or it ended after the loss.
    #[error("the lease was lost during the work: {0}")]
    Lost(LossReason),
}

/// Why a release came too late.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ReleaseError {
    /// The lease was over before the release, so another client may have had the lock meanwhile.
    #[error("the lease was lost before its release: {0}")]
    Expired(LossReason),
}

/// Why a lease ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum LossReason {
    /// Its validity ran out before a renewal succeeded.
    #[error("its validity ran out")]
    Deadline,
    /// So many nodes lost the lease that no quorum can hold it.
    #[error("a quorum of nodes no longer holds it")]
    Quorum,
    /// It was held for as long as its `max_hold` allows.
    #[error("it was held for as long as allowed")]
    MaxHold,
    /// Its guard released it.
    #[error("it was released")]
    Released,
}

impl LockError {
    /// Whether another client holds the lock, or held it until the time to wait was over. Clients
    /// that keep blocking each other count too. Otherwise the nodes or the request are the
    /// reason.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// let guard = redlock.lock("order:42").await?;
    /// let error = redlock.try_lock("order:42").await.unwrap_err();
    /// assert!(error.is_contended());
    /// # guard.release().await?;
    /// # Ok(()) }
    /// ```
    pub fn is_contended(&self) -> bool {
        matches!(self.reason(), Self::Contended { .. })
    }

    /// Returns when the lock is free if its holder neither renews nor releases, or when restarted
    /// nodes vote again. After repeated ties between clients, it is a short random pause. `None` if
    /// the time is unknown, or if the request can never succeed.
    pub fn retry_after(&self) -> Option<Duration> {
        match self.reason() {
            Self::Contended { retry_after, .. } => Some(*retry_after),
            Self::Unavailable { nodes, .. } => {
                let remaining = |node: &NodeFailure| match node.cause {
                    Cause::Quarantined { remaining } => Some(remaining),
                    _ => None,
                };
                nodes.iter().filter_map(remaining).max()
            }
            _ => None,
        }
    }

    fn reason(&self) -> &Self {
        match self {
            Self::TimedOut { last, .. } => last.reason(),
            other => other,
        }
    }
}

impl RunError {
    /// Whether the work never started because another client holds the lock. False for a lease
    /// that was lost.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// let guard = redlock.lock("report").await?;
    /// let error = redlock.try_lock("report").run(async |_lease| ()).await.unwrap_err();
    /// assert!(error.is_contended());
    /// assert!(error.retry_after().is_some());
    /// # guard.release().await?;
    /// # Ok(()) }
    /// ```
    pub fn is_contended(&self) -> bool {
        matches!(self, Self::Lock(error) if error.is_contended())
    }

    /// Returns [`LockError::retry_after`] if the work never started. `None` for a lease that was
    /// lost, because a part of the work may be done.
    pub fn retry_after(&self) -> Option<Duration> {
        match self {
            Self::Lock(error) => error.retry_after(),
            Self::Lost(_) => None,
        }
    }
}

/// Lets one error type serve a function that locks and releases:
///
/// ```
/// async fn pay(redlock: &redlock::Redlock) -> Result<(), redlock::RunError> {
///     let guard = redlock.try_lock("order:42").await?;
///     guard.release().await?;
///     Ok(())
/// }
/// ```
impl From<ReleaseError> for RunError {
    fn from(error: ReleaseError) -> Self {
        match error {
            ReleaseError::Expired(reason) => Self::Lost(reason),
        }
    }
}

impl From<InvalidName> for LockError {
    fn from(InvalidName { name, reason }: InvalidName) -> Self {
        Self::InvalidResource {
            resource: name,
            reason,
        }
    }
}

fn who(holder: Option<&str>, is_own: bool) -> String {
    match holder {
        Some(owner) if is_own => format!("this process ({owner})"),
        // Another manager of this process has this owner, and so has a container after its restart.
        Some(owner) if owner == default_owner() => {
            format!("this process, or one with the same host name and pid ({owner})")
        }
        Some(owner) => owner.to_owned(),
        None => "another client".to_owned(),
    }
}

fn held(
    holder: &str,
    retry_after: Duration,
    never_expires: bool,
    too_many_readers: bool,
) -> String {
    if too_many_readers {
        return format!(
            "is held by {MOST_READERS} reading processes, which is the limit for one name; \
             a further one waits until one of them is done"
        );
    }
    if never_expires {
        return "has a key that never expires. If it is the lock of another library, wait for its \
            release, because another key would not exclude it. If it is data, \
            `Builder::key_prefix` keeps locks apart"
            .to_owned();
    }
    format!(
        "is held by {holder}; its lease runs another {} unless renewed",
        shown(retry_after)
    )
}

fn tied(retry_after: Duration) -> String {
    format!(
        "was requested by several clients at once, and none reached a quorum; try again in {}",
        shown(retry_after)
    )
}

/// Says how tests avoid the wait, if one of `nodes` has just started.
pub(crate) fn hint_for_tests(nodes: &[NodeFailure]) -> &'static str {
    if nodes.iter().any(NodeFailure::has_just_started) {
        " (in tests, `RestartGuard::Off` skips this wait)"
    } else {
        ""
    }
}

/// Writes a time for people: whole seconds, rounded up, or milliseconds below one second.
pub(crate) fn shown(time: Duration) -> String {
    if time < Duration::from_secs(1) {
        return format!("{} ms", time.as_millis());
    }
    format!("{} s", time.as_millis().div_ceil(1000))
}

pub(crate) fn list(nodes: &[NodeFailure]) -> String {
    join_failures(nodes)
}
