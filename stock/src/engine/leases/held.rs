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

/// The terms of an instance while no other program waits. Instances do not wait for each other, so turns can be longer.
/// A job that meets the end of a turn misses a transaction, and delays the other jobs of its message.
const OF_INSTANCE: Terms = Terms {
    turn: Duration::from_secs(1),
    linger: Duration::from_millis(800),
};

/// Whose record leases a process waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Queuing {
    /// A program that uses the library waits for every holder.
    BehindAll,
    /// An instance of the service waits only for other programs. Row locks order the instances among themselves.
    BehindPrograms,
}

/// A lease that this process has.
#[derive(Debug)]
pub(super) struct HeldLease {
    pub(super) guard: Guard,
    /// When the jobs of its latest transaction were chosen.
    pub(super) used_at: Option<Instant>,
    granted_at: Instant,
    terms: Terms,
}

impl HeldLease {
    pub(super) fn new(guard: Guard, is_contended: bool, queuing: Queuing, now: Instant) -> Self {
        let terms = match queuing {
            _ if is_contended => CONTENDED,
            Queuing::BehindAll => UNCONTENDED,
            Queuing::BehindPrograms => OF_INSTANCE,
        };
        Self {
            guard,
            used_at: None,
            granted_at: now,
            terms,
        }
    }

    /// A lease may arrive during a transaction that outlasts its turn. The next transaction still uses it.
    pub(super) fn is_turn_over(&self, now: Instant) -> bool {
        self.used_at.is_some() && now >= self.granted_at + self.terms.turn
    }

    pub(super) fn is_idle(&self, now: Instant) -> bool {
        now >= self.used_at.unwrap_or(self.granted_at) + self.terms.linger
    }
}
