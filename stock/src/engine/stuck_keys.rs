//! Decides when transactions must search for unique keys that a frozen process has inserted but not
//! committed.
//!
//! Such a key is a request's id, a customer's turn, or a cart's revision. Inserting the same key
//! blocks, which holds up every job in that transaction. After the first such wait, each
//! transaction searches for its keys before it writes. A job with a taken key leaves the
//! transaction, and tries again later. The search costs a round trip, so transactions stop
//! searching once the frozen transaction is certain to have ended.

use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::timing::LEASE;

/// The pause before a job with a taken key tries again.
pub(super) const TAKEN_KEY_RETRY_DELAY: Duration = Duration::from_millis(50);

/// The time limit for one search. A search needs a read connection, and slow reads may be using all
/// of them.
pub(super) const KEY_SEARCH_TIMEOUT: Duration = Duration::from_millis(500);

/// How long transactions keep searching after the last taken key was seen. By then, the database
/// server has closed the frozen process's idle session.
const KEY_SEARCH_PERIOD: Duration = LEASE.saturating_add(Duration::from_secs(1));

/// Remembers when a transaction last ran into a unique key that another transaction had inserted.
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
