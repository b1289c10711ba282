//! Decides which requests go to the writer, based on this instance's recent requests. It does no
//! I/O, and the caller passes in the time.
//!
//! A record is *busy* if several requests have named it in the last few seconds. Requests with a
//! busy record are forwarded. Other requests run locally, unless many requests mix busy and quiet
//! records. The writer then locks quiet records too, so a local transaction would mostly wait for
//! the writer's row locks.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use crate::domain::operation::StockKey;

/// All counts are halved after this time.
const COUNT_HALF_LIFE: Duration = Duration::from_secs(1);

/// The request count at which a record becomes busy. A single order with its payment and a retry
/// stays below it.
const BUSY_REQUEST_COUNT: u32 = 4;

/// A request is *mixed* if it has both a busy record and a quiet one. Once one in this many
/// requests is mixed, requests for quiet records are forwarded too.
const FORWARD_ALL_IF_MIXED_ONE_IN: u32 = 10;

/// The counts of recent requests.
#[derive(Debug)]
pub(super) struct BusyRecords {
    counts: HashMap<StockKey, u32>,
    requests: u32,
    mixed_requests: u32,
    halved_at: Instant,
}

impl BusyRecords {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            counts: HashMap::new(),
            requests: 0,
            mixed_requests: 0,
            halved_at: now,
        }
    }

    /// Counts a request for these records. Returns whether the request should run at the writer.
    pub(super) fn count_and_should_forward(&mut self, keys: &[StockKey], now: Instant) -> bool {
        self.decay(now);
        let mut busy = 0;
        for key in keys {
            let count = self.counts.entry(*key).or_default();
            *count += 1;
            busy += usize::from(*count >= BUSY_REQUEST_COUNT);
        }
        self.requests += 1;
        self.mixed_requests += u32::from(0 < busy && busy < keys.len());
        busy > 0
            || self.mixed_requests
                >= BUSY_REQUEST_COUNT.max(self.requests / FORWARD_ALL_IF_MIXED_ONE_IN)
    }

    /// The busy records, the busiest first.
    pub(super) fn busiest_first(&mut self, now: Instant) -> Vec<StockKey> {
        self.decay(now);
        let mut busy: Vec<_> = self
            .counts
            .iter()
            .filter(|(_, count)| **count >= BUSY_REQUEST_COUNT)
            .collect();
        busy.sort_unstable_by_key(|(key, count)| (std::cmp::Reverse(**count), **key));
        busy.into_iter().map(|(key, _)| *key).collect()
    }

    fn decay(&mut self, now: Instant) {
        let elapsed = now.saturating_duration_since(self.halved_at);
        if elapsed < COUNT_HALF_LIFE {
            return;
        }
        let halvings =
            u32::try_from(elapsed.as_millis() / COUNT_HALF_LIFE.as_millis()).unwrap_or(u32::MAX);
        let halve = |count: &mut u32| *count = count.checked_shr(halvings).unwrap_or(0);
        self.counts.values_mut().for_each(halve);
        self.counts.retain(|_, count| *count > 0);
        halve(&mut self.requests);
        halve(&mut self.mixed_requests);
        self.halved_at = now;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys<const N: usize>(variants: [u64; N]) -> [StockKey; N] {
        variants.map(|variant| StockKey::new(variant, 0).unwrap())
    }

    #[test]
    fn a_request_with_one_busy_record_is_forwarded_even_if_most_traffic_is_quiet() {
        let now = Instant::now();
        let mut records = BusyRecords::new(now);
        for cold in 1..1_000 {
            assert!(!records.count_and_should_forward(&keys([cold]), now));
        }
        let baskets =
            (1_000..1_010).map(|cold| records.count_and_should_forward(&keys([0, cold]), now));
        let baskets = Vec::from_iter(baskets);
        assert!(!baskets[0] && baskets[9], "{baskets:?}");
        assert_eq!(records.busiest_first(now), keys([0]));
    }

    #[test]
    fn requests_for_quiet_records_are_forwarded_only_if_baskets_mix_busy_and_quiet() {
        let now = Instant::now();
        for is_mixed in [false, true] {
            let mut records = BusyRecords::new(now);
            for quiet in 1..100 {
                records
                    .count_and_should_forward(&keys([0, quiet])[..1 + usize::from(is_mixed)], now);
            }
            assert_eq!(
                records.count_and_should_forward(&keys([100]), now),
                is_mixed
            );
        }
    }

    #[test]
    fn infrequent_requests_for_a_record_are_not_forwarded_to_the_writer() {
        let start = Instant::now();
        let mut records = BusyRecords::new(start);
        for second in 0..100 {
            assert!(
                !records.count_and_should_forward(&keys([1, 2]), start + second * COUNT_HALF_LIFE)
            );
        }
    }

    #[test]
    fn requests_for_a_busy_record_are_no_longer_forwarded_after_an_idle_period() {
        let start = Instant::now();
        let mut records = BusyRecords::new(start);
        for _ in 0..10_000 {
            records.count_and_should_forward(&keys([1]), start);
        }
        assert!(!records.count_and_should_forward(&keys([1]), start + 60 * COUNT_HALF_LIFE));
    }
}
