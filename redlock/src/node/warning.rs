//! What an operator should know about a node's URL, its Sentinels or its cluster.

/// A problem in a node's setup, which the log and `preflight` report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Warning {
    pub(crate) kind: WarningKind,
    pub(crate) text: String,
}

/// What a warning is about. Code must branch on this, never on the warning's text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(
    not(all(feature = "cluster", feature = "sentinel")),
    allow(dead_code, reason = "only clusters or Sentinels have some kinds")
)]
pub(crate) enum WarningKind {
    /// Something should be fixed, but locks stay exclusive.
    Advice,
    /// Another client may get the same lock.
    SecondHolder,
    /// The client stays with its cluster, although a host of its URL leads to another one.
    ForeignHost,
    /// Locks continue although no majority of the Sentinels confirms the primary.
    NoMajority,
    /// Locks have stopped, because the primary has neither a majority nor a replica.
    CutOff,
}

impl Warning {
    pub(crate) fn new(kind: WarningKind, text: impl Into<String>) -> Self {
        let text = text.into();
        Self { kind, text }
    }

    /// Whether the warning means that another client may get the same lock, in which case the
    /// lock's holder should see it.
    pub(crate) fn concerns_exclusion(&self) -> bool {
        self.kind != WarningKind::Advice
    }
}
