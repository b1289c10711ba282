//! Every answered operation is in the log exactly once, and agrees with its answer. A refused one
//! is not there. One with an unknown outcome is there once or not at all, and never in part. There
//! are no other entries.
//!
//! An unchanged line of a cart has no entry, unless it is the first. Its record in the answer must
//! be one that the log has had.

use std::collections::BTreeMap;

use crate::clock::Nanos;
use crate::record::{Asked, History, Logged, Op, Verdict};
use crate::requests::{Call, Checkout, Levels, Line, Part, WholeOrder};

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
    let versions = history.logged.iter();
    let versions = BTreeMap::from_iter(versions.map(|entry| ((entry.key, entry.version), entry)));
    let was_logged = |told: &Levels| {
        let entry = versions.get(&(told.key, told.version));
        entry.is_some_and(|entry| is_as_told(entry, told))
    };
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
        if let Verdict::Done { records } = op.verdict()
            && answers == Answers::Exact
            && !records.iter().take(cart_lines(&op.asked)).all(was_logged)
        {
            broken.push(format!("{id}: answered with levels that a line never had"));
        }
    }
    // Expired holds are unlocked by the service. Another invariant checks them.
    let unexpected = log.into_keys().filter(|id| !id.starts_with(EXPIRY));
    broken.extend(unexpected.map(|id| format!("{id} is in the log, but was never requested")));
    broken
}

fn wrong(op: &Op, entries: &[&Logged], answers: Answers) -> Option<String> {
    let is_exact = answers == Answers::Exact || !op.asked.may_be_promised();
    let whole = is_whole(&op.asked, entries);
    let agrees = |records: &[Levels]| {
        let is_told = |entry: &&Logged| {
            let told = records.get(entry.position);
            told.is_some_and(|told| !is_exact || is_as_told(entry, told))
        };
        let logged = entries.last().map_or(0, |last| last.position + 1);
        records.len() == logged.max(cart_lines(&op.asked)) && entries.iter().all(is_told)
    };
    match op.told.as_ref().map(|told| &told.verdict) {
        Some(Verdict::Done { .. }) if !whole => Some(format!(
            "answered, and the {} entries in the log are not what it asked for",
            entries.len()
        )),
        Some(Verdict::Done { records }) if !agrees(records) => {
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
    is_numbered(entries, cart_lines(asked))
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

/// Whether the positions count up from 0. Only the later lines of a cart may be missing.
fn is_numbered(entries: &[&Logged], cart_lines: usize) -> bool {
    let follows = |pair: &[&Logged]| {
        let next = pair[0].position + 1;
        (next..=next.max(cart_lines)).contains(&pair[1].position)
    };
    entries.first().is_none_or(|first| first.position == 0) && entries.windows(2).all(follows)
}

/// The number of lines if the request sets a cart, and otherwise 0.
fn cart_lines(asked: &Asked) -> usize {
    match asked {
        Asked::Checkout(Checkout {
            call: Call::SetCart { cart, .. },
            ..
        }) => cart.len(),
        _ => 0,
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

fn is_as_told(entry: &Logged, told: &Levels) -> bool {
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

    /// The entry of a lock of one unit.
    fn lock_at(position: usize) -> Logged {
        Logged {
            key: Key::of(1),
            request_id: "a".to_owned(),
            position,
            action: "lock".to_owned(),
            quantity: 1,
            before: [50, 0, 0],
            after: [49, 1, 0],
            fence: None,
            version: 1,
            order: None,
            expires_in: None,
            at: 0,
        }
    }

    /// The violations for a lock of one unit with these records in its answer.
    fn wrong_with(records: Vec<Levels>, answers: Answers) -> Option<String> {
        let parts = vec![Part::new(1, "lock", 1)];
        let entry = lock_at(0);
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
    fn the_exactly_once_invariant_allows_gaps_only_among_the_later_lines_of_a_cart() {
        let numbered = |positions: &[usize], cart_lines| {
            let entries = Vec::from_iter(positions.iter().copied().map(lock_at));
            is_numbered(&Vec::from_iter(&entries), cart_lines)
        };
        assert!(numbered(&[0, 1], 0) && numbered(&[0, 2], 3) && numbered(&[0, 3, 4], 3));
        for (positions, cart_lines) in [([0, 2], 0), ([1, 2], 3), ([0, 4], 3), ([0, 0], 3)] {
            assert!(!numbered(&positions, cart_lines), "{positions:?}");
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
