//! The levels of a record are the sum of its log. There is one entry for each version. Each begins
//! with the levels of the previous one, and has the effect of its operation. The last one ends with
//! the present levels. Version 0 is the creation. The stock is the sum of all added units, without
//! the deducted ones.

use std::collections::BTreeMap;

use super::levels::apply;
use crate::record::{History, Logged, Stored};
use crate::requests::Key;

pub(super) fn check(history: &History) -> Vec<String> {
    let mut of_record: BTreeMap<Key, Vec<&Logged>> = BTreeMap::new();
    for entry in &history.logged {
        of_record.entry(entry.key).or_default().push(entry);
    }
    let entries = |stored: &Stored| of_record.remove(&stored.key).unwrap_or_default();
    let mut entries = entries;
    let mut broken: Vec<_> = history
        .stored
        .iter()
        .flat_map(|stored| check_record(stored, &entries(stored)))
        .collect();
    broken.extend(
        of_record
            .into_keys()
            .map(|key| format!("{key} has a log and no record")),
    );
    broken
}

fn check_record(stored: &Stored, entries: &[&Logged]) -> Vec<String> {
    let key = stored.key;
    let mut broken = Vec::new();
    let (mut next, mut levels) = (0, [0; 3]);
    for entry in entries {
        if entry.version != next {
            broken.push(format!(
                "the log of {key} has version {} in the place of {next}",
                entry.version
            ));
        }
        if entry.before != levels {
            let Logged {
                version, before, ..
            } = entry;
            broken.push(format!(
                "version {version} of {key} began with {before:?}, the one before left {levels:?}"
            ));
        }
        if entry.after != apply(entry.before, entry) {
            let Logged {
                version,
                action,
                quantity,
                before,
                after,
                ..
            } = entry;
            broken.push(format!(
                "version {version} of {key}, {action} {quantity}, makes {after:?} of {before:?}"
            ));
        }
        (next, levels) = (entry.version + 1, entry.after);
    }
    if (stored.version + 1, stored.levels) != (next, levels) {
        let Stored {
            version: at,
            levels: has,
            ..
        } = stored;
        broken.push(format!(
            "{key} is at version {at} with {has:?}, its log ends before {next} with {levels:?}"
        ));
    }
    let (has, due) = (
        stored.levels.iter().sum::<i64>(),
        on_hand(stored.opening, entries.get(1..).unwrap_or_default()),
    );
    if has != due {
        broken.push(format!(
            "{key} has {has} units on hand, and by its log {due} are due"
        ));
    }
    broken
}

/// The stock, calculated only from the quantities of these changes.
fn on_hand(opening: i64, changes: &[&Logged]) -> i64 {
    changes
        .iter()
        .fold(opening, |stock, entry| match entry.action.as_str() {
            "add" => stock + entry.quantity,
            "deduct" => stock - entry.quantity,
            "reset" => entry.quantity,
            _ => stock,
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(
        version: u64,
        action: &str,
        quantity: i64,
        before: [i64; 3],
        after: [i64; 3],
    ) -> Logged {
        let (action, request_id) = (action.to_owned(), String::new());
        Logged {
            key: Key::of(1),
            request_id,
            position: 0,
            action,
            quantity,
            before,
            after,
            fence: None,
            version,
            order: None,
            expires_in: None,
            at: 0,
        }
    }

    fn broken(entries: &[Logged]) -> Vec<String> {
        let made = entry(0, "reset", 50, [0; 3], [50, 0, 0]);
        let entries: Vec<_> = std::iter::once(&made).chain(entries).collect();
        let last = entries[entries.len() - 1];
        check_record(
            &Stored {
                key: Key::of(1),
                version: last.version,
                opening: 50,
                levels: last.after,
            },
            &entries,
        )
    }

    #[test]
    fn the_sum_invariant_accepts_log_entries_that_match_their_levels() {
        let entries = [
            entry(1, "lock", 2, [50, 0, 0], [48, 2, 0]),
            entry(2, "add", 3, [48, 2, 0], [51, 2, 0]),
        ];
        assert_eq!(broken(&entries), [""; 0]);
    }

    #[test]
    fn the_sum_invariant_fails_if_a_lock_of_one_unit_moves_two() {
        assert_eq!(
            broken(&[entry(1, "lock", 1, [50, 0, 0], [48, 2, 0])]),
            ["version 1 of 1/0, lock 1, makes [48, 2, 0] of [50, 0, 0]"]
        );
    }

    #[test]
    fn the_sum_invariant_fails_if_stock_appears_that_the_log_did_not_add() {
        let told = broken(&[entry(1, "add", 1, [50, 0, 0], [53, 0, 0])]);
        assert!(
            told.contains(&"1/0 has 53 units on hand, and by its log 51 are due".to_owned()),
            "{told:?}"
        );
    }
}
