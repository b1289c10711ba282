//! What must be true of a transaction's changes before they are saved.

use std::collections::HashMap;

use super::state::State;
use crate::domain::held::Held;
use crate::domain::log::LogEntry;
use crate::domain::operation::StockKey;
use crate::failpoint::planted;

/// Panics if a row disagrees with its new log `entries`, which must be sorted, or with its holds.
pub(super) fn assert_all(state: &State, entries: &[LogEntry]) {
    let logs = entries.chunk_by(|a, b| a.key == b.key);
    let logs = HashMap::<_, _>::from_iter(logs.map(|log| (log[0].key, log)));
    let mut moved_in_holds = HashMap::<StockKey, [i128; 2]>::new();
    for ((_, key), hold) in &state.holds {
        let [locked, reserved] = difference(hold.original, hold.row.hold.held);
        let sums = moved_in_holds.entry(*key).or_default();
        *sums = [sums[0] + locked, sums[1] + reserved];
    }
    for (key, row) in &state.rows {
        let (before, after) = (&row.original, &row.current);
        let log = logs.get(key).copied().unwrap_or_default();
        assert_eq!(
            after.record.version,
            before.record.version + log.len() as u64,
            "the version of {key} must rise by its number of log entries"
        );
        assert_eq!(
            log.last().map_or(before.record.levels, |entry| entry.after),
            after.record.levels,
            "the last log entry of {key} must end at its levels"
        );
        // This planted bug must reach the database, because it tests the chaos checks.
        if !planted("holds-kept-when-over") {
            assert_eq!(
                difference(before.held, after.held),
                moved_in_holds.get(key).copied().unwrap_or_default(),
                "the held sums of {key} must move with its holds"
            );
        }
    }
}

/// The change in locked and in reserved units.
fn difference(before: Held, after: Held) -> [i128; 2] {
    [
        i128::from(after.locked) - i128::from(before.locked),
        i128::from(after.reserved) - i128::from(before.reserved),
    ]
}
