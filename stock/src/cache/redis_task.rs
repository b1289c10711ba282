//! The cache's background task, which connects to Redis, receives messages from other instances,
//! and writes committed records.
//!
//! Messages and commands share one connection. So if Redis responds to a heartbeat, the messages of
//! other instances arrive too. The heartbeat writes a key, because a Redis that rejects writes does
//! not pass changes on either.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use metrics::counter;
use redis::aio::MultiplexedConnection;
use redis::{ConnectionInfo, IntoConnectionInfo as _, RedisResult};

use super::Settings;
use super::shared::Shared;
use crate::redis::connection::{Connection, ReconnectBackoff};
use crate::redis_address::RedisAddress;

/// The timeout for connecting and for background commands. Reads have their own timeout.
const BACKGROUND_RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// A session that lasts this long resets the count of connection failures.
const STABLE_SESSION_THRESHOLD: Duration = Duration::from_secs(10);

/// How many records are written in one call.
const MAX_WRITES_PER_CALL: usize = 256;

/// Keeps the cache connected to Redis, reconnecting after each failure.
///
/// # Errors
///
/// If the client library rejects the address.
pub(super) async fn run(
    shared: Arc<Shared>,
    address: RedisAddress,
    settings: Settings,
) -> RedisResult<!> {
    let info = address.into_connection_info()?;
    let mut failures = ReconnectBackoff::default();
    loop {
        let started = Instant::now();
        let Err(error) = run_session(&shared, &info, &settings).await;
        shared.set_read_connection(None);
        if started.elapsed() > STABLE_SESSION_THRESHOLD {
            failures = ReconnectBackoff::default();
        }
        tokio::time::sleep(failures.record_failure(&info, &error)).await;
    }
}

/// Connects, then sends heartbeats and queued writes until an error occurs.
async fn run_session(
    shared: &Arc<Shared>,
    info: &ConnectionInfo,
    settings: &Settings,
) -> RedisResult<!> {
    // Give the message handler a weak reference, so that the connection does not keep the cache
    // alive.
    let weak = Arc::downgrade(shared);
    let on_message = move |message: &str| {
        if let Some(shared) = weak.upgrade() {
            shared.handle_peer_message(message);
        }
    };
    let mut connection = Connection::open(info, BACKGROUND_RESPONSE_TIMEOUT, on_message).await?;
    if !shared
        .redis
        .ownership
        .acquire(&mut connection.commands)
        .await?
    {
        return Err(shared.redis.ownership.refusal());
    }
    connection.commands.subscribe(&shared.redis.channel).await?;
    tokio::select! {
        () = connection.end.cancelled() => Err(io::Error::from(io::ErrorKind::UnexpectedEof).into()),
        end = send_heartbeats(shared, settings.heartbeat, connection.commands.clone()) => end,
        end = send_pending_writes_forever(shared, connection.commands.clone()) => end,
    }
}

/// Repeatedly checks whether Redis can be used. Messages of other instances arrive on the same
/// connection, so they arrive as long as the checks succeed.
async fn send_heartbeats(
    shared: &Shared,
    interval: Duration,
    mut connection: MultiplexedConnection,
) -> RedisResult<!> {
    loop {
        shared.clear_if_new_generation(shared.redis.heartbeat(&mut connection).await?);
        clear_caches_if_needed(&shared.data_losses, shared, &mut connection).await?;
        shared.set_read_connection(Some(connection.clone()));
        tokio::time::sleep(interval).await;
    }
}

/// Sends the queued writes to Redis in batches.
async fn send_pending_writes_forever(
    shared: &Shared,
    mut connection: MultiplexedConnection,
) -> RedisResult<!> {
    let outcomes =
        |outcome: &'static str| counter!("stock_cache_writes_total", "outcome" => outcome);
    let (written, older) = (outcomes("written"), outcomes("older"));
    loop {
        let writes = shared
            .pending
            .wait_and_peek_batch(MAX_WRITES_PER_CALL)
            .await;
        let Some(rejected) = shared
            .redis
            .write_if_same_generation(&mut connection, &writes)
            .await?
        else {
            shared.clear_if_new_generation(shared.redis.heartbeat(&mut connection).await?);
            continue;
        };
        older.increment(rejected);
        written.increment((writes.len() as u64).saturating_sub(rejected));
        // If the write queue has overflowed, some changes never reached Redis. This instance does
        // not know which records they affected, so clear the caches of all instances.
        clear_caches_if_needed(&shared.dropped_writes, shared, &mut connection).await?;
        shared.pending.remove_done(&writes);
    }
}

/// Clears the caches of all instances if the counter `events` is above zero, and subtracts the
/// handled events.
async fn clear_caches_if_needed(
    events: &AtomicU64,
    shared: &Shared,
    connection: &mut MultiplexedConnection,
) -> RedisResult<()> {
    let count = events.load(Ordering::SeqCst);
    if count > 0 {
        shared.clear_if_new_generation(shared.redis.start_next_generation(connection).await?);
        events.fetch_sub(count, Ordering::SeqCst);
    }
    Ok(())
}
