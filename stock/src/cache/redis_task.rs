//! The task of a cache: it connects to Redis, receives messages from other instances, and writes committed records.

use std::collections::HashMap;
use std::convert::Infallible;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use metrics::counter;
use redis::aio::MultiplexedConnection;
use redis::{ConnectionInfo, IntoConnectionInfo as _, RedisResult};
use tokio::sync::Notify;

use super::Settings;
use super::cached::Shared;
use super::redis::{NEWER_RECORD, OTHER_GENERATION, Write};
use crate::domain::operation::StockKey;
use crate::domain::record::StockRecord;
use crate::redis::connection::{Connection, Failures};
use crate::redis_address::RedisAddress;

/// Time limit for connecting, and for answers that no reader waits for.
const ANSWER: Duration = Duration::from_secs(1);

/// Redis must work for this time before its next failure counts as the first one again.
const RECOVERY: Duration = Duration::from_secs(10);

/// How many records are written in one pipeline.
const BATCH: usize = 256;

/// Keeps the cache connected, for ever.
///
/// # Errors
///
/// If the client library refuses the address.
pub(super) async fn run(
    shared: Arc<Shared>,
    address: RedisAddress,
    settings: Settings,
) -> RedisResult<Infallible> {
    let info = address.into_connection_info()?;
    let mut failures = Failures::default();
    loop {
        let began = Instant::now();
        let Err(error) = session(&shared, &info, &settings).await;
        shared.set_connection(None);
        if began.elapsed() > RECOVERY {
            failures = Failures::default();
        }
        tokio::time::sleep(failures.add(&info, &error)).await;
    }
}

/// Connects, and works until something fails.
async fn session(
    shared: &Arc<Shared>,
    info: &ConnectionInfo,
    settings: &Settings,
) -> RedisResult<Infallible> {
    // The connection must not keep the cache alive.
    let hearing = Arc::downgrade(shared);
    let hear = move |message: &str| {
        if let Some(shared) = hearing.upgrade() {
            shared.hear(message);
        }
    };
    let mut connection = Connection::open(info, ANSWER, hear).await?;
    if let Some(database) = &settings.database {
        connection.compare_database(database).await;
    }
    connection.commands.subscribe(&shared.redis.channel).await?;
    tokio::select! {
        () = connection.end.cancelled() => Err(io::Error::from(io::ErrorKind::UnexpectedEof).into()),
        end = heartbeat(shared, settings.heartbeat, connection.commands.clone()) => end,
        end = write(shared, connection.commands.clone()) => end,
    }
}

/// Repeatedly checks whether Redis can be used. Messages of other instances arrive on the same connection, so they
/// arrive as long as the checks succeed.
async fn heartbeat(
    shared: &Shared,
    interval: Duration,
    mut link: MultiplexedConnection,
) -> RedisResult<Infallible> {
    loop {
        shared.adopt(shared.redis.heartbeat(&mut link).await?);
        shared.set_connection(Some(link.clone()));
        tokio::time::sleep(interval).await;
    }
}

/// Writes committed records.
async fn write(shared: &Shared, mut link: MultiplexedConnection) -> RedisResult<Infallible> {
    let outcomes =
        |outcome: &'static str| counter!("stock_cache_writes_total", "outcome" => outcome);
    let (written, older) = (outcomes("written"), outcomes("older"));
    loop {
        let writes = shared.pending.some(BATCH).await;
        let answers = shared.redis.write(&mut link, &writes).await?;
        if answers.contains(&OTHER_GENERATION) {
            shared.adopt(shared.redis.heartbeat(&mut link).await?);
            continue;
        }
        let refused = answers
            .iter()
            .filter(|answer| **answer == NEWER_RECORD)
            .count() as u64;
        older.increment(refused);
        written.increment(answers.len() as u64 - refused);
        shared.pending.done(&writes);
    }
}

/// How many writes may wait. Further records are not written to Redis.
const BOUND: usize = 100_000;

/// The writes that wait for Redis, one for each record.
#[derive(Debug)]
pub(super) struct PendingWrites {
    writes: Mutex<HashMap<StockKey, Write>>,
    arrived: Notify,
    ttl: Duration,
}

impl PendingWrites {
    pub(super) fn new(ttl: Duration) -> Self {
        Self {
            writes: Mutex::default(),
            arrived: Notify::new(),
            ttl,
        }
    }

    /// Adds a write, unless a newer one waits. False if too many wait.
    pub(super) fn add(&self, key: StockKey, record: Option<StockRecord>) -> bool {
        let mut writes = self.writes();
        match (writes.get(&key).map(|before| before.record), record) {
            (None, _) if writes.len() >= BOUND => return false,
            (Some(Some(before)), Some(now)) if before.version >= now.version => return true,
            // The record may have been read before the change with the unknown outcome.
            (Some(None), Some(_)) => return true,
            _ => {}
        }
        writes.insert(
            key,
            Write {
                key,
                record,
                expires: Instant::now() + self.ttl,
            },
        );
        drop(writes);
        self.arrived.notify_one();
        true
    }

    /// Waits for writes. Returns `most` of them at most.
    pub(super) async fn some(&self, most: usize) -> Vec<Write> {
        loop {
            let some: Vec<_> = self.writes().values().take(most).copied().collect();
            if !some.is_empty() {
                return some;
            }
            self.arrived.notified().await;
        }
    }

    /// Removes writes that are done. One that was replaced since stays.
    pub(super) fn done(&self, done: &[Write]) {
        let mut writes = self.writes();
        for write in done {
            if writes.get(&write.key) == Some(write) {
                writes.remove(&write.key);
            }
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.writes().is_empty()
    }

    /// Expires all waiting writes. Each then removes its record, unless Redis has a newer version.
    pub(super) fn expire(&self) {
        let now = Instant::now();
        self.writes()
            .values_mut()
            .for_each(|write| write.expires = now);
    }

    fn writes(&self) -> MutexGuard<'_, HashMap<StockKey, Write>> {
        self.writes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
