//! The cache level in Redis: records as hashes, read and written in batches, with their generation
//! and their mark.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use metrics::counter;
use redis::aio::MultiplexedConnection;
use redis::{
    AsyncCommands as _, IntoConnectionInfo as _, RedisResult, Script, ScriptInvocation, Value,
};

use super::Settings;
use crate::domain::operation::StockKey;
use crate::domain::record::StockRecord;
use crate::redis::connection::{CACHE_OWNER_KEY, Connection, GENERATION_KEY, MARK_KEY};
use crate::redis::record::{self, CacheMessage, RECORD_FIELDS, cache_channel_name};
use crate::redis_address::RedisAddress;
use crate::redis_owner::Ownership;
use crate::rw_lock::RwLock;
use crate::store::Store;
use crate::store::feed::ChangeCursor;

static PUT_SCRIPT: LazyLock<Script> = LazyLock::new(|| Script::new(include_str!("put.lua")));
static MARK_SCRIPT: LazyLock<Script> = LazyLock::new(|| Script::new(include_str!("mark.lua")));
static HEARTBEAT_SCRIPT: LazyLock<Script> =
    LazyLock::new(|| Script::new(include_str!("heartbeat.lua")));

/// The SCAN pattern for the cached records of all generations. It does not match resident records.
const RECORD_KEY_PATTERN: &str = "product_stock:[g0-9]*:[0-9]*";

/// The `COUNT` argument of each `SCAN` call.
const KEYS_PER_SCAN: u32 = 1_000;

/// The timeout for each command while clearing the cache.
const CACHE_CLEAR_RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// How many records are written in one call.
pub(super) const MAX_WRITES_PER_CALL: usize = 256;

/// A write of one record to Redis.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct RecordWrite {
    pub(super) record: StockRecord,
    /// When the record expires in Redis: one ttl after it was known to be current, so that it
    /// cannot outlive a newer version. After that, the write only removes an older version.
    pub(super) expires: Instant,
}

/// The mark and the generation, as Redis had them at one moment.
#[derive(Debug)]
pub(super) struct Mark {
    /// Empty if Redis has no mark.
    pub(super) text: String,
    pub(super) generation: u64,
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
        let db = settings.redis.as_ref().map_or(0, |address| address.db);
        let channel = cache_channel_name(db.into());
        Self {
            connection: RwLock::new(None),
            generation: AtomicU64::new(0),
            ownership: Ownership::of_cache(store, channel.clone()),
            read_timeout: settings.read_timeout,
            channel,
        }
    }

    /// Sets or removes the connection for reads.
    pub(super) fn set_connection(&self, connection: Option<MultiplexedConnection>) {
        *self.connection.write() = connection;
    }

    /// The largest generation that this instance knows.
    pub(super) fn generation(&self) -> u64 {
        self.generation.load(Ordering::SeqCst)
    }

    /// Switches to `generation`, unless this instance knows a newer one.
    pub(super) fn adopt_generation(&self, generation: u64) {
        self.generation.fetch_max(generation, Ordering::SeqCst);
    }

    /// Reads the current generation and these records from Redis. Returns `None` if Redis has
    /// another owner or does not respond in time. After a timeout, reads skip Redis until the
    /// next heartbeat succeeds.
    pub(super) async fn read(&self, keys: &[StockKey]) -> Option<(u64, Vec<Option<StockRecord>>)> {
        let mut connection = self.connection.read().clone()?;
        let generation = self.generation();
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

    /// Returns the records that Redis lacks, or has in an older version than the given one.
    pub(super) async fn records_behind(
        &self,
        connection: &mut MultiplexedConnection,
        generation: u64,
        versions: &[(StockKey, u64)],
    ) -> RedisResult<Vec<StockKey>> {
        let mut pipeline = redis::pipe();
        for &(key, _) in versions {
            pipeline.hget(record_key(generation, key), "version");
        }
        // A key that is not a hash counts as missing, so that a write replaces it.
        let held: Vec<Value> = pipeline.ignore_errors().query_async(connection).await?;
        let if_behind = |(&(key, version), held): (&(StockKey, u64), Value)| {
            let held = redis::from_redis_value::<u64>(held).ok();
            (held < Some(version)).then_some(key)
        };
        Ok(versions.iter().zip(held).filter_map(if_behind).collect())
    }

    /// Writes each record unless Redis has a newer version. Returns false, and writes nothing, if
    /// Redis has another generation or owner.
    pub(super) async fn write(
        &self,
        connection: &mut MultiplexedConnection,
        generation: u64,
        writes: &[RecordWrite],
    ) -> RedisResult<bool> {
        let now = Instant::now();
        let mut call = PUT_SCRIPT.key(&[GENERATION_KEY, CACHE_OWNER_KEY]);
        call.arg(generation)
            .arg(self.ownership.token())
            .arg(&self.channel);
        for RecordWrite { record, expires } in writes {
            let ttl = expires.saturating_duration_since(now).as_millis();
            call.key(record_key(generation, record.key));
            call.arg(CacheMessage::Changed(record.key, record.version).to_string())
                .arg(u64::try_from(ttl).unwrap_or(u64::MAX))
                .arg(&record::fields(record).map(|(_, value)| value));
        }
        let older: i64 = call.invoke_async(connection).await?;
        let Ok(older) = u64::try_from(older) else {
            return Ok(false);
        };
        let written = (writes.len() as u64).saturating_sub(older);
        counter!("stock_cache_writes_total", "outcome" => "written").increment(written);
        counter!("stock_cache_writes_total", "outcome" => "older").increment(older);
        Ok(true)
    }

    pub(super) async fn read_mark(
        &self,
        connection: &mut MultiplexedConnection,
    ) -> RedisResult<Mark> {
        let (text, generation): (Option<String>, Option<u64>) =
            connection.mget(&[MARK_KEY, GENERATION_KEY]).await?;
        Ok(Mark {
            text: text.unwrap_or_default(),
            // If Redis has forgotten the generation, the next heartbeat brings it back.
            generation: generation.unwrap_or_default().max(self.generation()),
        })
    }

    /// Moves the mark, unless Redis has another mark, generation or owner by now.
    pub(super) async fn move_mark(
        &self,
        connection: &mut MultiplexedConnection,
        from: &Mark,
        to: &ChangeCursor,
    ) -> RedisResult<()> {
        self.mark_call(from, to).invoke_async(connection).await
    }

    /// Like [`move_mark`](Self::move_mark), and starts a new generation in the same step. Returns
    /// that generation, or `None` if the mark was not moved.
    pub(super) async fn restart_at_mark(
        &self,
        connection: &mut MultiplexedConnection,
        from: &Mark,
        to: &ChangeCursor,
    ) -> RedisResult<Option<u64>> {
        let mut call = self.mark_call(from, to);
        call.arg(&self.channel)
            .arg(CacheMessage::Cleared.to_string());
        call.invoke_async(connection).await
    }

    fn mark_call(&self, from: &Mark, to: &ChangeCursor) -> ScriptInvocation<'static> {
        let mut call = MARK_SCRIPT.key(&[GENERATION_KEY, CACHE_OWNER_KEY, MARK_KEY]);
        call.arg(from.generation).arg(self.ownership.token());
        call.arg(&from.text).arg(to.to_string());
        call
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
            .arg(self.generation())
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
