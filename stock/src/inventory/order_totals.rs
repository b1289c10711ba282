//! The sums of an order's units, as responses and errors report them.

use crate::domain::hold::Held;
use crate::domain::hold_row::{HoldRow, HoldTotals};

/// What has become of all units of an order. The five totals are `None` once an older version has
/// changed a hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct OrderTotals {
    /// The units that are ordered and not paid yet.
    pub locked: u64,
    /// The units that are paid and not shipped yet.
    pub reserved: u64,
    /// The total of deducted units.
    pub shipped: Option<u64>,
    /// The total of unlocked units, including those that were taken out of the cart.
    pub cancelled: Option<u64>,
    /// The total of released units.
    pub refunded: Option<u64>,
    /// The total of expired units, including those that were locked again.
    pub expired: Option<u64>,
    /// The total of returned units.
    pub returned: Option<u64>,
}

impl OrderTotals {
    pub(super) fn of(holds: &[HoldRow]) -> Self {
        let held = |units: fn(Held) -> u64| {
            holds
                .iter()
                .fold(0, |sum, row| units(row.hold.held).saturating_add(sum))
        };
        let total = |units: fn(HoldTotals) -> u64| {
            holds
                .iter()
                .try_fold(0, |sum, row| Some(units(row.totals?).saturating_add(sum)))
        };
        Self {
            locked: held(|held| held.locked),
            reserved: held(|held| held.reserved),
            shipped: total(|totals| totals.shipped),
            cancelled: total(|totals| totals.cancelled),
            refunded: total(|totals| totals.refunded),
            expired: total(|totals| totals.expired),
            returned: total(|totals| totals.returned),
        }
    }
}
