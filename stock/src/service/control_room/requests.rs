//! Counts and times write requests, and tracks which records are the busiest.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use metrics::{Counter, Histogram, counter, histogram};

use crate::domain::operation::StockKey;
use crate::domain::record::StockRecord;
use crate::domain::unit_of_work::Answer;
use crate::inventory::ErrorKind;

/// The maximum number of records whose use is tracked.
const MAX_TRACKED_RECORDS: usize = 1_024;

/// Reports the outcomes of requests, and remembers the busiest records.
#[derive(Debug)]
pub struct Requests {
    done: Counter,
    refused: Counter,
    failed: Counter,
    seconds: Histogram,
    /// The latest version of each record, and how often it was used.
    records: Mutex<HashMap<StockKey, (StockRecord, u64)>>,
}

impl Requests {
    pub(super) fn new() -> Self {
        let outcome =
            |outcome: &'static str| counter!("stock_requests_total", "outcome" => outcome);
        Self {
            done: outcome("done"),
            refused: outcome("refused"),
            failed: outcome("failed"),
            seconds: histogram!("stock_request_seconds"),
            records: Mutex::default(),
        }
    }

    /// Reports the outcome of a request that took this long.
    pub(crate) fn record_outcome_and_latency(
        &self,
        answer: Result<&Answer, &ErrorKind>,
        took: Duration,
    ) {
        self.seconds.record(took.as_secs_f64());
        let outcome = match answer {
            Ok(_) => &self.done,
            Err(ErrorKind::Repository(error)) if error.code().status() >= 500 => &self.failed,
            Err(_) => &self.refused,
        };
        outcome.increment(1);
        // Skip the records of a retry, because they come from the first response and may be old.
        let new = answer.iter().filter(|answer| !answer.replayed);
        new.flat_map(|answer| &answer.records)
            .for_each(|record| self.track_access(record));
    }

    /// Counts a read or a change of a record.
    pub(in crate::service) fn track_access(&self, record: &StockRecord) {
        let mut records = self.lock_tracked_records();
        if records.len() < MAX_TRACKED_RECORDS || records.contains_key(&record.key) {
            let (seen, count) = records.entry(record.key).or_insert((*record, 0));
            *count += 1;
            if record.version >= seen.version {
                *seen = *record;
            }
        }
    }

    /// Returns up to `most` of the records with the most recent activity. Call this once a second,
    /// because each call halves the counts. Idle records are kept until their space is needed.
    pub(super) fn busiest_and_halve_counts(&self, most: usize) -> Vec<StockRecord> {
        let mut records = self.lock_tracked_records();
        let mut busiest: Vec<_> = records.values().copied().collect();
        let has_room = records.len() <= MAX_TRACKED_RECORDS / 2;
        records.retain(|_, (_, count)| {
            *count /= 2;
            has_room || *count > 0
        });
        drop(records);
        busiest.sort_unstable_by_key(|(record, count)| (std::cmp::Reverse(*count), record.key));
        busiest
            .into_iter()
            .take(most)
            .map(|(record, _)| record)
            .collect()
    }

    fn lock_tracked_records(&self) -> MutexGuard<'_, HashMap<StockKey, (StockRecord, u64)>> {
        self.records.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::levels::StockLevels;
    use crate::domain::operation::Id;

    fn record(variant: u64, version: u64) -> StockRecord {
        let levels = StockLevels::new(1, 0, 0).unwrap();
        let key = StockKey::new(variant, 0).unwrap();
        StockRecord {
            id: variant,
            product_id: Id::new(1).unwrap(),
            key,
            levels,
            version,
        }
    }

    #[test]
    fn the_control_room_tracks_a_bounded_number_of_records_busiest_first() {
        let requests = Requests::new();
        (0..5_000).for_each(|variant| requests.track_access(&record(variant, 1)));
        [3, 2]
            .iter()
            .for_each(|version| requests.track_access(&record(7, *version)));
        assert_eq!(requests.lock_tracked_records().len(), MAX_TRACKED_RECORDS);
        let busiest = requests.busiest_and_halve_counts(3);
        assert_eq!((busiest.len(), busiest[0].key.variant_id.get()), (3, 7));
        assert_eq!(
            busiest[0].version, 3,
            "an older one takes no newer one's place"
        );
        assert_eq!(
            requests.lock_tracked_records().len(),
            1,
            "the others were seen once, and room is short"
        );
        (0..5).for_each(|_| drop(requests.busiest_and_halve_counts(1)));
        assert_eq!(
            requests.busiest_and_halve_counts(1).len(),
            1,
            "there is room for it"
        );
    }
}
