//! The records that wait to be written to Redis.
//!
//! A record's TTL in Redis starts when its write is queued here. That way, an instance that was
//! disconnected cannot bring back an old version after the newer one has expired.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use tokio::sync::watch;

use super::redis::PendingWrite;
use crate::domain::operation::StockKey;
use crate::domain::record::StockRecord;

/// The maximum number of queued writes. Further writes are dropped, and the cache in Redis is
/// cleared instead.
const MAX_PENDING_WRITES: usize = 100_000;

/// The writes that wait for Redis, one for each record.
#[derive(Debug)]
pub(super) struct PendingWrites {
    /// Receivers are woken only when the map becomes empty or stops being empty.
    writes: watch::Sender<HashMap<StockKey, PendingWrite>>,
    ttl: Duration,
}

impl PendingWrites {
    pub(super) fn new(ttl: Duration) -> Self {
        Self {
            writes: watch::Sender::default(),
            ttl,
        }
    }

    /// Queues a write, unless a newer version is already queued. Returns false if the queue is
    /// full.
    pub(super) fn try_add(&self, key: StockKey, record: Option<StockRecord>) -> bool {
        let mut has_room = true;
        self.modify(|writes| {
            match (writes.get(&key).map(|before| before.record), record) {
                (None, _) if writes.len() >= MAX_PENDING_WRITES => has_room = false,
                (Some(Some(before)), Some(now)) if before.version >= now.version => {}
                (before, _) => {
                    // A write without a record removes the key from Redis, after a change that may
                    // or may not have been committed. If such a removal is queued, do not replace
                    // it with `record`, which may be older than that change. The removal gets a new
                    // `expires`, so it is sent again if it is already in flight.
                    let record = record.filter(|_| before != Some(None));
                    let expires = Instant::now() + self.ttl;
                    writes.insert(
                        key,
                        PendingWrite {
                            key,
                            record,
                            expires,
                        },
                    );
                }
            }
        });
        has_room
    }

    /// Waits until writes are queued, and returns up to `limit` of them without removing them.
    pub(super) async fn wait_and_peek_batch(&self, limit: usize) -> Vec<PendingWrite> {
        let mut writes = self.writes.subscribe();
        let writes = writes.wait_for(|writes| !writes.is_empty()).await;
        let batch = writes.map(|writes| writes.values().take(limit).copied().collect());
        batch.unwrap_or_default()
    }

    /// Removes completed writes from the queue, except those that a newer write has since replaced.
    pub(super) fn remove_done(&self, done: &[PendingWrite]) {
        self.modify(|writes| {
            for write in done {
                if writes.get(&write.key) == Some(write) {
                    writes.remove(&write.key);
                }
            }
        });
    }

    /// Whether a queued write will replace this record in Redis.
    pub(super) fn will_replace(&self, record: &StockRecord) -> bool {
        let waiting = self.writes.borrow().get(&record.key).copied();
        waiting.is_some_and(|write| write.record.is_none_or(|new| new.version > record.version))
    }

    /// Waits until no write is left.
    pub(super) async fn wait_until_empty(&self) {
        let _ = self.writes.subscribe().wait_for(HashMap::is_empty).await;
    }

    /// Expires all waiting writes. Each then removes its record, unless Redis has a newer version.
    pub(super) fn expire_all(&self) {
        let now = Instant::now();
        self.modify(|writes| writes.values_mut().for_each(|write| write.expires = now));
    }

    fn modify(&self, change: impl FnOnce(&mut HashMap<StockKey, PendingWrite>)) {
        self.writes.send_if_modified(|writes| {
            let was_empty = writes.is_empty();
            change(writes);
            writes.is_empty() != was_empty
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::levels::StockLevels;

    #[tokio::test]
    async fn a_commit_during_a_redis_cache_removal_queues_another_removal() {
        let pending = PendingWrites::new(Duration::from_secs(60));
        let key = StockKey::new(1, 0).unwrap();
        pending.try_add(key, None);
        let under_way = pending.wait_and_peek_batch(1).await;
        let record = StockRecord {
            id: 1,
            product_id: key.variant_id,
            key,
            levels: StockLevels::default(),
            version: 6,
        };
        pending.try_add(key, Some(record));
        pending.remove_done(&under_way);
        assert_eq!(
            pending.writes.borrow().get(&key).map(|write| write.record),
            Some(None)
        );
    }
}
