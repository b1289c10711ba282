//! When transactions must search for unique keys that a frozen process has inserted, and not
//! committed.
//!
//! Such a key is a request's id, a customer's turn, or a cart's revision. An insert of the same key
//! waits, and with it all jobs of its transaction. After the first such wait, each transaction
//! searches for its keys before it writes. A job with a taken key leaves the transaction, and tries
//! again later. The search costs a round trip, so it ends when the frozen transaction must have
//! ended.

use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::timing::LEASE;

/// The pause before a job with a taken key tries again.
pub(super) const TAKEN_KEY_RETRY_DELAY: Duration = Duration::from_millis(50);

/// The longest time of one search. It needs a connection for reads, and slow reads may have all of
/// them.
pub(super) const KEY_SEARCH_TIMEOUT: Duration = Duration::from_millis(500);

/// How long the search goes on after the last taken key. By then the server has ended a silent
/// session.
const KEY_SEARCH_PERIOD: Duration = LEASE.saturating_add(Duration::from_secs(1));

/// Remembers when a transaction has last met a key of another transaction.
#[derive(Debug, Default)]
pub(super) struct StuckKeys {
    last_conflict_at: Mutex<Option<Instant>>,
}

impl StuckKeys {
    /// Notes that an insert has timed out, or that a search has found a taken key.
    pub(super) fn record_conflict(&self, now: Instant) {
        *self.last_conflict_at.lock() = Some(now);
    }

    /// Whether a transaction must search for its keys before it writes.
    pub(super) fn may_exist(&self, now: Instant) -> bool {
        self.last_conflict_at
            .lock()
            .is_some_and(|at| now < at + KEY_SEARCH_PERIOD)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checks_for_stuck_unique_keys_run_from_a_conflict_until_the_session_timeout() {
        let keys = StuckKeys::default();
        let start = Instant::now();
        assert!(!keys.may_exist(start));
        keys.record_conflict(start);
        assert!(keys.may_exist(start + LEASE));
        assert!(!keys.may_exist(start + 2 * LEASE));
    }
}
