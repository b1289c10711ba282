//! The invariants, one file each. They must hold under every fault. Each checks the record of a
//! run, and returns its violations.

pub(crate) mod balance;
mod checkout;
mod exclusion;
mod holds;
mod levels;
mod losses;
mod negative;
mod once;
mod order;
pub(crate) mod payments;
pub(crate) mod recovery;
mod stale;
mod sums;
mod tokens;
mod whole_orders;
mod writers;

use crate::record::History;

pub(crate) use self::exclusion::overlaps;

/// An invariant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Invariant {
    /// No two valid guards of one key.
    Exclusion,
    /// Tokens grow.
    Tokens,
    /// No write under an older token comes after one under a newer one, and no accepted write is
    /// lost.
    StaleWrites,
    /// No level was ever negative.
    NothingNegative,
    /// Levels are the sum of the log, and each entry has the effect of its operation.
    Sums,
    /// Every answered operation is in the log exactly once, and nothing else is.
    ExactlyOnce,
    /// The same for orders that Redis accepts before the database has them.
    OrdersOnce,
    /// The same, except for orders that a Redis has lost with its data.
    Losses,
    /// Holds agree with the log, and expire in time.
    Holds,
    /// A request for a whole order moves all its holds.
    WholeOrders,
    /// Each call of the checkout has the effect that the manual describes.
    Checkout,
    /// Operations that did not overlap have the same order in the log.
    RealTimeOrder,
    /// Work continues, and throughput recovers soon after the last fault.
    Recovery,
    /// Payments are taken while the lock nodes have no quorum.
    Payments,
    /// New readers do not keep a writer waiting for ever.
    Writers,
}

impl Invariant {
    /// The name in reports.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Exclusion => "no two valid guards",
            Self::Tokens => "tokens grow",
            Self::StaleWrites => "no stale write accepted",
            Self::NothingNegative => "nothing negative",
            Self::Sums => "levels equal the sum of the log",
            Self::ExactlyOnce => "every answered operation logged exactly once",
            Self::OrdersOnce => "every answered order logged exactly once",
            Self::Losses => "nothing lost but what was not written back",
            Self::Holds => "holds agree with the log",
            Self::WholeOrders => "orders move as a whole",
            Self::Checkout => "checkouts do what the manual says",
            Self::RealTimeOrder => "real time agrees with versions",
            Self::Recovery => "work goes on",
            Self::Payments => "payments go on without a quorum",
            Self::Writers => "waiting writers are served",
        }
    }

    /// The violations. Empty if the invariant holds.
    pub(crate) fn check(self, history: &History) -> Vec<String> {
        match self {
            Self::Exclusion => exclusion::check(history),
            Self::Tokens => tokens::check(history),
            Self::StaleWrites => stale::check(history),
            Self::NothingNegative => negative::check(history),
            Self::Sums => sums::check(history),
            Self::ExactlyOnce => once::check(history),
            Self::OrdersOnce => once::check_orders(history),
            Self::Losses => losses::check(history),
            Self::Holds => holds::check(history),
            Self::WholeOrders => whole_orders::check(history),
            Self::Checkout => checkout::check(history),
            Self::RealTimeOrder => order::check(history),
            Self::Recovery => recovery::check(history),
            Self::Payments => payments::check(history),
            Self::Writers => writers::check(history),
        }
    }
}
