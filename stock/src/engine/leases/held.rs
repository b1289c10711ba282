//! How long a process keeps a lease.

use std::time::{Duration, Instant};

use redlock::Guard;

#[derive(Debug, Clone, Copy)]
struct LeaseTimeLimits {
    /// After this time the process releases the lease, and asks again.
    turn_length: Duration,
    /// How long the lease may go unused before it is released.
    idle_timeout: Duration,
}

/// The terms while no other program waits for the record. Instances do not wait for each other, so
/// turns can be long. That helps, because a job that arrives as a turn ends misses a transaction,
/// and delays the other jobs that were forwarded in the same message.
const UNCONTENDED_TIME_LIMITS: LeaseTimeLimits = LeaseTimeLimits {
    turn_length: Duration::from_secs(1),
    idle_timeout: Duration::from_millis(800),
};

/// The terms while other processes wait for the record.
///
/// The turn is short, because a request waits for the turn of every process ahead of it: 30 ms
/// behind three processes. A much shorter turn would lower the throughput, because nothing is
/// written during a hand-over, which takes about as long as a transaction.
const CONTENDED_TIME_LIMITS: LeaseTimeLimits = LeaseTimeLimits {
    turn_length: Duration::from_millis(10),
    idle_timeout: Duration::from_millis(2),
};

/// A lease that this process has.
#[derive(Debug)]
pub(super) struct HeldLease {
    pub(super) guard: Guard,
    /// When the commit loop last chose a job to run under this lease. `None` before the first use.
    pub(super) used_at: Option<Instant>,
    granted_at: Instant,
    terms: LeaseTimeLimits,
}

impl HeldLease {
    pub(super) fn new(guard: Guard, is_contended: bool, now: Instant) -> Self {
        let terms = if is_contended {
            CONTENDED_TIME_LIMITS
        } else {
            UNCONTENDED_TIME_LIMITS
        };
        Self {
            guard,
            used_at: None,
            granted_at: now,
            terms,
        }
    }

    /// Whether the process has had the lease for its full turn, and must release it.
    ///
    /// Always false before the first use. For example, a lease with a turn of 10 ms arrives during
    /// a transaction of 50 ms. The next transaction still uses that lease.
    pub(super) fn is_turn_over(&self, now: Instant) -> bool {
        self.used_at.is_some() && now >= self.granted_at + self.terms.turn_length
    }

    pub(super) fn is_idle(&self, now: Instant) -> bool {
        now >= self.used_at.unwrap_or(self.granted_at) + self.terms.idle_timeout
    }
}
