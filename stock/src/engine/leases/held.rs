//! How long a process keeps a lease.

use std::time::{Duration, Instant};

use redlock::Guard;

#[derive(Debug, Clone, Copy)]
struct Terms {
    /// After this time the process releases the lease, and asks again.
    turn: Duration,
    /// How long the lease may be unused.
    linger: Duration,
}

/// The terms while no other process waits for the record.
const UNCONTENDED: Terms = Terms {
    turn: Duration::from_millis(250),
    linger: Duration::from_millis(200),
};

/// The terms while other processes wait for the record. Their requests wait for the turns of all others. Nothing is written
/// while a lease changes hands, which takes about as long as a transaction, so a much shorter turn costs rate.
const CONTENDED: Terms = Terms {
    turn: Duration::from_millis(10),
    linger: Duration::from_millis(2),
};

/// The terms of a writer with forwarded requests are so many times as long. Each new token costs them a round trip.
const FOR_OTHERS: u32 = 4;

/// A lease that this process has.
#[derive(Debug)]
pub(super) struct HeldLease {
    pub(super) guard: Guard,
    /// When the jobs of its latest transaction were chosen.
    pub(super) used_at: Option<Instant>,
    /// Whether other instances have forwarded requests for it.
    pub(super) serves_others: bool,
    granted_at: Instant,
    terms: Terms,
}

impl HeldLease {
    pub(super) fn new(guard: Guard, is_contended: bool, now: Instant) -> Self {
        Self {
            guard,
            used_at: None,
            serves_others: false,
            granted_at: now,
            terms: if is_contended { CONTENDED } else { UNCONTENDED },
        }
    }

    /// A lease may arrive during a transaction that outlasts its turn. The next transaction still uses it.
    pub(super) fn is_turn_over(&self, now: Instant) -> bool {
        self.used_at.is_some() && now >= self.granted_at + self.stretched(self.terms.turn)
    }

    pub(super) fn is_idle(&self, now: Instant) -> bool {
        now >= self.used_at.unwrap_or(self.granted_at) + self.stretched(self.terms.linger)
    }

    fn stretched(&self, time: Duration) -> Duration {
        if self.serves_others {
            time * FOR_OTHERS
        } else {
            time
        }
    }
}
