//! A request on its way to the database.

use std::sync::Arc;
use std::time::Instant;

use super::waits::Waits;
use crate::domain::operation::StockKey;
use crate::domain::request::{Request, ResidentAccess};

/// A request plus the context that each layer needs to run it. Other crates cannot name this type,
/// so it is free to gain fields.
#[derive(Debug, Clone)]
pub struct Job {
    pub(crate) request: Arc<Request>,
    /// The records whose rows the job locks: sorted, without duplicates.
    pub(crate) keys: Vec<StockKey>,
    pub(crate) arrived: Instant,
    /// The record whose lease the job needs. `None` for a job that relies on row locks alone.
    pub(crate) lease: Option<StockKey>,
    /// Set if another instance has sent the job.
    pub(crate) forwarded: Option<Forwarded>,
    pub(crate) waits: Waits,
}

/// The conditions under which a forwarded job may commit. If a condition fails, the job goes back
/// to its sender.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Forwarded {
    /// The value that the forwarding fence must have at the commit.
    pub(crate) fence: u64,
    /// The transaction must begin before this time.
    pub(crate) until: Instant,
}

impl Job {
    /// Creates a job, and decides whether it needs a lease. A change to a single record needs that
    /// record's lease. Baskets rely on row locks instead. Changes to resident records take no lease
    /// either, so that a killed instance does not delay the others.
    pub(crate) fn new(request: Request) -> Self {
        let keys = request.keys();
        let lease = match keys[..] {
            [key] if request.resident_access == ResidentAccess::Denied => Some(key),
            _ => None,
        };
        let request = Arc::new(request);
        let waits = Waits::current();
        waits.set_request(&request);
        waits.set_record(keys.first().copied());
        Self {
            request,
            keys,
            arrived: Instant::now(),
            lease,
            forwarded: None,
            waits,
        }
    }

    /// Estimates how many changes the job adds to a transaction. For a whole order, the exact
    /// number depends on holds that are not read yet.
    pub(crate) fn size(&self) -> usize {
        let lines = self.request.changes.len() + self.request.lines().len();
        lines.max(self.keys.len())
    }
}
