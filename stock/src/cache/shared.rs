//! The state shared between a cache's callers and its Redis task.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use metrics::{Counter, counter, gauge};
use redis::aio::MultiplexedConnection;
use tokio::sync::watch;

use super::Settings;
use super::local::{LocalLevel, ReadStamp};
use super::pending::{PendingWrite, PendingWrites};
use super::redis::{RecordWrite, RedisLevel};
use super::single_flight::SingleFlight;
use crate::domain::record::StockRecord;
use crate::redis::record::CacheMessage;
use crate::repository::Level;
use crate::store::Store;

/// What the cache and its Redis task share.
pub(super) struct Shared {
    pub(super) store: Arc<Store>,
    /// How long a record is kept.
    pub(super) ttl: Duration,
    pub(super) local: LocalLevel,
    pub(super) redis: RedisLevel,
    /// False if no Redis is configured.
    pub(super) has_redis: bool,
    pub(super) pending: PendingWrites,
    /// How many times the database may have lost changes since the other instances were last told
    /// to clear their caches.
    pub(super) data_losses: AtomicU64,
    pub(super) single_flight: SingleFlight,
    /// Counts reads, indexed by the level that served them.
    pub(super) reads: [Counter; 3],
    is_connected: watch::Sender<bool>,
}

impl Shared {
    pub(super) fn new(settings: &Settings, store: Arc<Store>) -> Self {
        Self {
            local: LocalLevel::new(settings),
            redis: RedisLevel::new(settings, store.clone()),
            store,
            ttl: settings.ttl,
            has_redis: settings.redis.is_some(),
            pending: PendingWrites::default(),
            data_losses: AtomicU64::new(0),
            single_flight: SingleFlight::default(),
            reads: Level::ALL
                .map(|level| counter!("stock_cache_reads_total", "level" => level.name())),
            is_connected: watch::Sender::default(),
        }
    }

    /// Queues a write of the record to Redis. `stamp` is from before it was read or changed.
    pub(super) fn queue_write(&self, record: StockRecord, stamp: ReadStamp) {
        if !self.has_redis {
            return;
        }
        let expires = Instant::now() + self.ttl;
        let write = RecordWrite { record, expires };
        if !self.pending.try_add(PendingWrite { write, stamp }) {
            counter!("stock_cache_writes_total", "outcome" => "dropped").increment(1);
        }
    }

    /// Whether this instance knows a newer version of a record that Redis has returned.
    pub(super) fn is_outdated(&self, record: &StockRecord) -> bool {
        record.version < self.local.min_version(record.key) || self.pending.will_replace(record)
    }

    /// Sets or removes the connection for reads. Without a connection, no messages from other
    /// instances arrive.
    pub(super) fn set_read_connection(&self, commands: Option<MultiplexedConnection>) {
        let is_connected = commands.is_some();
        self.redis.set_connection(commands);
        self.local.set_subscribed(is_connected);
        self.is_connected.send_replace(is_connected);
        gauge!("stock_cache_connected").set(f64::from(u8::from(is_connected)));
    }

    /// Whether the cache is subscribed to updates from other instances.
    pub(super) fn is_connected(&self) -> bool {
        *self.is_connected.borrow()
    }

    /// Waits until the cache is subscribed to updates from other instances.
    pub(super) async fn wait_until_connected(&self) {
        let _ = self
            .is_connected
            .subscribe()
            .wait_for(|connected| *connected)
            .await;
    }

    /// Handles a message of another instance.
    pub(super) fn handle_peer_message(&self, message: &str) {
        counter!("stock_cache_invalidations_total").increment(1);
        match CacheMessage::parse(message) {
            Some(CacheMessage::Changed(key, version)) => self.local.raise_min_version(key, version),
            // Another instance has cleared the cache in Redis, so clear this in-process cache too.
            // Clearing also changes the generation number in Redis, which the next heartbeat
            // fetches.
            Some(CacheMessage::Cleared) => self.local.clear(),
            None => tracing::debug!(message, "ignoring a message that names no change"),
        }
    }

    /// Drops all records if Redis has a new generation.
    pub(super) fn clear_if_new_generation(&self, generation: u64) {
        if generation > self.redis.generation() {
            // NOTE: clear first, so that no queued record is still current in the new generation.
            self.local.clear();
            self.redis.adopt_generation(generation);
            tracing::info!(generation, "the cache has a new generation");
        }
    }

    /// Drops all records and versions now, and has all instances drop theirs with the next
    /// heartbeat.
    pub(super) fn clear_everywhere(&self) {
        self.local.clear();
        self.local.forget_versions();
        self.data_losses.fetch_add(1, Ordering::SeqCst);
    }
}

impl std::fmt::Debug for Shared {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Shared").finish_non_exhaustive()
    }
}
