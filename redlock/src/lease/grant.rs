//! The initial data of a lease, and the guards that hold its claim.

use std::sync::Arc;

use super::readers::Readers;
use super::{Lease, MissingNodes};
use crate::clock::Moment;
use crate::protocol::fencing::{FencingToken, TokenRange};
use crate::protocol::limits::Access;
use crate::protocol::resource::Claim;

/// What a task receives when it wins a round or is handed a lease.
#[derive(Clone)]
pub(crate) struct Grant {
    pub(crate) claim: Arc<Claim>,
    /// The length of the key prefix in the claim's keys.
    pub(crate) prefix_len: usize,
    /// When the client started sending the request for the claim.
    pub(crate) claimed_at: Moment,
    /// When this lease started: the same as `claimed_at`, or the time of the hand-over.
    pub(crate) start: Moment,
    pub(crate) deadline: Moment,
    pub(crate) token: FencingToken,
    /// The tokens reserved for later leases in this process.
    pub(crate) range: TokenRange,
    /// Whether other processes wanted the lock when it was asked for.
    pub(crate) was_contended: bool,
    pub(crate) holders: ClaimHolders,
    /// The nodes that did not grant the claim, and are not known to hold it yet.
    pub(crate) missing_nodes: Option<Arc<MissingNodes>>,
}

/// The guards of this process that hold one claim.
#[derive(Clone)]
pub(crate) enum ClaimHolders {
    /// One guard at a time.
    Writer,
    /// Any number of guards together.
    Readers(Arc<Readers>),
}

impl ClaimHolders {
    /// Returns the holders of a newly won claim, which has exactly one guard.
    pub(crate) fn for_new_claim(access: Access, range: TokenRange) -> Self {
        match access {
            Access::Exclusive => Self::Writer,
            Access::Shared => Self::Readers(Arc::new(Readers::new(range))),
        }
    }

    pub(super) fn access(&self) -> Access {
        match self {
            Self::Writer => Access::Exclusive,
            Self::Readers(_) => Access::Shared,
        }
    }

    pub(super) fn readers(&self) -> Option<&Readers> {
        match self {
            Self::Writer => None,
            Self::Readers(readers) => Some(readers),
        }
    }

    /// Returns the token range that determines how long more readers may join without asking the
    /// nodes.
    pub(super) fn token_range(&self) -> Option<TokenRange> {
        self.readers().map(Readers::token_range)
    }

    /// Counts one more guard. Returns `false` if the last reader has already left, because that
    /// releases the claim.
    pub(super) fn try_add_guard(&self) -> bool {
        self.readers().is_none_or(Readers::try_add_guard)
    }

    /// Records the lease of a guard that has already been counted.
    pub(super) fn register_lease(&self, lease: &Lease) {
        if let Some(readers) = self.readers() {
            readers.register_lease(lease);
        }
    }

    /// Removes the guard of `lease` from the count, and returns whether it was the last one.
    pub(super) fn leave(&self, lease: &Lease) -> bool {
        self.readers().is_none_or(|readers| readers.leave(lease))
    }
}
