//! The records that wait to be written to Redis.

use std::collections::HashMap;

use tokio::sync::watch;

use super::local::ReadStamp;
use super::redis::RecordWrite;
use crate::domain::operation::StockKey;
use crate::domain::record::StockRecord;

/// The maximum number of queued writes. Further changes reach Redis through the log.
const MAX_PENDING_WRITES: usize = 100_000;

/// A write that waits for Redis.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PendingWrite {
    pub(super) write: RecordWrite,
    /// From before the record was read or changed.
    pub(super) stamp: ReadStamp,
}

/// The writes that wait for Redis, one for each record.
#[derive(Debug, Default)]
pub(super) struct PendingWrites {
    /// Receivers are woken only when the map becomes empty or stops being empty.
    writes: watch::Sender<HashMap<StockKey, PendingWrite>>,
}

impl PendingWrites {
    /// Queues a write, unless its version or a newer one is already queued. Returns false if the
    /// queue is full.
    pub(super) fn try_add(&self, pending: PendingWrite) -> bool {
        let StockRecord { key, version, .. } = pending.write.record;
        let mut has_room = true;
        self.modify(|writes| match writes.get(&key) {
            None if writes.len() >= MAX_PENDING_WRITES => has_room = false,
            Some(before) if before.write.record.version >= version => {}
            _ => {
                writes.insert(key, pending);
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
            for pending in done {
                let key = pending.write.record.key;
                if writes.get(&key) == Some(pending) {
                    writes.remove(&key);
                }
            }
        });
    }

    /// Whether a queued write will replace this record in Redis.
    pub(super) fn will_replace(&self, record: &StockRecord) -> bool {
        let waiting = self.writes.borrow().get(&record.key).copied();
        waiting.is_some_and(|pending| pending.write.record.version > record.version)
    }

    /// Waits until no write is left.
    pub(super) async fn wait_until_empty(&self) {
        let _ = self.writes.subscribe().wait_for(HashMap::is_empty).await;
    }

    fn modify(&self, change: impl FnOnce(&mut HashMap<StockKey, PendingWrite>)) {
        self.writes.send_if_modified(|writes| {
            let was_empty = writes.is_empty();
            change(writes);
            writes.is_empty() != was_empty
        });
    }
}
