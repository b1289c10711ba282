//! The failure of one node.

use std::fmt;
use std::time::Duration;

use super::format_duration;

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
    /// The server has started, been promoted or lost keys so recently that it may be missing a
    /// lease that is still valid.
    #[error("the restart guard lasts another {}", format_duration(*remaining))]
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

/// What this crate knows about a failure beyond its [`Cause`]. Code must branch on this, never on
/// the text of a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(
    not(all(feature = "cluster", feature = "sentinel")),
    allow(dead_code, reason = "only clusters or Sentinels have some kinds")
)]
pub(crate) enum FailureKind {
    /// The [`Cause`] alone tells the code all it needs to know.
    #[default]
    Other,
    /// The user may not use a key of the request.
    ForbiddenKey,
    /// The user may not run the command at all.
    ForbiddenCommand,
    /// The server or proxy lacks the command.
    UnknownCommand,
    /// A sharded server rejected the call because of the slots of its keys.
    WrongSlots,
    /// The node is, or seems to be, a proxy that shards keys over several servers.
    ShardingProxy,
    /// A Sentinel does not know the service.
    UnknownService,
    /// The server belongs to a different cluster from the one that the client uses.
    ForeignCluster,
    /// The node is under the restart guard because of a failover rather than a restart.
    RecentFailover,
    /// The node is under the restart guard only because its marker has changed.
    LostKeys,
    /// The primary has neither a majority of the Sentinels nor a replica.
    CutOff,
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
    pub(crate) kind: FailureKind,
}

impl NodeFailure {
    pub(crate) fn new(node: &str, error: &NodeError) -> Self {
        Self {
            node: node.to_owned(),
            cause: error.cause.clone(),
            detail: error.detail.clone(),
            kind: error.kind,
        }
    }

    /// Creates the failure for a node whose response does not match the request.
    pub(crate) fn unexpected(node: &str, response: &impl fmt::Debug) -> Self {
        Self {
            node: node.to_owned(),
            cause: Cause::Protocol,
            detail: format!("{response:?}"),
            kind: FailureKind::Other,
        }
    }

    /// Whether the node is under the restart guard because it started, rather than because of a
    /// failover or lost keys.
    pub(crate) fn has_just_started(&self) -> bool {
        matches!(self.cause, Cause::Quarantined { .. }) && self.kind == FailureKind::Other
    }

    /// Whether the node is under the restart guard only because it may have lost keys.
    #[doc(hidden)]
    pub fn may_have_lost_keys(&self) -> bool {
        self.kind == FailureKind::LostKeys
    }

    /// Formats the cause and the detail for a message.
    pub(crate) fn reason(&self) -> String {
        let cause = describe_cause(&self.cause, self.kind);
        match self.detail.as_str() {
            "" => cause,
            detail => format!("{cause} ({detail})"),
        }
    }
}

impl fmt::Display for NodeFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.node, self.reason())
    }
}

/// Describes `cause`. A recent start gets its own words, because its error has no detail that says
/// what has started the restart guard.
fn describe_cause(cause: &Cause, kind: FailureKind) -> String {
    match (cause, kind) {
        (Cause::Quarantined { remaining }, FailureKind::Other) => {
            format!(
                "started recently, does not vote for another {}",
                format_duration(*remaining)
            )
        }
        _ => cause.to_string(),
    }
}

/// Joins `failures` into one line, as [`join_reasons`] does.
pub fn join_failures(failures: &[NodeFailure]) -> String {
    let reasons = failures
        .iter()
        .map(|failure| (&failure.node, failure.reason()));
    join_reasons(reasons)
}

/// Joins pairs of a server and a reason into one line, grouping the servers that have the same
/// reason: `a, b: timeout; c: replica`.
pub fn join_reasons(
    reasons: impl IntoIterator<Item = (impl fmt::Display, impl fmt::Display)>,
) -> String {
    let mut groups: Vec<(Vec<String>, String)> = Vec::new();
    for (server, reason) in reasons {
        let (server, reason) = (server.to_string(), reason.to_string());
        match groups.iter_mut().find(|(_, other)| *other == reason) {
            Some((servers, _)) => servers.push(server),
            None => groups.push((vec![server], reason)),
        }
    }
    let lines = groups
        .iter()
        .map(|(servers, reason)| format!("{}: {reason}", servers.join(", ")));
    lines.collect::<Vec<_>>().join("; ")
}

/// The error that a [`Node`](crate::Node) responds with when a request fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeError {
    cause: Cause,
    detail: String,
    sent: bool,
    is_lasting: bool,
    kind: FailureKind,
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
            kind: FailureKind::Other,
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

    /// Returns the same error for a request that it prevented from being sent.
    pub(crate) fn into_unsent(self) -> Self {
        Self {
            sent: false,
            ..self
        }
    }

    /// Returns the same error for a request that may have reached the node earlier.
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

    /// Appends advice on what to change to the error's detail.
    pub(crate) fn with_advice(self, advice: &str) -> Self {
        let detail = format!("{}; {advice}", self.detail.trim_end_matches('.'));
        Self { detail, ..self }
    }

    /// Puts the part of the node that has failed in front of the error's detail.
    #[cfg(feature = "redis")]
    pub(crate) fn with_place(self, place: &str) -> Self {
        let detail = match self.detail.as_str() {
            "" => place.to_owned(),
            detail => format!("{place}: {detail}"),
        };
        Self { detail, ..self }
    }

    pub(crate) fn with_kind(self, kind: FailureKind) -> Self {
        Self { kind, ..self }
    }

    pub(crate) fn kind(&self) -> FailureKind {
        self.kind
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
        let cause = describe_cause(&self.cause, self.kind);
        match self.detail.as_str() {
            "" => f.write_str(&cause),
            detail => write!(f, "{cause}: {detail}"),
        }
    }
}

impl std::error::Error for NodeError {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kind_of_a_failure_tells_a_failover_from_a_start_and_its_text_does_not() {
        let remaining = Duration::from_secs(5);
        let error = NodeError::unsent(
            Cause::Quarantined { remaining },
            "a replica took over recently",
        );
        assert!(NodeFailure::new("a", &error).has_just_started());

        let error = NodeError::unsent(Cause::Quarantined { remaining }, "other words");
        let failure = NodeFailure::new("a", &error.with_kind(FailureKind::RecentFailover));
        assert!(!failure.has_just_started());
        assert!(!failure.to_string().contains("started"), "{failure}");
    }

    #[test]
    fn nodes_share_a_reason_even_if_their_names_look_like_the_start_of_one() {
        let failure = |node, cause| NodeFailure::new(node, &NodeError::new(cause, ""));
        let failures = [
            failure("eu: a", Cause::Timeout),
            failure("eu: b", Cause::Replica),
            failure("us: c", Cause::Timeout),
        ];
        assert_eq!(
            join_failures(&failures),
            "eu: a, us: c: timeout; eu: b: replica"
        );
    }
}
