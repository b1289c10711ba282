//! The failure of one node.

use std::fmt;
use std::time::Duration;

use super::shown;

/// The start of the detail of a quarantine after a failover. [`Cause`] has one variant for a
/// restart and a failover.
pub(crate) const TOOK_OVER: &str = "a replica took over recently";

/// Why a node did not vote.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Cause {
    /// The node did not respond within the node timeout.
    #[error("timeout")]
    Timeout,
    /// The connection was refused, reset or closed, or the server is unreachable.
    #[error("no connection")]
    Refused,
    /// The user name or password is wrong, or the user may not run the commands that locking needs.
    #[error("not authorized")]
    Auth,
    /// The key holds something other than a lock: either another data type, such as the hash that
    /// Redisson stores, or a value that never expires.
    #[error("wrong type")]
    WrongType,
    /// The server was started or promoted so recently that it may be missing a lease that is still
    /// valid.
    #[error("started recently, does not vote for another {}", shown(*remaining))]
    Quarantined {
        /// The time until the node votes again.
        remaining: Duration,
    },
    /// Another node is the same server, which would vote twice.
    #[error("the same server as {other}")]
    SameServer {
        /// The other node's name.
        other: String,
    },
    /// The node is a replica, so it does not accept writes.
    #[error("replica")]
    Replica,
    /// The server is temporarily rejecting requests, for example because it is loading its data, is
    /// out of memory, has too many clients or is running a long script.
    #[error("not ready")]
    NotReady,
    /// The node was left out of the round because too many requests are already waiting for it.
    #[error("backlog full")]
    Backlog,
    /// The resource cannot be used as a lock key, so the node was not asked.
    #[error("invalid resource")]
    InvalidResource,
    /// The node's response does not match the request.
    #[error("unexpected response")]
    Protocol,
}

/// A node that failed, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodeFailure {
    /// The node's name, which is its URL without the user name and password.
    pub node: String,
    /// The kind of failure, for your code to act on.
    pub cause: Cause,
    /// A human-readable message from the node or the system. It may be empty.
    pub detail: String,
}

impl NodeFailure {
    pub(crate) fn new(node: &str, error: &NodeError) -> Self {
        Self {
            node: node.to_owned(),
            cause: error.cause.clone(),
            detail: error.detail.clone(),
        }
    }

    /// The failure of a node whose response does not fit the request.
    pub(crate) fn unexpected(node: &str, response: &impl fmt::Debug) -> Self {
        Self {
            node: node.to_owned(),
            cause: Cause::Protocol,
            detail: format!("{response:?}"),
        }
    }

    /// Whether the node waits out the restart guard after a start, and not after a failover.
    #[doc(hidden)]
    pub fn has_just_started(&self) -> bool {
        matches!(self.cause, Cause::Quarantined { .. }) && !self.detail.starts_with(TOOK_OVER)
    }

    /// Returns the cause and the detail, for people.
    pub(crate) fn reason(&self) -> String {
        match in_words(&self.cause, &self.detail) {
            (cause, "") => cause,
            (cause, detail) => format!("{cause} ({detail})"),
        }
    }
}

impl fmt::Display for NodeFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.node, self.reason())
    }
}

/// Returns the text of `cause`, and what `detail` adds to it.
fn in_words<'a>(cause: &Cause, detail: &'a str) -> (String, &'a str) {
    match (cause, detail.strip_prefix(TOOK_OVER)) {
        (Cause::Quarantined { remaining }, Some(rest)) => {
            let text = format!(
                "{TOOK_OVER}, does not vote for another {}",
                shown(*remaining)
            );
            (text, rest.trim_start_matches("; "))
        }
        _ => (cause.to_string(), detail),
    }
}

/// Joins failures of the form `node: reason` into one line. Nodes with the same reason share it:
/// `a, b: timeout; c: replica`.
pub fn join_failures(failures: impl IntoIterator<Item = impl fmt::Display>) -> String {
    let failures: Vec<_> = failures.into_iter().map(|it| it.to_string()).collect();
    let mut groups: Vec<(Vec<&str>, &str)> = Vec::new();
    for failure in &failures {
        let (node, reason) = failure.split_at(failure.find(": ").unwrap_or(failure.len()));
        match groups.iter_mut().find(|(_, other)| *other == reason) {
            Some((nodes, _)) => nodes.push(node),
            None => groups.push((vec![node], reason)),
        }
    }
    let lines = groups
        .iter()
        .map(|(nodes, reason)| nodes.join(", ") + reason);
    lines.collect::<Vec<_>>().join("; ")
}

/// The error that a [`Node`](crate::Node) responds with when a request fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeError {
    cause: Cause,
    detail: String,
    sent: bool,
    is_lasting: bool,
    is_about_keys: bool,
    is_about_slots: bool,
}

impl NodeError {
    /// Creates an error for a request that may have reached the node, but got no usable response.
    pub fn new(cause: Cause, detail: impl Into<String>) -> Self {
        let is_lasting = cause == Cause::Auth;
        Self {
            cause,
            detail: detail.into(),
            sent: true,
            is_lasting,
            is_about_keys: false,
            is_about_slots: false,
        }
    }

    /// Creates an error for a request that never left this process, so there is nothing to clean
    /// up.
    pub fn unsent(cause: Cause, detail: impl Into<String>) -> Self {
        Self {
            sent: false,
            ..Self::new(cause, detail)
        }
    }

    /// The same failure for a request that was not sent because of it.
    pub(crate) fn into_unsent(self) -> Self {
        Self {
            sent: false,
            ..self
        }
    }

    /// The same failure for a request that the node may have got earlier.
    pub(crate) fn into_sent(self) -> Self {
        Self { sent: true, ..self }
    }

    /// Marks the failure as one that retrying cannot fix. Failures with [`Cause::Auth`] are always
    /// marked this way.
    #[must_use]
    pub fn into_lasting(self) -> Self {
        Self {
            is_lasting: true,
            ..self
        }
    }

    /// The same failure, with a sentence on what to change.
    pub(crate) fn with_advice(self, advice: &str) -> Self {
        let detail = format!("{}; {advice}", self.detail);
        Self { detail, ..self }
    }

    /// The same failure, which says that the user may not use a key of the request.
    pub(crate) fn about_keys(self) -> Self {
        Self {
            is_about_keys: true,
            ..self
        }
    }

    pub(crate) fn is_about_keys(&self) -> bool {
        self.is_about_keys
    }

    /// Notes that a sharded server has rejected a call because of the slots of its keys.
    pub(crate) fn about_slots(self) -> Self {
        Self {
            is_about_slots: true,
            ..self
        }
    }

    pub(crate) fn is_about_slots(&self) -> bool {
        self.is_about_slots
    }

    pub(crate) fn detail(&self) -> &str {
        &self.detail
    }

    /// Returns whether the failure will last until a setting is changed. If such failures make a
    /// quorum impossible, a lock request fails instead of waiting.
    pub fn is_lasting(&self) -> bool {
        self.is_lasting
    }

    /// Returns the kind of failure.
    pub fn cause(&self) -> &Cause {
        &self.cause
    }

    /// Returns whether the request may have taken effect.
    pub fn sent(&self) -> bool {
        self.sent
    }
}

impl fmt::Display for NodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match in_words(&self.cause, &self.detail) {
            (cause, "") => f.write_str(&cause),
            (cause, detail) => write!(f, "{cause}: {detail}"),
        }
    }
}

impl std::error::Error for NodeError {}
