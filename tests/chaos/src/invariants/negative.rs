//! No level was ever negative. The levels are calculated again from the log, because the stored
//! numbers cannot be negative even if they are wrong.

use std::collections::BTreeMap;

use super::levels::{Levels, apply};
use crate::record::{History, Logged, Stored};
use crate::requests::Key;

pub(super) fn check(history: &History) -> Vec<String> {
    let mut of_record: BTreeMap<Key, Vec<&Logged>> = BTreeMap::new();
    for entry in &history.logged {
        of_record.entry(entry.key).or_default().push(entry);
    }
    let entries = |stored: &Stored| of_record.get(&stored.key).cloned().unwrap_or_default();
    history
        .stored
        .iter()
        .flat_map(|stored| check_record(stored, &entries(stored)))
        .collect()
}

fn check_record(stored: &Stored, entries: &[&Logged]) -> Option<String> {
    let mut levels = [stored.opening, 0, 0];
    let below = |levels: Levels| levels.iter().any(|level| *level < 0);
    for entry in entries {
        levels = apply(levels, entry);
        if below(levels) || below(entry.after) {
            let Logged {
                key,
                version,
                action,
                quantity,
                ..
            } = entry;
            return Some(format!(
                "version {version} of {key}, {action} {quantity}, leaves {levels:?}"
            ));
        }
    }
    below(stored.levels).then(|| format!("{} is left with {:?}", stored.key, stored.levels))
}
