//! The error types, with one enum per operation. Outages, contention, lost leases and bad input are
//! always separate variants.

mod config;
mod node;

use std::time::Duration;

pub use self::config::ConfigError;
pub(crate) use self::node::FailureKind;
pub use self::node::{Cause, NodeError, NodeFailure, join_failures, join_reasons};
use crate::protocol::limits::TtlProblem;
use crate::protocol::lock_value::default_owner;
use crate::protocol::resource::{InvalidName, MAX_NAME_BYTES, MAX_READERS};

/// The setting that turns the restart guard off, as messages name it.
pub(crate) const RESTART_GUARD_OFF_SETTING: &str = "RestartGuard::Off";

/// Why a lock was not acquired.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LockError {
    /// Another client holds the resource, or several clients kept asking for it at the same moment.
    #[error(
        "{}`{resource}` {}",
        if *has_several_names { "one of " } else { "" },
        if *is_tie {
            tie_message(*retry_after)
        } else if *may_be_data {
            data_message(*retry_after, *never_expires)
        } else if *may_be_waiting_writer {
            writer_message(&describe_holder(holder.as_deref(), false, false), *retry_after)
        } else {
            held_message(
                &describe_holder(holder.as_deref(), *is_shared, *is_own),
                *retry_after,
                *too_many_readers,
            )
        }
    )]
    #[non_exhaustive]
    Contended {
        /// The requested resource.
        resource: String,
        /// The time left on the holder's lease, or `max_ttl` if the key never expires. The lock is
        /// free sooner if the holder releases it, and may stay held indefinitely if the holder
        /// renews it. If several clients blocked each other, this is a random pause of up to a
        /// second.
        retry_after: Duration,
        /// The lock's [owner](crate::Builder::owner), or its raw value if another kind of client
        /// set it. This is `None` if no client is known to hold a quorum of nodes, for example
        /// because several are asking at the same moment. For a reader, it can also be a writer
        /// that is waiting for the lock. It is `an unknown client` if the key `may_be_data`.
        holder: Option<String>,
        /// Whether keys that never expire make a quorum impossible.
        never_expires: bool,
        /// Whether the key may be application data rather than a lock, because it never expires,
        /// or outlives `max_ttl` and was not set by this crate. The error does not show
        /// its value.
        may_be_data: bool,
        /// Whether a reader was rejected because 256 processes already hold the shared lock.
        too_many_readers: bool,
        /// Whether `resource` has several names, of which some may be free.
        #[doc(hidden)]
        has_several_names: bool,
        /// Whether readers hold the lock. `holder` cannot tell, because a writer may have any
        /// owner.
        #[doc(hidden)]
        is_shared: bool,
        /// Whether the holder is a lease of the same manager.
        #[doc(hidden)]
        is_own: bool,
        /// Whether the request lost to competing attempts rather than to a holder.
        #[doc(hidden)]
        is_tie: bool,
        /// Whether a writer has blocked a reader. The nodes reply in the same way whether that
        /// writer holds the lock or waits for it.
        #[doc(hidden)]
        may_be_waiting_writer: bool,
    },
    /// Too few nodes granted the lock, because the others did not respond or are not voting.
    #[error(
        "no quorum of lock nodes granted `{resource}`: {}{}",
        join_failures(nodes),
        hint_for_tests(nodes, guard_off)
    )]
    #[non_exhaustive]
    Unavailable {
        /// The requested resource.
        resource: String,
        /// Each node that failed, with its own cause.
        nodes: Vec<NodeFailure>,
        /// Whether retrying is pointless until you change a setting, such as a password.
        is_lasting: bool,
        /// The setting that the message names for turning the restart guard off. The `redlock`
        /// command replaces it with its flag.
        #[doc(hidden)]
        guard_off: &'static str,
    },
    /// The lock did not become free before the wait ran out.
    #[error("{}: {last}", timeout_message(resource, *waited, last))]
    #[non_exhaustive]
    TimedOut {
        /// The requested resource.
        resource: String,
        /// How long the caller waited.
        waited: Duration,
        /// Why the last round failed.
        last: Box<LockError>,
    },
    /// The ttl is not usable for a lease. No request was sent, unless the problem is
    /// [`UsedUp`](TtlProblem::UsedUp).
    #[error("ttl of {ttl:?} is invalid: {problem}")]
    #[non_exhaustive]
    InvalidTtl {
        /// The requested ttl.
        ttl: Duration,
        /// What is wrong with it.
        problem: TtlProblem,
    },
    /// `max_hold` is zero. No request was sent.
    #[error("max_hold must be above zero")]
    InvalidMaxHold,
    /// The requested floor leaves too few tokens above it. No request was sent.
    #[error(
        "fence_floor of {floor} is invalid: at most {} is allowed",
        crate::protocol::fencing::MAX_FENCE_FLOOR
    )]
    #[non_exhaustive]
    InvalidFenceFloor {
        /// The requested floor.
        floor: u64,
    },
    /// The resource cannot be locked. No request was sent.
    #[error("resource `{resource}` is invalid: {reason}")]
    #[non_exhaustive]
    InvalidResource {
        /// The resource, truncated if it is long.
        resource: String,
        /// What is wrong with it, and what is allowed.
        reason: String,
    },
    /// The request's owner would make the lock's value hard to read. No request was sent.
    #[error("owner `{owner}` is invalid: at most 128 printable ASCII characters are allowed")]
    #[non_exhaustive]
    InvalidOwner {
        /// The rejected owner, truncated if it is long.
        owner: String,
    },
}

/// Why [`Redlock::list`](crate::Redlock::list) failed.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ListError {
    /// Fewer than a quorum of nodes could scan their keys, so the list might have missed a held
    /// lock.
    #[error(
        "no quorum of lock nodes could scan their keys: {}",
        join_failures(nodes)
    )]
    #[non_exhaustive]
    Unavailable {
        /// Each node that failed, with its own cause.
        nodes: Vec<NodeFailure>,
    },
    /// The prefix is longer than any name can be. No request was sent.
    #[error(
        "prefix `{prefix}` is invalid: at most {} bytes are allowed",
        MAX_NAME_BYTES
    )]
    #[non_exhaustive]
    InvalidPrefix {
        /// The rejected prefix, truncated if it is long.
        prefix: String,
    },
}

/// Why a lease was not extended.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ExtendError {
    /// The lease is over and cannot be recovered.
    #[error("the lease is lost: {0}")]
    Lost(LossReason),
    /// Too few nodes responded in time. The lease is unchanged, and a retry may succeed.
    #[error("no quorum of lock nodes responded: {}", join_failures(nodes))]
    #[non_exhaustive]
    Unavailable {
        /// Each node that failed, with its own cause.
        nodes: Vec<NodeFailure>,
    },
    /// The new ttl is invalid. The lease is unchanged.
    #[error("ttl of {ttl:?} is invalid: {problem}")]
    #[non_exhaustive]
    InvalidTtl {
        /// The requested ttl.
        ttl: Duration,
        /// What is wrong with it.
        problem: TtlProblem,
    },
}

/// Why [`LockRequest::run`](crate::LockRequest::run) failed.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RunError {
    /// The lock was not acquired, so the work never started.
    #[error(transparent)]
    Lock(#[from] LockError),
    /// The lease was lost, so the work was cancelled at an await. The work's earlier writes and
    /// requests are not undone.
    #[error("the lease was lost during the work: {0}")]
    Lost(LossReason),
    /// The work ran to its end, but the lease had ended before, so another client may have held
    /// the lock in the meantime. Do not repeat work that must happen only once.
    #[error("the work has finished, but its lease had ended before: {0}")]
    FinishedLate(LossReason),
}

/// Why a release came too late.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ReleaseError {
    /// The lease had already ended, so another client may have held the lock in the meantime.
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
    /// So many nodes lost the lease that a quorum can no longer hold it.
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
    pub(crate) fn unavailable(resource: &str, nodes: Vec<NodeFailure>, is_lasting: bool) -> Self {
        Self::Unavailable {
            resource: resource.to_owned(),
            nodes,
            is_lasting,
            guard_off: RESTART_GUARD_OFF_SETTING,
        }
    }

    /// Returns whether the request failed because another client holds the lock, or held it until
    /// the wait ran out. Clients that keep blocking each other also count as contention. If this
    /// returns `false`, the problem lies with the nodes or the request itself.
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
        matches!(self.root_cause(), Self::Contended { .. })
    }

    /// Returns how long to wait before trying again, or `None` if that is unknown or the request
    /// can never succeed.
    ///
    /// This is the time until the holder's lease expires, assuming it is neither renewed nor
    /// released, or the time until restarted nodes vote again. After repeated ties between clients,
    /// it is a short random pause.
    pub fn retry_after(&self) -> Option<Duration> {
        match self.root_cause() {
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

    fn root_cause(&self) -> &Self {
        match self {
            Self::TimedOut { last, .. } => last.root_cause(),
            other => other,
        }
    }
}

impl RunError {
    /// Returns whether the work never started because another client holds the lock. A lost lease
    /// does not count as contention.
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

    /// Returns [`LockError::retry_after`] if the work never started. If the lease was lost, it
    /// returns `None`, because part of the work may already be done.
    pub fn retry_after(&self) -> Option<Duration> {
        match self {
            Self::Lock(error) => error.retry_after(),
            Self::Lost(_) | Self::FinishedLate(_) => None,
        }
    }
}

/// Lets you use a single error type in a function that both locks and releases. A failed release
/// becomes [`RunError::FinishedLate`], because nothing was cancelled:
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
            ReleaseError::Expired(reason) => Self::FinishedLate(reason),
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

/// Describes a timeout. Leaves out the `resource` if the `last` error, which follows, names it.
fn timeout_message(resource: &str, waited: Duration, last: &LockError) -> String {
    match last {
        LockError::Contended {
            resource: named, ..
        }
        | LockError::Unavailable {
            resource: named, ..
        } if named == resource => {
            format!("timed out after {waited:.1?}")
        }
        _ => format!("`{resource}` was not acquired within {waited:.1?}"),
    }
}

fn describe_holder(holder: Option<&str>, is_shared: bool, is_own: bool) -> String {
    match holder {
        _ if is_shared => "readers".to_owned(),
        Some(owner) if is_own => format!("this process ({owner})"),
        // The owner could also be another manager in this process, or an earlier run of a restarted
        // container.
        Some(owner) if owner == default_owner() => {
            format!("this process, or one with the same host name and pid ({owner})")
        }
        Some(owner) => owner.to_owned(),
        None => "another client".to_owned(),
    }
}

fn held_message(holder: &str, retry_after: Duration, too_many_readers: bool) -> String {
    if too_many_readers {
        return format!(
            "is held by {MAX_READERS} reading processes, which is the limit for one name; \
             another process has to wait until one of them is done"
        );
    }
    format!(
        "is held by {holder}; its lease runs another {} unless renewed",
        format_duration(retry_after)
    )
}

fn data_message(retry_after: Duration, never_expires: bool) -> String {
    let expiry = if never_expires {
        "never expires".to_owned()
    } else {
        format!(
            "this crate has not set, and that lasts another {}",
            format_duration(retry_after)
        )
    };
    format!(
        "has a key that {expiry}. If the key is the lock of another library, wait for its release, \
         because locking a different key would not exclude its holder. If the key is data, set \
         `Builder::key_prefix` to keep locks apart from your data"
    )
}

fn writer_message(writer: &str, retry_after: Duration) -> String {
    format!(
        "is held or awaited by {writer}, which keeps readers out for another {} unless renewed",
        format_duration(retry_after)
    )
}

fn tie_message(retry_after: Duration) -> String {
    format!(
        "was requested by several clients at once, and none reached a quorum; try again in {}",
        format_duration(retry_after)
    )
}

/// Returns a hint that tests can skip the wait with the setting `guard_off`, if one of `nodes` has
/// just started or lost keys. There is no hint after a failover, because a failover suggests that
/// this is not a test.
pub fn hint_for_tests(nodes: &[NodeFailure], guard_off: &str) -> String {
    let may_be_test = |node: &NodeFailure| node.has_just_started() || node.may_have_lost_keys();
    if nodes.iter().any(may_be_test) {
        format!(" (in tests, `{guard_off}` skips this wait)")
    } else {
        String::new()
    }
}

/// Formats a duration for a message: in milliseconds below one second, and otherwise in whole
/// seconds, rounded up.
pub(crate) fn format_duration(time: Duration) -> String {
    if time < Duration::from_secs(1) {
        return format!("{} ms", time.as_millis());
    }
    format!("{} s", time.as_millis().div_ceil(1000))
}
