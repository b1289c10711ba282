//! The bounds of the model, and the rules that a test can remove.

use crate::state::Timing;

/// The model: two clients and `N` nodes. Each client makes one attempt.
#[derive(Clone, Debug)]
pub(super) struct Renewals<const N: usize> {
    pub(super) timing: Timing,
    pub(super) flaw: Option<Flaw>,
    /// The most renewals of both clients together.
    pub(super) renewals: usize,
    /// How often a node may restart and lose its key, but not its counter. Needs `Timing::Leases`.
    pub(super) restarts: u8,
    /// Whether nodes count tokens. Without tokens every token is zero, and there are fewer states.
    pub(super) tokens: bool,
    /// A late request that must not hide the loss of a lease. The protocol cannot promise this.
    pub(super) unexcused: Option<Late>,
}

/// A rule that is removed from the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Flaw {
    /// The client heals a node although no quorum has extended the lease.
    HealsBeforeQuorum,
    /// A heal replaces the key of another client.
    HealOverwrites,
    /// A heal stores its token even if the counter is larger.
    HealLowersCounter,
    /// An extension sets a missing key.
    ExtensionSetsMissingKey,
    /// An extension does not compare the value of the key.
    ExtendsAnyValue,
    /// A renewal needs only a majority of the nodes that first granted the lock.
    QuorumOverGranted,
    /// A renewal needs only a majority of the nodes that answered.
    QuorumOverAnswered,
    /// The new validity counts from the last answer, instead of from before the first request.
    CountsFromAnswer,
    /// A renewal may succeed after the old validity has ended.
    RenewsAfterDeadline,
    /// A restarted node grants locks at once.
    NoRestartGuard,
    /// A restarted node is healed although the lease ends before its restart guard.
    HealsRestartedNodeAtOnce,
}

/// A request that can set a key long after the client has sent it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Late {
    Acquire,
    Heal,
}

impl<const N: usize> Renewals<N> {
    pub(super) fn new(timing: Timing) -> Self {
        Self {
            timing,
            flaw: None,
            renewals: 1,
            restarts: 0,
            tokens: false,
            unexcused: None,
        }
    }

    pub(super) fn renewals(self, renewals: usize) -> Self {
        Self { renewals, ..self }
    }

    pub(super) fn restarts(self, restarts: u8) -> Self {
        Self { restarts, ..self }
    }

    pub(super) fn tokens(self) -> Self {
        Self {
            tokens: true,
            ..self
        }
    }

    pub(super) fn without_excuse_for(self, late: Late) -> Self {
        Self {
            unexcused: Some(late),
            ..self
        }
    }

    pub(super) fn with(self, flaw: Flaw) -> Self {
        Self {
            flaw: Some(flaw),
            ..self
        }
    }

    pub(super) fn has(&self, flaw: Flaw) -> bool {
        self.flaw == Some(flaw)
    }
}
