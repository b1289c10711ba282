//! Every answered operation is in the log exactly once, and agrees with its answer. A refused one
//! is not there. One with an unknown outcome is there once or not at all, and never in part. There
//! are no other entries.

use std::collections::BTreeMap;

use crate::clock::Nanos;
use crate::record::{Asked, History, Logged, Op, Verdict};
use crate::requests::{Levels, Line, Part, WholeOrder};

/// The prefix of requests that unlock expired holds.
pub(super) const EXPIRY: &str = "expire:";

pub(super) fn check(history: &History) -> Vec<String> {
    check_unless(history, Answers::Exact, |_, _| false)
}

/// The same for orders that Redis accepts before the database has them.
pub(super) fn check_orders(history: &History) -> Vec<String> {
    check_unless(history, Answers::Promised, |_, _| false)
}

/// Which answers have the version and the levels of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Answers {
    /// All of them.
    Exact,
    /// All except those to plain locks, because Redis answers them before they are written.
    Promised,
}

/// The same, but some entries may be missing. The function decides from the time of the request and
/// of the answer.
pub(super) fn check_unless(
    history: &History,
    answers: Answers,
    may_be_lost: impl Fn(Nanos, Nanos) -> bool,
) -> Vec<String> {
    let mut log: BTreeMap<&str, Vec<&Logged>> = BTreeMap::new();
    // Version 0 is the creation.
    for entry in history.logged.iter().filter(|entry| entry.version > 0) {
        log.entry(&entry.request_id).or_default().push(entry);
    }
    let mut broken = Vec::new();
    for op in &history.ops {
        let Some(id) = op.asked.id() else {
            continue;
        };
        let mut entries = log.remove(id).unwrap_or_default();
        entries.sort_by_key(|entry| entry.position);
        if entries.is_empty()
            && op
                .told
                .as_ref()
                .is_some_and(|told| may_be_lost(op.at, told.at))
        {
            continue;
        }
        broken.extend(wrong(op, &entries, answers).map(|what| format!("{id}: {what}")));
    }
    // Expired holds are unlocked by the service. Another invariant checks them.
    let unexpected = log.into_keys().filter(|id| !id.starts_with(EXPIRY));
    broken.extend(unexpected.map(|id| format!("{id} is in the log, but was never requested")));
    broken
}

fn wrong(op: &Op, entries: &[&Logged], answers: Answers) -> Option<String> {
    let is_exact = answers == Answers::Exact || !op.asked.may_be_promised();
    let whole = is_whole(&op.asked, entries);
    match op.told.as_ref().map(|told| &told.verdict) {
        Some(Verdict::Done { .. }) if !whole => Some(format!(
            "answered, and the {} entries in the log are not what it asked for",
            entries.len()
        )),
        Some(Verdict::Done { records })
            if records.len() != entries.len()
                || (is_exact && !entries.iter().zip(records).all(is_as_told)) =>
        {
            Some("answered with other levels than the log has".to_owned())
        }
        Some(Verdict::Refused { code }) if !entries.is_empty() => {
            Some(format!("refused ({code}), and in the log"))
        }
        _ if !entries.is_empty() && !whole => Some(format!(
            "unknown, and the {} entries in the log are not what it asked for",
            entries.len()
        )),
        _ => None,
    }
}

/// Whether the entries are those of the request, each once.
fn is_whole(asked: &Asked, entries: &[&Logged]) -> bool {
    let is_numbered = entries
        .iter()
        .enumerate()
        .all(|(position, entry)| entry.position == position);
    is_numbered
        && match asked {
            Asked::Change { parts, .. } => {
                entries.len() == parts.len() && entries.iter().zip(parts).all(is_part)
            }
            Asked::Order(order) => is_order(order, entries),
            // Another invariant checks which units the call has moved.
            Asked::Checkout(checkout) => is_of_order(&checkout.order, entries),
            Asked::Read => false,
        }
}

fn is_part((entry, part): (&&Logged, &Part)) -> bool {
    let (action, quantity) = match part.operation.as_str() {
        "remove" => ("reset", entry.before[0] - entry.after[0]),
        operation => (operation, entry.quantity),
    };
    entry.key == part.key
        && entry.order == part.order
        && entry.action == action
        && u64::try_from(quantity) == Ok(part.quantity)
}

/// Which holds a verb must move is checked by another invariant.
fn is_order(order: &WholeOrder, entries: &[&Logged]) -> bool {
    let is_done = match order.verb.as_str() {
        "lock" => {
            entries.len() == order.lines.len() && entries.iter().zip(&order.lines).all(is_line)
        }
        "extend" => entries
            .iter()
            .all(|entry| entry.action == "lock" && entry.quantity == 0),
        verb => entries.iter().all(|entry| entry.action == verb),
    };
    is_of_order(&order.order, entries) && is_done
}

/// Whether there are entries, and all belong to this order.
fn is_of_order(order: &str, entries: &[&Logged]) -> bool {
    let is_own = |entry: &&Logged| entry.order.as_deref() == Some(order);
    !entries.is_empty() && entries.iter().all(is_own)
}

fn is_line((entry, line): (&&Logged, &Line)) -> bool {
    entry.action == "lock"
        && entry.key.variant == line.variant
        && line.warehouses.contains(&entry.key.warehouse)
        && u64::try_from(entry.quantity) == Ok(line.quantity)
        && u64::try_from(entry.after[0]).is_ok_and(|available| available >= line.keep)
}

fn is_as_told((entry, told): (&&Logged, &Levels)) -> bool {
    let levels = [told.available, told.locked, told.reserved];
    (entry.key, entry.version) == (told.key, told.version)
        && entry
            .after
            .iter()
            .zip(levels)
            .all(|(had, told)| u64::try_from(*had) == Ok(told))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::Told;
    use crate::requests::Key;

    /// The violations for a lock of one unit with these records in its answer.
    fn wrong_with(records: Vec<Levels>, answers: Answers) -> Option<String> {
        let parts = vec![Part::new(1, "lock", 1)];
        let entry = Logged {
            key: Key::of(1),
            request_id: "a".to_owned(),
            position: 0,
            action: "lock".to_owned(),
            quantity: 1,
            before: [50, 0, 0],
            after: [49, 1, 0],
            fence: None,
            version: 1,
            order: None,
            expires_in: None,
            at: 0,
        };
        let told = Some(Told {
            at: 1,
            verdict: Verdict::Done { records },
        });
        let asked = Asked::Change {
            id: "a".to_owned(),
            parts,
        };
        wrong(
            &Op {
                buyer: 0,
                asked,
                at: 0,
                attempts: 1,
                told,
            },
            &[&entry],
            answers,
        )
    }

    #[test]
    fn the_exactly_once_invariant_requires_one_response_record_per_operation() {
        let record = Levels {
            key: Key::of(1),
            version: 1,
            available: 49,
            locked: 1,
            reserved: 0,
        };
        for answers in [Answers::Exact, Answers::Promised] {
            assert_eq!(wrong_with(vec![record], answers), None);
            assert!(wrong_with(Vec::new(), answers).is_some());
            assert!(wrong_with(vec![record, record], answers).is_some());
        }
    }

    #[test]
    fn the_exactly_once_invariant_allows_an_old_version_only_for_write_behind_orders() {
        let record = Levels {
            key: Key::of(1),
            version: 0,
            available: 49,
            locked: 1,
            reserved: 0,
        };
        assert!(wrong_with(vec![record], Answers::Exact).is_some());
        assert_eq!(wrong_with(vec![record], Answers::Promised), None);
    }
}
