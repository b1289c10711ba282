//! Keeps Redis up to date with the log, including the changes of processes without Redis.
//!
//! Redis has one cursor of the change feed, the *mark*, and has every change up to it. Each
//! instance takes a step once a second: it writes the records that have changed since, unless
//! Redis already has them, and moves the mark. That needs no election, because the next instance
//! finds only the remainder.

use std::time::Instant;

use redis::RedisError;
use redis::aio::MultiplexedConnection;

use super::redis::{MAX_WRITES_PER_CALL, Mark, RecordWrite};
use super::shared::Shared;
use crate::domain::operation::StockKey;
use crate::domain::record::StockRow;
use crate::store::StoreError;
use crate::store::feed::{ChangeCursor, CursorFault, FeedHead};

/// If the mark lacks more numbers than this, a new generation is cheaper than catching up.
const MAX_NUMBERS_PER_STEP: u64 = 20_000;

/// Why a step has not brought Redis up to the head.
#[derive(Debug, thiserror::Error)]
pub(super) enum StepError {
    #[error("the generation, owner or mark in Redis changed during the step")]
    Overtaken,
    #[error(transparent)]
    Redis(#[from] RedisError),
    #[error(transparent)]
    Database(#[from] StoreError),
}

/// Follows the log over one connection to Redis.
pub(super) struct LogFollower<'a> {
    shared: &'a Shared,
    connection: MultiplexedConnection,
    head: FeedHead,
}

impl<'a> LogFollower<'a> {
    pub(super) fn new(shared: &'a Shared, connection: MultiplexedConnection) -> Self {
        Self {
            shared,
            connection,
            head: FeedHead::default(),
        }
    }

    /// Brings Redis up to the head of the log.
    pub(super) async fn step(&mut self) -> Result<(), StepError> {
        // NOTE: read the mark before the head. Otherwise another instance could move it beyond this
        // head, and it would seem to come from another log.
        let mark = self.shared.redis.read_mark(&mut self.connection).await?;
        self.shared.clear_if_new_generation(mark.generation);
        self.head = self
            .shared
            .store
            .read_and_advance_feed_head(&self.head)
            .await?;
        let Some(cursor) = ChangeCursor::parse(&mark.text) else {
            return self.start_generation(&mark).await;
        };
        match self.shared.store.cursor_fault(&cursor, &self.head).await? {
            Some(CursorFault::AheadOfLog | CursorFault::Restored) => {
                // The database was restored, or a copy with the same token shares this Redis. A new
                // token shuts that copy out. A replica that merely lags cannot store one, so its
                // instance does without the cache until it has caught up.
                self.shared.redis.ownership.replace_token().await?;
                self.shared.redis.heartbeat(&mut self.connection).await?;
                self.start_generation(&mark).await
            }
            Some(CursorFault::Pruned) => self.start_generation(&mark).await,
            None if self.head.distance_from(&cursor) > MAX_NUMBERS_PER_STEP => {
                self.start_generation(&mark).await
            }
            None => self.catch_up(&mark, &cursor).await,
        }
    }

    async fn catch_up(&mut self, mark: &Mark, cursor: &ChangeCursor) -> Result<(), StepError> {
        let Ok(changed) = self
            .shared
            .store
            .records_changed_after(cursor, &self.head)
            .await?
        else {
            return self.start_generation(mark).await;
        };
        let redis = &self.shared.redis;
        for versions in changed.items.chunks(MAX_WRITES_PER_CALL) {
            let behind = redis.records_behind(&mut self.connection, mark.generation, versions);
            let keys = behind.await?;
            if !keys.is_empty() {
                self.write_current_records(&keys, mark.generation).await?;
            }
        }
        if changed.next != *cursor {
            // Redis has the records, so it does not matter if another instance moves the mark
            // first.
            redis
                .move_mark(&mut self.connection, mark, &changed.next)
                .await?;
        }
        Ok(())
    }

    /// Records that no reader has asked for are written too, because a slow read of an older
    /// version may still be on its way to Redis.
    async fn write_current_records(
        &mut self,
        keys: &[StockKey],
        generation: u64,
    ) -> Result<(), StepError> {
        let now = Instant::now();
        let write = |row: &StockRow| RecordWrite {
            record: row.record,
            expires: match row.resident_epoch {
                Some(_) => now,
                None => now + self.shared.ttl,
            },
        };
        let writes = Vec::from_iter(self.shared.store.read_many(keys).await?.iter().map(write));
        let redis = &self.shared.redis;
        let written = redis.write(&mut self.connection, generation, &writes);
        written.await?.ok_or(StepError::Overtaken)
    }

    /// Starts an empty generation, whose mark is the head.
    async fn start_generation(&mut self, mark: &Mark) -> Result<(), StepError> {
        let next = self.shared.store.cursor_at(&self.head).await?;
        let redis = &self.shared.redis;
        let generation = redis
            .restart_at_mark(&mut self.connection, mark, &next)
            .await?;
        self.shared
            .clear_if_new_generation(generation.ok_or(StepError::Overtaken)?);
        Ok(())
    }
}
