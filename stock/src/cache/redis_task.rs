//! The cache's background task, which connects to Redis, receives messages from other instances,
//! writes committed records, and follows the log.
//!
//! Messages and commands share one connection. So if Redis responds to a heartbeat, the messages of
//! other instances arrive too. The heartbeat writes a key, because a Redis that rejects writes does
//! not pass changes on either.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use std::{io, mem};

use redis::aio::MultiplexedConnection;
use redis::{ConnectionInfo, IntoConnectionInfo as _, RedisResult};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::Settings;
use super::following::{LogFollower, StepError};
use super::pending::PendingWrite;
use super::redis::{MAX_WRITES_PER_CALL, RecordWrite};
use super::shared::Shared;
use crate::error_chain::chain;
use crate::redis::connection::{Connection, ReconnectBackoff};
use crate::redis_address::RedisAddress;
use crate::store::StoreError;

/// The timeout for connecting and for background commands. Reads have their own timeout.
const BACKGROUND_RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// A session that lasts this long resets the count of connection failures.
const STABLE_SESSION_THRESHOLD: Duration = Duration::from_secs(10);

/// The pause between two steps along the log.
const STEP_INTERVAL: Duration = Duration::from_secs(1);

/// The pause before a step is repeated, because Redis has changed during it.
const STEP_RETRY_DELAY: Duration = Duration::from_millis(100);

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
        sleep(failures.record_failure(&info, &error)).await;
    }
}

/// Connects, then sends heartbeats and queued writes and follows the log, until an error occurs.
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
    shared.clear_if_new_generation(shared.redis.heartbeat(&mut connection.commands).await?);
    let follower = LogFollower::new(shared, connection.commands.clone());
    let (is_following, following) = watch::channel(false);
    tokio::select! {
        end = follow_log_forever(follower, is_following) => end,
        () = connection.end.cancelled() => Err(io::Error::from(io::ErrorKind::UnexpectedEof).into()),
        end = send_heartbeats(shared, settings.heartbeat, following, connection.commands.clone()) => end,
        end = send_pending_writes_forever(shared, connection.commands.clone()) => end,
    }
}

/// Repeatedly checks whether Redis can be used. Messages of other instances arrive on the same
/// connection, so they arrive as long as the checks succeed. Reads use Redis only while the cache
/// is also following the log.
async fn send_heartbeats(
    shared: &Shared,
    interval: Duration,
    mut following: watch::Receiver<bool>,
    mut connection: MultiplexedConnection,
) -> RedisResult<!> {
    loop {
        let is_following = *following.borrow_and_update();
        shared.clear_if_new_generation(shared.redis.heartbeat(&mut connection).await?);
        clear_caches_after_data_loss(shared, &mut connection).await?;
        shared.set_read_connection(is_following.then(|| connection.clone()));
        let _ = timeout(interval, following.changed()).await;
    }
}

/// Takes steps along the log, and says whether they succeed. A database that is down or busy
/// changes nothing, so that pages can still be read from the cache.
async fn follow_log_forever(
    mut follower: LogFollower<'_>,
    is_following: watch::Sender<bool>,
) -> RedisResult<!> {
    let report = |now| is_following.send_if_modified(|before| mem::replace(before, now) != now);
    let mut causes = HashSet::new();
    loop {
        match follower.step().await {
            Ok(()) => {
                report(true);
            }
            Err(StepError::Overtaken) => {
                sleep(STEP_RETRY_DELAY).await;
                continue;
            }
            Err(StepError::Redis(error)) => return Err(error),
            Err(StepError::Database(StoreError::Unavailable(_) | StoreError::Conflict(_))) => {}
            Err(StepError::Database(error)) => {
                if causes.insert(error.to_string()) {
                    tracing::warn!(
                        error = %chain(&error),
                        "the shared cache is not used while it cannot follow the log"
                    );
                }
                report(false);
            }
        }
        sleep(STEP_INTERVAL).await;
    }
}

/// Sends the queued writes to Redis in batches.
async fn send_pending_writes_forever(
    shared: &Shared,
    mut connection: MultiplexedConnection,
) -> RedisResult<!> {
    loop {
        let batch = shared
            .pending
            .wait_and_peek_batch(MAX_WRITES_PER_CALL)
            .await;
        // NOTE: read the generation before the stamps, which a new generation outdates first.
        let generation = shared.redis.generation();
        let writes = Vec::from_iter(batch.iter().map(|pending| checked_write(shared, pending)));
        if shared
            .redis
            .write(&mut connection, generation, &writes)
            .await?
        {
            shared.pending.remove_done(&batch);
        } else {
            shared.clear_if_new_generation(shared.redis.heartbeat(&mut connection).await?);
        }
    }
}

/// Lets a write expire if its record was read before a clear or an outage. The mark may have passed
/// a newer version since then, which Redis no longer has.
fn checked_write(
    shared: &Shared,
    &PendingWrite { mut write, stamp }: &PendingWrite,
) -> RecordWrite {
    if !shared.local.is_current(stamp) {
        write.expires = Instant::now();
    }
    write
}

/// Clears the caches of all instances if the database may have lost changes since the last call.
async fn clear_caches_after_data_loss(
    shared: &Shared,
    connection: &mut MultiplexedConnection,
) -> RedisResult<()> {
    let count = shared.data_losses.load(Ordering::SeqCst);
    if count > 0 {
        shared.clear_if_new_generation(shared.redis.start_next_generation(connection).await?);
        shared.data_losses.fetch_sub(count, Ordering::SeqCst);
    }
    Ok(())
}
