//! Errors in the configuration.

use std::time::Duration;

use crate::protocol::limits::{LONG_TTL_ADVICE, TtlProblem};

/// A mistake in the configuration. The error includes the offending value, but never a password.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// No node was given.
    #[error("no lock nodes were given; add at least one")]
    NoNodes,
    /// Two nodes are the same server, which would vote twice.
    #[error(
        "lock node `{second}` is listed twice, so the same server would vote twice; another user \
         or database number does not make it another node"
    )]
    DuplicateNode {
        /// The node that was listed first.
        first: String,
        /// The later node, which is the same server.
        second: String,
    },
    /// The restart guard is on, but restarts of this node cannot be detected.
    #[error(
        "restarts of lock node `{node}` go unnoticed, so the restart guard cannot protect it; if \
         you accept that, set `restart_guard(RestartGuard::Off)`"
    )]
    HiddenRestarts {
        /// The node's name.
        node: String,
    },
    /// A URL could not be parsed.
    #[error("invalid lock node {url}: {reason}")]
    InvalidUrl {
        /// Which URL it is, such as `URL 2 of 3`. Its text is left out, because it may be a
        /// secret.
        url: String,
        /// What is wrong with it, and what is allowed.
        reason: String,
    },
    /// A TLS certificate or key cannot be used.
    #[error("the {what} cannot be used: {reason}")]
    #[non_exhaustive]
    InvalidCertificate {
        /// Which one: `CA certificate`, `client certificate` or `client key`.
        what: &'static str,
        /// What is wrong with it, and what is expected.
        reason: String,
        /// The flag with which the `redlock` command takes this file.
        #[doc(hidden)]
        flag: &'static str,
    },
    /// The default ttl is not usable for a lease.
    #[error("ttl of {ttl:?} is invalid: {problem}")]
    InvalidTtl {
        /// The configured ttl.
        ttl: Duration,
        /// What is wrong with it.
        problem: TtlProblem,
    },
    /// `max_ttl` is shorter than the default ttl.
    #[error("max_ttl of {max_ttl:?} is below the ttl of {ttl:?}: {LONG_TTL_ADVICE}")]
    MaxTtlBelowTtl {
        /// The configured `max_ttl`.
        max_ttl: Duration,
        /// The default lease time.
        ttl: Duration,
    },
    /// `max_ttl` is so long that a lease could outlive its token counter.
    #[error("max_ttl of {max_ttl:?} is too long: it must not exceed remember_tokens ({allowed:?})")]
    MaxTtlTooLong {
        /// The configured `max_ttl`.
        max_ttl: Duration,
        /// The largest `max_ttl` allowed.
        allowed: Duration,
    },
    /// The drift factor is out of range.
    #[error("drift_factor of {factor} is invalid: expected 0 to 0.5")]
    InvalidDriftFactor {
        /// The configured factor.
        factor: f64,
    },
    /// The node timeout is zero.
    #[error("node_timeout of {timeout:?} is invalid: it must be above zero")]
    InvalidNodeTimeout {
        /// The configured timeout.
        timeout: Duration,
    },
    /// The default `max_hold` is zero.
    #[error("max_hold must be above zero")]
    InvalidMaxHold,
    /// The owner label would make lock values hard to read.
    #[error("owner `{owner}` is invalid: at most 128 printable ASCII characters are allowed")]
    InvalidOwner {
        /// The rejected label, truncated if it is long.
        owner: String,
    },
    /// The key prefix is too long or reserved.
    #[error("key_prefix `{prefix}` is invalid: {reason}")]
    InvalidKeyPrefix {
        /// The rejected prefix, truncated if it is long.
        prefix: String,
        /// What is wrong with it, and what is allowed.
        reason: String,
    },
}

impl ConfigError {
    /// Makes the error for an invalid URL name its position in a list of `count` nodes.
    #[doc(hidden)]
    #[must_use]
    pub fn at_index(mut self, index: usize, count: usize) -> Self {
        if let Self::InvalidUrl { url, .. } = &mut self {
            *url = format!("URL {} of {count}", index + 1);
        }
        self
    }
}
