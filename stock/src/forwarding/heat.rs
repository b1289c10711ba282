//! Finds the records that many recent requests have in common. No I/O, no clock.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use crate::domain::operation::StockKey;

/// All counts are halved after so many requests, so a record is hot by its share of them.
const REQUESTS: u32 = 64;

/// They are also halved after this time, so that a few requests a day make no record hot.
const TIME: Duration = Duration::from_secs(1);

/// The count from which a record is hot. A record reaches it if it is in about every tenth request.
const HOT: u32 = 8;

/// How often each record was in a recent request.
#[derive(Debug)]
pub(super) struct Heat {
    counts: HashMap<StockKey, u32>,
    requests: u32,
    halved_at: Instant,
}

impl Heat {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            counts: HashMap::new(),
            requests: 0,
            halved_at: now,
        }
    }

    /// Counts a request with these sorted records, and returns its hot one. Of several that are about equally hot, all
    /// instances choose the first.
    pub(super) fn count(&mut self, keys: &[StockKey], now: Instant) -> Option<StockKey> {
        if self.requests >= REQUESTS || now >= self.halved_at + TIME {
            self.counts.retain(|_, count| {
                *count /= 2;
                *count > 0
            });
            self.requests = 0;
            self.halved_at = now;
        }
        self.requests += 1;
        let mut most = 0;
        for key in keys {
            let count = self.counts.entry(*key).or_default();
            *count += 1;
            most = most.max(*count);
        }
        let least = HOT.max(most / 2);
        keys.iter().copied().find(|key| self.counts[key] >= least)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys<const N: usize>(variants: [u64; N]) -> [StockKey; N] {
        variants.map(|variant| StockKey::new(variant, 0).unwrap())
    }

    #[test]
    fn baskets_follow_the_record_that_they_share() {
        let now = Instant::now();
        let mut heat = Heat::new(now);
        let followed: Vec<_> = (0..500)
            .map(|cold| heat.count(&keys([cold % 7, 1_000, 1_001]), now))
            .collect();
        assert_eq!(followed[0], None);
        assert!(
            followed[10..]
                .iter()
                .all(|key| *key == Some(keys([1_000])[0]))
        );
    }

    #[test]
    fn no_record_is_hot_in_scattered_or_rare_requests() {
        let start = Instant::now();
        let mut heat = Heat::new(start);
        for number in 0..1_000 {
            assert_eq!(
                heat.count(&keys([number % 50, 100 + number % 70]), start),
                None
            );
        }
        for seconds in 1..100 {
            assert_eq!(heat.count(&keys([1, 2]), start + seconds * TIME), None);
        }
    }
}
