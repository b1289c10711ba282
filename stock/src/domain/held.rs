//! Locked and reserved units that belong to orders.

use crate::domain::levels::StockLevels;
use crate::domain::operation::Operation;
use crate::domain::plural::count_of;

/// The units in one order's hold, or the total over all holds of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct Held {
    /// Ordered, but not paid yet.
    pub locked: u64,
    /// Paid, but not shipped yet.
    pub reserved: u64,
}

impl Held {
    /// The held units after an order's `operation`. `None` if the order holds fewer units than
    /// requested.
    pub(super) fn apply(self, operation: Operation, units: u64) -> Option<Self> {
        let Self { locked, reserved } = self;
        Some(match operation {
            Operation::Lock => Self {
                locked: locked.checked_add(units)?,
                reserved,
            },
            Operation::Unlock => Self {
                locked: locked.checked_sub(units)?,
                reserved,
            },
            Operation::Reserve => Self {
                locked: locked.checked_sub(units)?,
                reserved: reserved.checked_add(units)?,
            },
            Operation::Release | Operation::Deduct => Self {
                locked,
                reserved: reserved.checked_sub(units)?,
            },
            Operation::Add | Operation::Reset => self,
        })
    }

    pub(super) fn fits_within_levels(self, levels: StockLevels) -> bool {
        self.locked <= levels.locked() && self.reserved <= levels.reserved()
    }

    /// Returns the level that `operation` takes units from: its number of units and its name.
    pub(super) fn source_level(self, operation: Operation) -> (u64, &'static str) {
        match operation {
            Operation::Release | Operation::Deduct => (self.reserved, "reserved"),
            _ => (self.locked, "locked"),
        }
    }

    /// Says how many units an order has for `operation`, and what to do if its units are in another
    /// state.
    pub(super) fn describe_shortage(self, operation: Operation) -> String {
        let Self { locked, reserved } = self;
        let locked_units = count_of(locked, "locked unit");
        let reserved_units = count_of(reserved, "reserved unit");
        match operation {
            Operation::Release if locked > 0 => {
                format!("{reserved_units} ({locked} locked): unlock the locked ones")
            }
            Operation::Deduct if locked > 0 => {
                format!("{reserved_units} ({locked} locked): reserve them first")
            }
            Operation::Release | Operation::Deduct => reserved_units,
            Operation::Unlock if reserved > 0 => {
                format!("{locked_units} ({reserved} reserved): release the reserved ones")
            }
            _ => format!("{locked_units} ({reserved} reserved)"),
        }
    }
}
