//! Sends commands through the client of a whole cluster, so that the trouble of one shard stays
//! within the calls to that shard.

use redis::aio::ConnectionLike;
use redis::{Arg, Cmd, RedisError, RedisResult, Value};

use super::{errors, script};
use crate::error::{Cause, NodeError};
use crate::node::connection::CallError;
use crate::protocol::fencing::hash_tag;

/// Sends `command` to the shard of its keys. Retries it only after errors which prove that it has
/// not run: its slot has moved, or the shard lacks the script.
pub(super) async fn send(
    mut cluster: impl ConnectionLike,
    command: Cmd,
) -> Result<Value, CallError> {
    let mut response = ask(&mut cluster, &command).await;
    if code(&response) == Some("MOVED") {
        // Retry once after `MOVED`. The cluster client reloads its slot map first, so the retry
        // goes to the right shard.
        response = ask(&mut cluster, &command).await;
    }
    if code(&response) == Some("NOSCRIPT") {
        response = load_and_retry(&mut cluster, &command).await;
    }
    response.map_err(|error| match first_key(&command) {
        Some(key) if errors::is_slot_moving(&error) => {
            let detail = format!("slot {} is being moved to another shard", slot(key));
            CallError::Rejected(NodeError::new(Cause::NotReady, detail))
        }
        _ => errors::cluster_error(&error),
    })
}

/// Returns the first key of a call of the script. It follows the script's hash and the number of keys.
fn first_key(command: &Cmd) -> Option<&str> {
    match command.args_iter().nth(3)? {
        Arg::Simple(key) => str::from_utf8(key).ok(),
        _ => None,
    }
}

/// Returns the slot of `key`, which `TRYAGAIN` does not name: CRC-16/XMODEM of its hash tag, modulo 16,384
/// (<https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/#key-distribution-model>).
fn slot(key: &str) -> u16 {
    let mut crc = 0_u16;
    for byte in hash_tag(key).unwrap_or(key).bytes() {
        crc ^= u16::from(byte) << 8;
        for _ in 0..8 {
            let has_carry = crc & 0x8000 != 0;
            crc = (crc << 1) ^ if has_carry { 0x1021 } else { 0 };
        }
    }
    crc % 16_384
}

/// Prefers `EVAL`, because `SCRIPT LOAD` waits for every server of the cluster.
async fn load_and_retry(cluster: &mut impl ConnectionLike, command: &Cmd) -> RedisResult<Value> {
    match ask(cluster, &script::with_source(command)).await {
        Err(error) if errors::node_error(&error, None, true).is_lasting() => {
            // Fall back to `SCRIPT LOAD`, because the user may not run `EVAL`. Report a failed load
            // only if the script is still missing: the load may fail on another shard and succeed
            // on this one.
            let loaded = ask(cluster, &script::load()).await;
            let response = ask(cluster, command).await;
            if code(&response) == Some("NOSCRIPT") {
                loaded?;
            }
            response
        }
        response => response,
    }
}

async fn ask(cluster: &mut impl ConnectionLike, command: &Cmd) -> RedisResult<Value> {
    cluster.req_packed_command(command).await?.extract_error()
}

fn code(response: &RedisResult<Value>) -> Option<&str> {
    response.as_ref().err().and_then(RedisError::code)
}
