//! A request on its way to the database.

use std::sync::Arc;
use std::time::Instant;

use crate::domain::operation::StockKey;
use crate::domain::request::{Request, ResidentAccess};

/// How the owner of a lease begins if its holder takes forwarded requests. The name of the instance follows.
pub(crate) const WRITER: &str = "stock-writer/";

/// A request, and what each layer needs to know of it. Other crates cannot name this type, so it may grow.
#[derive(Debug, Clone)]
pub struct Job {
    pub(crate) request: Arc<Request>,
    /// The records whose rows the job locks: sorted, without duplicates.
    pub(crate) keys: Vec<StockKey>,
    pub(crate) arrived: Instant,
    /// `None` for a job that relies on row locks alone.
    pub(crate) lease: Option<Leasing>,
    /// The transaction that decides the job also raises the fences of these records.
    pub(crate) fences: Vec<Fence>,
}

/// How a job uses the lease of one of its records.
#[derive(Debug, Clone)]
pub(crate) struct Leasing {
    pub(crate) key: StockKey,
    pub(crate) role: Role,
    /// The owner under which this instance takes the lease as the record's writer. It begins with [`WRITER`]. If it is
    /// set, the job does not wait for another writer, but fails with [`WrittenBy`](super::Failure::WrittenBy).
    pub(crate) writer: Option<Arc<str>>,
}

/// What a job does without the lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(
    not(feature = "service"),
    expect(dead_code, reason = "only the service forwards")
)]
pub(crate) enum Role {
    /// It waits for the lease, unless the lock nodes have no quorum.
    Waiter,
    /// It goes on under row locks.
    Follower,
    /// It is the copy of another instance's request, which only the lease with this token may apply, and only in time.
    Copy { token: u64, until: Instant },
}

/// After a commit of this fence, no lease up to `token` can write the record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Fence {
    pub(crate) key: StockKey,
    pub(crate) token: u64,
}

impl Job {
    /// A change of a single record needs its lease. Baskets need none, because they lock their rows. Changes of resident
    /// records need none either, so that a killed instance does not delay the others.
    pub(crate) fn new(request: Request) -> Self {
        let keys = request.keys();
        let lease = match keys[..] {
            [key] if request.resident_access == ResidentAccess::Denied => Some(Leasing {
                key,
                role: Role::Waiter,
                writer: None,
            }),
            _ => None,
        };
        Self {
            request: Arc::new(request),
            keys,
            arrived: Instant::now(),
            lease,
            fences: Vec::new(),
        }
    }

    /// The same request for a whole order, which locks these records too.
    pub(crate) fn lock_also(self, keys: Vec<StockKey>) -> Self {
        let mut request = Arc::unwrap_or_clone(self.request);
        request.lock_also(keys);
        Self::new(request)
    }

    /// How many changes the job adds to a transaction. Those of a whole order are not known yet.
    pub(crate) fn size(&self) -> usize {
        let lines = self.request.changes.len() + self.request.lines().len();
        lines.max(self.keys.len())
    }

    /// The record whose lease must be valid and current if the job is to commit under it.
    pub(super) fn guarded_key(&self) -> Option<StockKey> {
        let lease = self.lease.as_ref()?;
        (lease.role != Role::Follower).then_some(lease.key)
    }

    /// If the job is a forwarded copy, when its time is over.
    pub(super) fn copy_ends(&self) -> Option<Instant> {
        match self.lease.as_ref()?.role {
            Role::Copy { until, .. } => Some(until),
            Role::Waiter | Role::Follower => None,
        }
    }
}
