//! Remembers when a server rejected work, so that its connections are replaced.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::store::StoreError;

/// The time of the latest event of one kind. All clones share the same time.
#[derive(Debug, Clone, Default)]
pub(super) struct LastEventTime(Arc<Mutex<Option<Instant>>>);

impl LastEventTime {
    pub(super) fn set(&self) {
        *self.0.lock() = Some(Instant::now());
    }

    pub(super) fn is_within(&self, time: Duration) -> bool {
        self.0.lock().is_some_and(|latest| latest.elapsed() <= time)
    }
}

/// The time at which the server last rejected work, although it responded.
///
/// After a failover, the old server may turn read-only but keep its connections open, while new
/// connections reach the new server. So connections opened before the rejection are not reused.
#[derive(Debug, Clone, Default)]
pub(super) struct LastRejection(pub(super) LastEventTime);

impl LastRejection {
    /// Each connection is replaced at most once a second, even if there is no other server.
    const REPLACEMENT_INTERVAL: Duration = Duration::from_secs(1);

    pub(super) fn note(&self, error: &StoreError) {
        let is_rejection = match error {
            StoreError::ReadOnly(_) => true,
            StoreError::Unavailable(source) => source.as_database_error().is_some(),
            _ => false,
        };
        if is_rejection && !self.0.is_within(Self::REPLACEMENT_INTERVAL) {
            self.0.set();
        }
    }
}
