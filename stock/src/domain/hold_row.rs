//! A hold with its totals: what has become of its units.
//!
//! An order remembers its expired units as *lost*, so that a late payment can take them again.
//! Locking the variant again, in any warehouse, makes up for lost units.
//!
//! A transaction may write only the holds of the records that it has locked. Suppose two units
//! expire in warehouse 0, and the order locks one again in warehouse 1. The first hold keeps `lost
//! = 2`, and the second gets `replaced = 1`. [`lost_units_per_hold`] subtracts: one unit is still
//! lost.

mod history;

use crate::domain::hold::{Hold, HoldState};
use crate::domain::operation::{Id, MAX_INTEGER, Operation};
use crate::domain::request::{Change, Customer};

pub(crate) use self::history::describe_history_unless_all_locked;

/// A hold with everything that the stock rules need. Reading it takes two joins, which lists of
/// holds do without.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HoldRow {
    /// The hold.
    pub hold: Hold,
    /// The product of its record.
    pub(crate) product_id: Id,
    /// The customer of its order, as it was read.
    pub(crate) customer: Option<Customer>,
    /// Becomes `None` permanently once an older version of this program has written the hold.
    pub(crate) totals: Option<HoldTotals>,
    /// The total number of units that the order is known to have locked in this record.
    pub(crate) ordered: u64,
    /// Whether a lock of the whole order may have written this hold. Such a lock decides who the
    /// order's customer is.
    pub(crate) is_placed: bool,
}

/// How many units have left a hold, broken down by what happened to them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct HoldTotals {
    pub(crate) shipped: u64,
    pub(crate) cancelled: u64,
    pub(crate) refunded: u64,
    pub(crate) expired: u64,
    pub(crate) returned: u64,
    /// Expired units that were not locked again in this record.
    pub(crate) lost: u64,
    /// Lost units of the variant's other holds that were locked again in this record.
    pub(crate) replaced: u64,
}

impl HoldRow {
    /// Returns the row for `hold`, which is the result of `change`. `before` contains the order's
    /// holds of that variant before the change, sorted by warehouse.
    pub(super) fn after_change(
        before: &[&Self],
        hold: Hold,
        product_id: Id,
        change: &Change,
    ) -> Self {
        let index = before.iter().position(|row| row.hold.key == hold.key);
        let mut row = match index {
            Some(index) => Self {
                hold,
                ..before[index].clone()
            },
            None => Self {
                hold,
                product_id,
                customer: None,
                totals: Some(HoldTotals::default()),
                ordered: 0,
                is_placed: false,
            },
        };
        let units = change.quantity.get();
        if change.operation != Operation::Lock {
            row.totals = row.totals.and_then(|totals| totals.after_change(change));
            return row;
        }
        row.ordered = (row.ordered + units).min(MAX_INTEGER);
        if let Some(totals) = &mut row.totals {
            let lost = lost_units_per_hold(before);
            let regained = units.min(lost.iter().sum());
            let own = regained.min(index.map_or(0, |index| lost[index]));
            totals.lost -= own;
            totals.replaced += regained - own;
        }
        row
    }

    /// The units that were shipped and not returned. 0 if that is unknown.
    pub(super) fn returnable_units(&self) -> u64 {
        let totals = self.totals.unwrap_or_default();
        totals.shipped.saturating_sub(totals.returned)
    }

    /// The units of this hold that count towards the customer's purchase limit.
    pub(super) fn units_toward_limit(&self) -> u64 {
        match self.totals {
            Some(_) => self.hold.held.locked + self.hold.held.reserved + self.returnable_units(),
            None => self.ordered,
        }
    }

    /// Whether the hold has paid units or has shipped some. If its totals are unknown, a closed
    /// hold counts too, because it may have been shipped.
    pub(super) fn may_have_been_paid(&self) -> bool {
        let was_shipped = self
            .totals
            .map_or(self.hold.state == HoldState::Closed, |totals| {
                totals.shipped > 0
            });
        self.hold.held.reserved > 0 || was_shipped
    }

    /// Whether this hold affects the count of its variant's lost units, because it has lost or
    /// replaced some.
    pub(crate) fn has_lost_or_replaced_units(&self) -> bool {
        self.totals
            .is_some_and(|totals| totals.lost > 0 || totals.replaced > 0)
    }
}

impl HoldTotals {
    /// Returns the totals after any change other than a lock, or `None` if a total would be too
    /// large for JSON.
    fn after_change(mut self, change: &Change) -> Option<Self> {
        let units = change.quantity.get();
        let total = match change.operation {
            Operation::Unlock if change.expired_at.is_some() => {
                self.lost += units;
                &mut self.expired
            }
            Operation::Unlock => &mut self.cancelled,
            Operation::Release => &mut self.refunded,
            Operation::Deduct => &mut self.shipped,
            _ => return Some(self),
        };
        *total += units;
        (*total <= MAX_INTEGER).then_some(self)
    }
}

pub(super) fn is_same_variant(a: &&HoldRow, b: &&HoldRow) -> bool {
    a.hold.key.variant_id == b.hold.key.variant_id
}

/// The lost units of each hold. All `holds` belong to one order and one variant. Unknown totals
/// count as 0.
pub(super) fn lost_units_per_hold(holds: &[&HoldRow]) -> Vec<u64> {
    let totals = |row: &HoldRow| row.totals.unwrap_or_default();
    let mut lost: Vec<_> = holds.iter().map(|row| totals(row).lost).collect();
    for (own, row) in holds.iter().enumerate() {
        let mut replaced = totals(row).replaced;
        if replaced == 0 {
            continue;
        }
        let others = (0..holds.len()).filter(|index| *index != own);
        for index in others.chain([own]) {
            let units = replaced.min(lost[index]);
            lost[index] -= units;
            replaced -= units;
        }
    }
    lost
}
