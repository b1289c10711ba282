//! Payments go on while the lock nodes have no quorum. Only the second half of each outage counts,
//! because leases from before it may still be valid in the first.

use crate::clock::seconds;
use crate::faults::node::NO_QUORUM;
use crate::record::{Asked, History, Op, Span, TEMPORARY_ERRORS, Verdict};

pub(super) fn check(history: &History) -> Vec<String> {
    let faults = history.faults.iter();
    let outages = Vec::from_iter(faults.filter(|fault| fault.name == NO_QUORUM));
    if outages.is_empty() {
        return vec!["the quorum was never lost, so nothing was shown".to_owned()];
    }
    let violations = outages.into_iter();
    violations
        .flat_map(|outage| check_outage(history, outage))
        .collect()
}

fn check_outage(history: &History, outage: &Span) -> Vec<String> {
    // The span ends when the nodes are back, so leave out its last tenth.
    let length = outage.to - outage.from;
    let window = outage.from + length / 2..outage.to - length / 10;
    let is_in_window = |op: &&Op| is_payment(op) && window.contains(&op.at);
    let (mut violations, mut is_any_taken) = (Vec::new(), false);
    for op in history.ops.iter().filter(is_in_window) {
        match op.told.as_ref().map(|told| (&told.verdict, told.at)) {
            Some((Verdict::Done { .. }, at)) => is_any_taken |= window.contains(&at),
            Some((Verdict::Refused { code }, _)) if TEMPORARY_ERRORS.contains(&code.as_str()) => {
                violations.push(format!("a payment failed with {code}: {:?}", op.asked));
            }
            _ => {}
        }
    }
    if !is_any_taken {
        violations.push(format!(
            "no payment was taken from {:.1} s to {:.1} s",
            seconds(history.started, window.start),
            seconds(history.started, window.end)
        ));
    }
    violations
}

fn is_payment(op: &Op) -> bool {
    match &op.asked {
        Asked::Change { parts, .. } => parts.iter().all(|part| part.operation == "reserve"),
        Asked::Order(order) => order.verb == "reserve",
        Asked::Checkout(_) | Asked::Read => false,
    }
}
