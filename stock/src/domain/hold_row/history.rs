//! Summarizes an order's totals in English, such as `units of the order: 2 paid, 1 expired`.

use super::{HoldRow, HoldTotals};
use crate::domain::hold::HoldState;

/// Describes what happened to the units of the order with these holds, for use in an error message.
/// Returns `None` if all its units are still locked.
pub(crate) fn describe_history_unless_all_locked(holds: &[HoldRow]) -> Option<String> {
    if holds.is_empty() {
        return Some("the order is unknown".to_owned());
    }
    let sum = |units: fn(&HoldRow, HoldTotals) -> u64| -> u64 {
        let each = holds
            .iter()
            .map(|row| units(row, row.totals.unwrap_or_default()));
        each.fold(0, u64::saturating_add)
    };
    let counted = [
        (sum(|row, _| row.hold.held.reserved), "paid"),
        (sum(|_, totals| totals.shipped), "shipped"),
        (sum(|_, totals| totals.returned), "returned"),
        (sum(|_, totals| totals.cancelled), "cancelled"),
        (sum(|_, totals| totals.refunded), "refunded"),
        (sum(|_, totals| totals.expired), "expired"),
    ];
    let counted = counted.iter().filter(|(units, _)| *units > 0);
    let mut parts: Vec<_> = counted
        .map(|(units, way)| format!("{units} {way}"))
        .collect();
    let uncounted = || holds.iter().filter(|row| row.totals.is_none());
    if uncounted().any(|row| row.hold.lapsed || row.hold.state == HoldState::Expired) {
        parts.push("an unknown number expired".to_owned());
    }
    if uncounted().any(|row| row.hold.state == HoldState::Closed) {
        parts.push("an unknown number shipped or cancelled".to_owned());
    }
    (!parts.is_empty()).then(|| format!("units of the order: {}", parts.join(", ")))
}
