//! Payments go on while the lock nodes have no quorum. The first half of the planned outage does
//! not count, because leases from before it may still be valid.

use std::ops::Range;

use crate::clock::{Nanos, seconds};
use crate::record::{Asked, History, Op, TEMPORARY_ERRORS, Told, Verdict};

pub(super) fn check(history: &History) -> Vec<String> {
    let Some(window) = &history.without_quorum else {
        return vec!["the quorum was never lost, so nothing was shown".to_owned()];
    };
    let mut violations = Vec::new();
    for op in &history.ops {
        if is_payment_in(op, window)
            && let Verdict::Refused { code } = op.verdict()
            && TEMPORARY_ERRORS.contains(&code.as_str())
        {
            violations.push(format!("a payment failed with {code}: {:?}", op.asked));
        }
    }
    if !history.ops.iter().any(|op| is_taken_in(op, window)) {
        violations.push(format!(
            "no payment was taken from {:.1} s to {:.1} s",
            seconds(history.started, window.start),
            seconds(history.started, window.end)
        ));
    }
    violations
}

/// Whether `op` is a payment that began and succeeded in `window`.
pub(crate) fn is_taken_in(op: &Op, window: &Range<Nanos>) -> bool {
    let is_done =
        |told: &Told| matches!(told.verdict, Verdict::Done { .. }) && told.at < window.end;
    is_payment_in(op, window) && op.told.as_ref().is_some_and(is_done)
}

fn is_payment_in(op: &Op, window: &Range<Nanos>) -> bool {
    is_payment(op) && window.contains(&op.at)
}

fn is_payment(op: &Op) -> bool {
    match &op.asked {
        Asked::Change { parts, .. } => parts.iter().all(|part| part.operation == "reserve"),
        Asked::Order(order) => order.verb == "reserve",
        Asked::Checkout(_) | Asked::Read => false,
    }
}
