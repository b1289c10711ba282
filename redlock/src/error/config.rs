//! Mistakes in settings.

use std::time::Duration;

use crate::protocol::limits::TtlProblem;

/// A mistake in the configuration. Each variant carries the value, never a password.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// No node was given.
    #[error("no lock nodes: at least one is needed")]
    NoNodes,
    /// Two nodes are the same server, which would vote twice.
    #[error("lock nodes `{first}` and `{second}` are the same server")]
    DuplicateNode {
        /// The node as it was given first.
        first: String,
        /// The node that is the same server.
        second: String,
    },
    /// A node whose restarts go unnoticed, with the restart guard on.
    #[error(
        "restarts of lock node `{node}` go unnoticed: set `restart_guard(RestartGuard::Off)` if this is acceptable"
    )]
    HiddenRestarts {
        /// The node's name.
        node: String,
    },
    /// A URL that cannot be read.
    #[error("lock node `{url}` is not a valid URL: {reason}")]
    InvalidUrl {
        /// The URL, without its password.
        url: String,
        /// What is wrong with it, and what is allowed.
        reason: String,
    },
    /// A certificate or a key for TLS that cannot be used.
    #[error("the {what} cannot be used: {reason}")]
    #[non_exhaustive]
    InvalidCertificate {
        /// Which one: `CA certificate`, `client certificate` or `client key`.
        what: &'static str,
        /// What is wrong with it, and what is expected.
        reason: String,
    },
    /// A default ttl that cannot make a lease.
    #[error("ttl of {ttl:?} is invalid: {problem}")]
    InvalidTtl {
        /// The ttl given.
        ttl: Duration,
        /// What is wrong with it.
        problem: TtlProblem,
    },
    /// The longest lease is shorter than the default one.
    #[error(
        "max_ttl of {max_ttl:?} is below the ttl of {ttl:?}: raise `Builder::max_ttl` equally in all clients"
    )]
    MaxTtlBelowTtl {
        /// The longest lease given.
        max_ttl: Duration,
        /// The default lease time.
        ttl: Duration,
    },
    /// A longest lease that would outlive its token counter.
    #[error(
        "max_ttl of {max_ttl:?} is too long: at most the remember_tokens of {allowed:?} is allowed"
    )]
    MaxTtlTooLong {
        /// The longest lease given.
        max_ttl: Duration,
        /// The longest possible.
        allowed: Duration,
    },
    /// A drift factor outside of its range.
    #[error("drift_factor of {factor} is invalid: expected 0 to 0.5")]
    InvalidDriftFactor {
        /// The factor given.
        factor: f64,
    },
    /// A node timeout of zero.
    #[error("node_timeout of {timeout:?} is invalid: it must be above zero")]
    InvalidNodeTimeout {
        /// The timeout given.
        timeout: Duration,
    },
    /// A default `max_hold` of zero.
    #[error("max_hold of zero is invalid: it must be above zero")]
    InvalidMaxHold,
    /// An owner label that would make values hard to read.
    #[error("owner `{owner}` is invalid: at most 128 printable ASCII characters are allowed")]
    InvalidOwner {
        /// The label given, shortened.
        owner: String,
    },
    /// A key prefix that is too long or reserved.
    #[error("key_prefix `{prefix}` is invalid: {reason}")]
    InvalidKeyPrefix {
        /// The prefix given, shortened.
        prefix: String,
        /// What is wrong with it, and what is allowed.
        reason: String,
    },
}
