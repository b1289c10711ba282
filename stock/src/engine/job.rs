//! A request on its way to the database.

use std::sync::Arc;
use std::time::Instant;

use crate::domain::operation::StockKey;
use crate::domain::request::{Request, ResidentAccess};

/// A request, and what each layer needs to know of it. Other crates cannot name this type, so it may grow.
#[derive(Debug, Clone)]
pub struct Job {
    pub(crate) request: Arc<Request>,
    /// The records whose rows the job locks: sorted, without duplicates.
    pub(crate) keys: Vec<StockKey>,
    pub(crate) arrived: Instant,
    /// The record whose lease the job needs.
    pub(crate) lease: Option<StockKey>,
}

impl Job {
    /// A change of a single record needs its lease. Baskets need none, because they lock their rows. Changes of resident
    /// records need none either, so that a killed instance does not delay the others.
    pub(crate) fn new(request: Request) -> Self {
        let keys = request.keys();
        let lease = match keys[..] {
            [key] if request.resident_access == ResidentAccess::Denied => Some(key),
            _ => None,
        };
        Self {
            request: Arc::new(request),
            keys,
            arrived: Instant::now(),
            lease,
        }
    }

    /// The same request for a whole order, which locks these records too.
    pub(crate) fn lock_also(self, keys: Vec<StockKey>) -> Self {
        let mut request = Arc::unwrap_or_clone(self.request);
        request.lock_also(keys);
        Self::new(request)
    }

    /// How many changes the job adds to a transaction. Those of a whole order are not known yet.
    pub(super) fn size(&self) -> usize {
        self.request.changes.len().max(self.keys.len())
    }
}
