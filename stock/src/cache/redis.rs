//! The cache level in Redis: records as hashes, read and written in batches, and removed after a
//! database was restored.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use parking_lot::RwLock;
use redis::aio::MultiplexedConnection;
use redis::{IntoConnectionInfo as _, RedisResult, Script, Value};

use super::Settings;
use crate::domain::operation::StockKey;
use crate::domain::record::StockRecord;
use crate::redis::connection::{CACHE_OWNER_KEY, Connection, GENERATION_KEY};
use crate::redis::record::{self, CacheMessage, RECORD_FIELDS, cache_channel_name};
use crate::redis_address::RedisAddress;
use crate::redis_owner::{Ownership, Purpose};
use crate::store::Store;

static PUT_SCRIPT: LazyLock<Script> = LazyLock::new(|| Script::new(include_str!("put.lua")));
static HEARTBEAT_SCRIPT: LazyLock<Script> =
    LazyLock::new(|| Script::new(include_str!("heartbeat.lua")));

/// The SCAN pattern for the cached records of all generations. It does not match resident records.
const RECORD_KEY_PATTERN: &str = "product_stock:[g0-9]*:[0-9]*";

/// The `COUNT` argument of each `SCAN` call.
const KEYS_PER_SCAN: u32 = 1_000;

/// The timeout for each command while clearing the cache.
const CACHE_CLEAR_RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// A queued write of one record to Redis.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PendingWrite {
    pub(super) key: StockKey,
    /// `None` removes the record, because the outcome of its last change is unknown.
    pub(super) record: Option<StockRecord>,
    /// When the record expires in Redis: one ttl after the write was queued, so that it cannot
    /// outlive a newer version.
    pub(super) expires: Instant,
}

/// The Redis that all instances share.
#[derive(Debug)]
pub(super) struct RedisLevel {
    /// The connection for reads. `None` while Redis does not respond.
    connection: RwLock<Option<MultiplexedConnection>>,
    /// The largest generation that this instance knows.
    generation: AtomicU64,
    pub(super) ownership: Ownership,
    read_timeout: Duration,
    /// The channel for messages between instances.
    pub(super) channel: String,
}

impl RedisLevel {
    pub(super) fn new(settings: &Settings, store: Arc<Store>) -> Self {
        Self {
            connection: RwLock::new(None),
            generation: AtomicU64::new(0),
            ownership: Ownership::new(store, Purpose::Cache),
            read_timeout: settings.read_timeout,
            channel: cache_channel_name(
                settings
                    .redis
                    .as_ref()
                    .map_or(0, |address| address.db.into()),
            ),
        }
    }

    /// Sets or removes the connection for reads.
    pub(super) fn set_connection(&self, connection: Option<MultiplexedConnection>) {
        *self.connection.write() = connection;
    }

    /// Switches to `generation` if it is newer than the current one, and returns whether it was.
    pub(super) fn adopt_generation_if_newer(&self, generation: u64) -> bool {
        self.generation.fetch_max(generation, Ordering::SeqCst) < generation
    }

    /// Reads the current generation and these records from Redis. Returns `None` if Redis has
    /// another owner or does not respond in time. After a timeout, reads skip Redis until the
    /// next heartbeat succeeds.
    pub(super) async fn read(&self, keys: &[StockKey]) -> Option<(u64, Vec<Option<StockRecord>>)> {
        let mut connection = self.connection.read().clone()?;
        let generation = self.generation.load(Ordering::SeqCst);
        let mut pipeline = redis::pipe();
        for &key in keys {
            pipeline
                .cmd("HMGET")
                .arg(record_key(generation, key))
                .arg(&RECORD_FIELDS);
        }
        // Read these last, so that a change of owner during the reads is noticed.
        pipeline.mget(&[GENERATION_KEY, CACHE_OWNER_KEY]);
        let responses = pipeline.query_async::<Vec<Value>>(&mut connection);
        let Ok(Ok(responses)) = tokio::time::timeout(self.read_timeout, responses).await else {
            self.set_connection(None);
            return None;
        };
        let (last, records) = responses.split_last()?;
        let (stored, owner): (Option<u64>, u64) = redis::from_redis_value_ref(last).ok()?;
        if owner != self.ownership.token() {
            return None;
        }
        let stored = stored.unwrap_or_default();
        let record = |(&key, values): (&StockKey, &Value)| match values {
            Value::Array(values) if stored == generation => record::parse_record(key, values),
            _ => None,
        };
        Some((stored, keys.iter().zip(records).map(record).collect()))
    }

    /// Writes records, or removes those whose version is unknown. Returns how many were skipped
    /// because Redis has a newer version. Returns `None` without writing anything if Redis has
    /// another generation or owner.
    pub(super) async fn write_if_same_generation(
        &self,
        connection: &mut MultiplexedConnection,
        writes: &[PendingWrite],
    ) -> RedisResult<Option<u64>> {
        let generation = self.generation.load(Ordering::SeqCst);
        let now = Instant::now();
        let mut call = PUT_SCRIPT.key(&[GENERATION_KEY, CACHE_OWNER_KEY]);
        call.arg(generation)
            .arg(self.ownership.token())
            .arg(&self.channel);
        for &PendingWrite {
            key,
            record,
            expires,
        } in writes
        {
            let hint = record.map_or(CacheMessage::OutcomeUnknown(key), |record| {
                CacheMessage::Changed(key, record.version)
            });
            let ttl = expires.saturating_duration_since(now).as_millis();
            call.key(record_key(generation, key));
            call.arg(hint.to_string())
                .arg(u64::try_from(ttl).unwrap_or(u64::MAX));
            match record {
                Some(record) => call.arg(&record::fields(&record).map(|(_, value)| value)),
                None => call.arg(&[""; RECORD_FIELDS.len()]),
            };
        }
        let older: i64 = call.invoke_async(connection).await?;
        Ok(u64::try_from(older).ok())
    }

    /// Starts a new generation, and notifies all instances. The records of older generations are
    /// left to expire.
    pub(super) async fn start_next_generation(
        &self,
        connection: &mut MultiplexedConnection,
    ) -> RedisResult<u64> {
        let mut pipeline = redis::pipe();
        pipeline.cmd("INCR").arg(GENERATION_KEY);
        pipeline
            .publish(&self.channel, CacheMessage::Cleared.to_string())
            .ignore();
        let (generation,) = pipeline.query_async(connection).await?;
        Ok(generation)
    }

    /// Checks whether Redis can be used. Returns its generation.
    pub(super) async fn heartbeat(
        &self,
        connection: &mut MultiplexedConnection,
    ) -> RedisResult<u64> {
        if !self.ownership.renew(connection).await? {
            return Err(self.ownership.refusal());
        }
        HEARTBEAT_SCRIPT
            .key(GENERATION_KEY)
            .arg(self.generation.load(Ordering::SeqCst))
            .invoke_async(connection)
            .await
    }
}

/// Starts a new generation, and removes the records of older ones. Returns the new generation and
/// the number of removed records. Instances drop their own records after a message or the next
/// heartbeat.
///
/// # Errors
///
/// Fails if the server does not respond or returns an error. Once the generation has risen, old
/// records are not used any more, even if some are left.
pub async fn clear(address: &RedisAddress) -> RedisResult<(u64, u64)> {
    let mut connection = Connection::open(
        &address.clone().into_connection_info()?,
        CACHE_CLEAR_RESPONSE_TIMEOUT,
        |_| (),
    )
    .await?
    .commands;
    let mut pipeline = redis::pipe();
    pipeline.atomic().cmd("INCR").arg(GENERATION_KEY);
    // The token 0 tells the first owner that the cache needs no further clearing.
    pipeline.set_nx(CACHE_OWNER_KEY, 0).ignore();
    pipeline
        .publish(
            cache_channel_name(address.db.into()),
            CacheMessage::Cleared.to_string(),
        )
        .ignore();
    let (generation,): (u64,) = pipeline.query_async(&mut connection).await?;
    let current = format!("product_stock:g{generation}:");
    let (mut removed, mut cursor) = (0, 0);
    loop {
        let mut scan = redis::cmd("SCAN");
        scan.arg(cursor)
            .arg("MATCH")
            .arg(RECORD_KEY_PATTERN)
            .arg("COUNT")
            .arg(KEYS_PER_SCAN);
        let (next, mut keys): (u64, Vec<String>) = scan.query_async(&mut connection).await?;
        keys.retain(|key| !key.starts_with(&current));
        if !keys.is_empty() {
            removed += redis::cmd("UNLINK")
                .arg(keys)
                .query_async::<u64>(&mut connection)
                .await?;
        }
        if next == 0 {
            return Ok((generation, removed));
        }
        cursor = next;
    }
}

/// Returns the Redis key of a record in the given generation.
fn record_key(generation: u64, key: StockKey) -> String {
    let StockKey {
        variant_id,
        warehouse_id,
    } = key;
    match generation {
        0 => format!("product_stock:{variant_id}:{warehouse_id}"),
        _ => format!("product_stock:g{generation}:{variant_id}:{warehouse_id}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redis_cache_keys_include_the_generation_only_after_the_first_clear() {
        let stock = StockKey::new(42, 7).unwrap();
        assert_eq!(record_key(0, stock), "product_stock:42:7");
        assert_eq!(record_key(3, stock), "product_stock:g3:42:7");
    }
}
