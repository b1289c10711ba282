//! The units that an import reads, adds and removes. Compared with the sum that the user expects,
//! they reveal subtotals and missing rows in any layout and language.

use std::ops::AddAssign;

use super::batches::ResolvedRow;
use super::plan::RowOutcome;

/// The units of some rows. A change is measured against the stock that the import has read, so it
/// does not reflect orders between reading and writing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct ControlTotal {
    /// The units in the valid rows, whether or not they change anything. A duplicate counts once.
    pub(crate) listed: u128,
    pub(crate) added: u128,
    pub(crate) removed: u128,
}

impl ControlTotal {
    pub(super) fn of(listed: u128, outcomes: &[RowOutcome]) -> Self {
        let mut total = Self {
            listed,
            ..Self::default()
        };
        for outcome in outcomes {
            let (before, after) = match outcome {
                RowOutcome::Changed(plan) => {
                    let before = plan.record.map_or(0, |record| record.levels.stock());
                    (before, plan.stock.get())
                }
                RowOutcome::Removed(removal) => (removal.units, 0),
                _ => continue,
            };
            total.added += u128::from(after.saturating_sub(before));
            total.removed += u128::from(before.saturating_sub(after));
        }
        total
    }
}

impl AddAssign for ControlTotal {
    fn add_assign(&mut self, other: Self) {
        self.listed += other.listed;
        self.added += other.added;
        self.removed += other.removed;
    }
}

/// The units that a row lists. Its expected stock stands in for a quantity only in a new record.
pub(super) fn listed_units(ResolvedRow { row, record, .. }: &ResolvedRow) -> u128 {
    let units = row.quantity.or(row.expected.filter(|_| record.is_none()));
    units.map_or(0, |units| units.get().into())
}
