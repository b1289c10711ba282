//! The task of a cache: it connects to Redis, receives messages from other instances, and writes
//! committed records.
//!
//! Messages and commands share one connection. So if Redis responds to a heartbeat, the messages of
//! other instances arrive too. The heartbeat writes a key, because a Redis that rejects writes does
//! not pass changes on either.

use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use metrics::counter;
use redis::aio::MultiplexedConnection;
use redis::{ConnectionInfo, IntoConnectionInfo as _, RedisResult};

use super::Settings;
use super::shared::Shared;
use crate::redis::connection::{Connection, Failures};
use crate::redis_address::RedisAddress;

/// Time limit for connecting, and for responses that no reader waits for.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// A session that lasts this long resets the count of connection failures.
const RECOVERY: Duration = Duration::from_secs(10);

/// How many records are written in one call.
const BATCH: usize = 256;

/// Keeps the cache connected, for ever.
///
/// # Errors
///
/// If the client library rejects the address.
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
    // Give the message handler a weak reference, so that the connection does not keep the cache
    // alive.
    let hearing = Arc::downgrade(shared);
    let hear = move |message: &str| {
        if let Some(shared) = hearing.upgrade() {
            shared.receive(message);
        }
    };
    let mut connection = Connection::open(info, RESPONSE_TIMEOUT, hear).await?;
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

/// Repeatedly checks whether Redis can be used. Messages of other instances arrive on the same
/// connection, so they arrive as long as the checks succeed.
async fn heartbeat(
    shared: &Shared,
    interval: Duration,
    mut link: MultiplexedConnection,
) -> RedisResult<Infallible> {
    loop {
        shared.adopt(shared.redis.heartbeat(&mut link).await?);
        clear_after(&shared.setbacks, shared, &mut link).await?;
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
        let Some(rejected) = shared.redis.write(&mut link, &writes).await? else {
            shared.adopt(shared.redis.heartbeat(&mut link).await?);
            continue;
        };
        older.increment(rejected);
        written.increment((writes.len() as u64).saturating_sub(rejected));
        // If the write queue has overflowed, some changes never reached Redis. This instance does
        // not know which records they affected, so clear the caches of all instances.
        clear_after(&shared.dropped, shared, &mut link).await?;
        shared.pending.done(&writes);
    }
}

/// Clears the caches of all instances if the counter `events` is above zero, and subtracts the
/// handled events.
async fn clear_after(
    events: &AtomicU64,
    shared: &Shared,
    link: &mut MultiplexedConnection,
) -> RedisResult<()> {
    let count = events.load(Ordering::SeqCst);
    if count > 0 {
        shared.adopt(shared.redis.next_generation(link).await?);
        events.fetch_sub(count, Ordering::SeqCst);
    }
    Ok(())
}
