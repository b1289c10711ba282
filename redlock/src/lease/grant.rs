//! What a lease begins with.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::Gaps;
use crate::clock::Moment;
use crate::protocol::fencing::{FencingToken, TokenRange};
use crate::protocol::limits::Access;
use crate::protocol::resource::Claim;

/// The result of a won round, or of a hand-over.
#[derive(Clone)]
pub(crate) struct Grant {
    pub(crate) claim: Arc<Claim>,
    /// The length of the key prefix in the claim's keys.
    pub(crate) prefix_len: usize,
    /// When the client began to send the request for the claim.
    pub(crate) claimed_at: Moment,
    /// The same, or when the lease was handed over.
    pub(crate) start: Moment,
    pub(crate) deadline: Moment,
    pub(crate) token: FencingToken,
    /// The reserved tokens, for the leases that follow in this process.
    pub(crate) range: TokenRange,
    /// Whether other processes wanted the lock when it was asked for.
    pub(crate) was_contended: bool,
    pub(crate) holders: Holders,
    /// The nodes that did not grant the claim, and are not known to hold it yet.
    pub(crate) gaps: Arc<Gaps>,
}

/// The guards of this process that hold one claim.
#[derive(Clone)]
pub(crate) enum Holders {
    /// One guard at a time.
    Writer,
    /// This many guards together.
    Readers(Arc<AtomicUsize>),
}

impl Holders {
    /// Returns the one holder of a claim that was just won.
    pub(crate) fn first(access: Access) -> Self {
        match access {
            Access::Exclusive => Self::Writer,
            Access::Shared => Self::Readers(Arc::new(AtomicUsize::new(1))),
        }
    }

    pub(super) fn access(&self) -> Access {
        match self {
            Self::Writer => Access::Exclusive,
            Self::Readers(_) => Access::Shared,
        }
    }

    /// Counts a further guard. False if the last reader has left, because the claim is then released.
    pub(super) fn join(&self) -> bool {
        let Self::Readers(readers) = self else {
            return true;
        };
        let one_more = |readers| (readers > 0).then_some(readers + 1);
        readers
            .fetch_update(Ordering::AcqRel, Ordering::Acquire, one_more)
            .is_ok()
    }

    /// Counts a guard that is gone. True if it was the last one.
    pub(super) fn leave(&self) -> bool {
        match self {
            Self::Writer => true,
            Self::Readers(readers) => readers.fetch_sub(1, Ordering::AcqRel) == 1,
        }
    }
}
