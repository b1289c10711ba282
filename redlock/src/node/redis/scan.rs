//! Finds the lock keys of a server by their token counters, in steps that do not block it.

use std::time::Duration;

use futures_util::future::try_join_all;
use redis::{FromRedisValue, Value};
use tokio::sync::oneshot;

use super::session::RedisSession;
use crate::background;
use crate::clock::Clock;
use crate::error::{Cause, NodeError};
use crate::node::connection::ConnectProgress;
use crate::protocol::fencing::{COUNTER_KEY_PREFIX, lock_keys_of};

/// How many keys one `SCAN` looks at. A server scans this many in less than a millisecond.
const KEYS_PER_SCAN: usize = 500;

/// Returns the existing lock keys that start with `prefix`, using the connection from `opening`.
/// Like all I/O, the work runs on the crate's thread. It stops when the future is dropped.
pub(super) async fn list_held_keys(
    opening: impl Future<Output = Result<RedisSession, NodeError>> + Send + 'static,
    progress: ConnectProgress,
    prefix: String,
    step_timeout: Duration,
) -> Result<Vec<String>, NodeError> {
    let (mut sender, receiver) = oneshot::channel();
    let scanning = async move {
        let opened = tokio::time::timeout(step_timeout, opening).await;
        let session = opened.map_err(|_| progress.timeout_error(step_timeout))??;
        scan(session, &prefix, step_timeout).await
    };
    background::spawn(Clock::System, async move {
        tokio::select! {
            found = scanning => drop(sender.send(found)),
            () = sender.closed() => {}
        }
    });
    let no_thread = |_| NodeError::unsent(Cause::Refused, "failed to start a thread for the scan");
    receiver.await.map_err(no_thread)?
}

async fn scan(
    session: RedisSession,
    prefix: &str,
    step_timeout: Duration,
) -> Result<Vec<String>, NodeError> {
    if session.is_cluster_routed() {
        let detail = "a whole cluster cannot be scanned";
        return Err(NodeError::unsent(Cause::Protocol, detail).into_lasting());
    }
    let (pattern, mut cursor, mut held) = (counter_pattern(prefix), 0, Vec::new());
    loop {
        let mut step = redis::cmd("SCAN");
        step.arg(cursor).arg("MATCH").arg(&pattern);
        step.arg("COUNT").arg(KEYS_PER_SCAN);
        let asking = session.query(step);
        let (next, counters): (u64, Vec<Vec<u8>>) =
            parse(with_timeout(step_timeout, asking).await?)?;
        let keys: Vec<String> = counters
            .iter()
            .filter_map(|counter| str::from_utf8(counter).ok())
            .flat_map(lock_keys_of)
            .filter(|key| key.starts_with(prefix))
            .map(str::to_owned)
            .collect();
        let asking = keys.iter().map(|key| {
            let mut time_left = redis::cmd("PTTL");
            time_left.arg(key);
            session.query(time_left)
        });
        let asking = try_join_all(asking.collect::<Vec<_>>());
        for (key, left) in keys
            .into_iter()
            .zip(with_timeout(step_timeout, asking).await?)
        {
            // Skip a key whose `PTTL` is negative. That key is gone, or it never expires and so is
            // not a lease.
            if parse::<i64>(left)? >= 0 {
                held.push(key);
            }
        }
        if next == 0 {
            return Ok(held);
        }
        cursor = next;
    }
}

/// Returns a pattern for the counters of all keys with `prefix`, with or without a brace before it.
fn counter_pattern(prefix: &str) -> String {
    let mut pattern = format!("{COUNTER_KEY_PREFIX}*");
    for character in prefix.chars() {
        if "\\*?[]".contains(character) {
            pattern.push('\\');
        }
        pattern.push(character);
    }
    pattern + "*"
}

async fn with_timeout<T>(
    step_timeout: Duration,
    step: impl Future<Output = Result<T, NodeError>>,
) -> Result<T, NodeError> {
    let silent = |_| {
        NodeError::new(
            Cause::Timeout,
            format!("no response within {step_timeout:?}"),
        )
    };
    tokio::time::timeout(step_timeout, step)
        .await
        .map_err(silent)?
}

fn parse<T: FromRedisValue>(response: Value) -> Result<T, NodeError> {
    T::from_redis_value(response)
        .map_err(|error| NodeError::new(Cause::Protocol, error.to_string()))
}
