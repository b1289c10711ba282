//! Counts the answers that buyers got. This is the only side of a sale that the database does not have.

use std::collections::BTreeMap;
use std::fmt;

use parking_lot::Mutex;
use serde::Serialize;

use crate::domain::operation::Operation;
use crate::domain::unit_of_work::Rejection;
use crate::repository::error::RepositoryError;

/// The outcome of an operation, as its buyer was told.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reply {
    /// It was done.
    Done,
    /// The levels did not allow it.
    Refused,
    /// It was not done, for another reason.
    Failed(&'static str),
    /// It may have been done.
    Unknown(&'static str),
}

impl From<&RepositoryError> for Reply {
    fn from(error: &RepositoryError) -> Self {
        match error {
            RepositoryError::Rejected(Rejection::Refused { .. }) => Self::Refused,
            RepositoryError::OutcomeUnknown { .. } => Self::Unknown(error.code().name()),
            _ => Self::Failed(error.code().name()),
        }
    }
}

/// The answers of all buyers of a sale.
#[derive(Debug)]
pub(super) struct Tally(Mutex<Told>);

/// Sums over all buyers.
#[derive(Debug, Clone, Default)]
pub(super) struct Told {
    /// Units that were put on sale.
    pub(super) units: u64,
    /// Operations the levels did not allow.
    pub(super) refused: u64,
    /// Operations that failed for another reason, by error code.
    pub(super) failed: BTreeMap<&'static str, u64>,
    done: Units,
    /// Operations without an answer yet, or with an unknown outcome.
    unsettled: Units,
}

/// Units by operation.
type Units = BTreeMap<Operation, u64>;

/// The figures of a sale. `units + oversold` is `sold + left`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub(super) struct Figures {
    pub(super) title: &'static str,
    pub(super) units: u64,
    /// Units of all accepted orders that were not cancelled: `shipped + in_orders`.
    pub(super) sold: u64,
    pub(super) shipped: u64,
    /// Units of orders that are not shipped yet.
    pub(super) in_orders: u64,
    pub(super) left: u64,
    /// Units that were sold beyond the stock.
    pub(super) oversold: u64,
}

impl Tally {
    /// Starts to count a sale of this many units.
    pub(super) fn new(units: u64) -> Self {
        Self(Mutex::new(Told {
            units,
            ..Told::default()
        }))
    }

    /// Counts a request. Until it is answered, its units may be on either side.
    pub(super) fn asked(&self, operation: Operation, units: u64) {
        let mut told = self.0.lock();
        *told.unsettled.entry(operation).or_default() += units;
        if operation == Operation::Add {
            // Buyers may get these units before the answer comes.
            told.units += units;
        }
    }

    /// Counts the answer to a request.
    pub(super) fn answered(&self, operation: Operation, units: u64, outcome: Reply) {
        let mut told = self.0.lock();
        if !matches!(outcome, Reply::Unknown(_)) {
            *told.unsettled.entry(operation).or_default() -= units;
            if operation == Operation::Add && outcome != Reply::Done {
                told.units -= units;
            }
        }
        match outcome {
            Reply::Done => *told.done.entry(operation).or_default() += units,
            Reply::Refused => told.refused += 1,
            Reply::Failed(code) | Reply::Unknown(code) => {
                *told.failed.entry(code).or_default() += 1;
            }
        }
    }

    /// The current sums.
    pub(super) fn told(&self) -> Told {
        self.0.lock().clone()
    }
}

impl Told {
    /// Units that buyers have received.
    fn shipped(&self) -> u64 {
        self.done(Operation::Deduct)
    }

    /// The fewest and the most units that the database may have now.
    pub(super) fn expected_stock(&self) -> (u64, u64) {
        let most = self.units.saturating_sub(self.shipped());
        (
            most.saturating_sub(self.unsettled(Operation::Deduct) + self.unsettled(Operation::Add)),
            most,
        )
    }

    pub(super) fn figures(&self, title: &'static str) -> Figures {
        let units = self.units;
        let shipped = self.shipped();
        // Units that may have been put back do not count as ordered.
        let put_back = self.done(Operation::Unlock) + self.unsettled(Operation::Unlock);
        let sold = self
            .done(Operation::Lock)
            .saturating_sub(put_back)
            .max(shipped);
        Figures {
            title,
            units,
            sold,
            shipped,
            in_orders: sold - shipped,
            left: units.saturating_sub(sold),
            oversold: sold.saturating_sub(units),
        }
    }

    fn done(&self, operation: Operation) -> u64 {
        self.done.get(&operation).copied().unwrap_or(0)
    }

    fn unsettled(&self, operation: Operation) -> u64 {
        self.unsettled.get(&operation).copied().unwrap_or(0)
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            title,
            units,
            sold,
            left,
            oversold,
            ..
        } = self;
        write!(
            f,
            "{title}: {sold} of {units} units sold, {left} left, {oversold} oversold"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tally(units: u64, steps: &[(Operation, u64, Reply)]) -> Told {
        let tally = Tally::new(units);
        for (operation, units, outcome) in steps {
            tally.asked(*operation, *units);
            tally.answered(*operation, *units, *outcome);
        }
        tally.told()
    }

    fn figures(told: &Told) -> [u64; 5] {
        let Figures {
            units,
            sold,
            shipped,
            in_orders,
            left,
            oversold,
            ..
        } = told.figures("");
        assert_eq!((units + oversold, sold), (sold + left, shipped + in_orders));
        [units, shipped, in_orders, left, oversold]
    }

    #[test]
    fn the_figures_add_up() {
        let mut steps = vec![
            (Operation::Lock, 3, Reply::Done),
            (Operation::Lock, 2, Reply::Done),
            (Operation::Lock, 9, Reply::Refused),
            (Operation::Lock, 1, Reply::Done),
            (Operation::Unlock, 2, Reply::Done),
            (Operation::Reserve, 3, Reply::Done),
            (Operation::Deduct, 3, Reply::Done),
        ];
        assert_eq!(figures(&tally(10, &steps)), [10, 3, 1, 6, 0]);
        steps.push((Operation::Add, 5, Reply::Done));
        steps.push((Operation::Add, 5, Reply::Failed("store_unavailable")));
        assert_eq!(figures(&tally(10, &steps)), [15, 3, 1, 11, 0]);
        steps.push((Operation::Lock, 14, Reply::Done));
        assert_eq!(figures(&tally(10, &steps)), [15, 3, 15, 0, 3]);
    }

    #[test]
    fn what_was_not_answered_counts_for_neither_side() {
        let unknown = Reply::Unknown("outcome_unknown");
        let told = tally(
            10,
            &[
                (Operation::Lock, 3, Reply::Done),
                (Operation::Unlock, 1, unknown),
                (Operation::Deduct, 2, unknown),
                (Operation::Add, 5, unknown),
            ],
        );
        assert_eq!(figures(&told), [15, 0, 2, 13, 0]);
        assert_eq!(told.expected_stock(), (8, 15));
        assert_eq!(told.failed["outcome_unknown"], 3);
    }
}
