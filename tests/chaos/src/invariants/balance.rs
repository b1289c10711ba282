//! Within three and a half lease times of the last fault, every key has one task, and the numbers
//! of tasks of the clients differ by at most one.

use std::time::Duration;

use tokio::time::sleep;

use crate::clock::{nanos, now, seconds};
use crate::record::Record;

/// How often this is checked.
const LOOK: Duration = Duration::from_millis(50);

/// Lets this many `clients` work until they have spread the `keys` evenly, or their time is over.
pub(crate) async fn until_balanced(keys: usize, clients: usize, ttl: Duration, record: &Record) {
    let last_fault = record.hurt_until();
    loop {
        let mut counts: Vec<_> = record.valid_sections().into_values().collect();
        counts.resize(clients.max(counts.len()), 0);
        let fair = keys / clients..=keys.div_ceil(clients);
        let is_even = counts.iter().all(|count| fair.contains(count));
        if is_even && counts.iter().sum::<usize>() == keys {
            let took = seconds(last_fault, now());
            return record.note(format!("balanced {took:.1} s after the last fault"));
        }
        if now() > last_fault + nanos(ttl * 7 / 2) {
            return record.broke(format!("{keys} keys are not balanced: {counts:?}"));
        }
        sleep(LOOK).await;
    }
}
