//! Sends commands to a whole cluster, so that a problem on one shard only affects the calls to that
//! shard.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use redis::aio::ConnectionLike;
use redis::{Arg, Cmd, RedisError, RedisResult, Value};

use super::errors;
use super::script::{self, Script};
use crate::error::{Cause, NodeError};
use crate::node::connection::CallError;
use crate::protocol::fencing::hash_tag;

/// The number of hash slots in a cluster.
pub(super) const SLOT_COUNT: u16 = 16_384;

/// Sends `command` through the caller's own cluster client. It is only retried after an error that
/// proves it did not run: its slot has moved, or the shard lacks the script.
pub(super) async fn send_via_cluster_client(
    mut cluster: impl ConnectionLike,
    command: Cmd,
) -> Result<Value, CallError> {
    let mut response = send_loading_script_if_missing(&mut cluster, &command).await;
    if error_code(&response) == Some("MOVED") {
        // Retry once after `MOVED`. The cluster client reloads its slot map first, so the retry
        // goes to the right shard.
        response = send_loading_script_if_missing(&mut cluster, &command).await;
    }
    response.map_err(|error| classify_shard_error(&error, &command))
}

/// Sends `command`, and loads the script if the shard lacks it.
pub(super) async fn send_loading_script_if_missing(
    shard: &mut impl ConnectionLike,
    command: &Cmd,
) -> RedisResult<Value> {
    let response = query(shard, command).await;
    if error_code(&response) == Some("NOSCRIPT") {
        return Box::pin(load_script_and_retry(shard, command)).await;
    }
    response
}

/// Classifies the `error` with which a shard has responded to `command`.
pub(super) fn classify_shard_error(error: &RedisError, command: &Cmd) -> CallError {
    match slot_of(command) {
        Some(slot) if errors::is_slot_moving(error) => {
            let detail = format!("slot {slot} is being moved to another shard");
            CallError::Rejected(NodeError::new(Cause::NotReady, detail))
        }
        // The server has left the cluster, or its host name now leads to another server. Only a new
        // connection can reveal that, so report the shard as silent, which makes the worker open
        // one.
        _ if matches!(error.code(), Some("MOVED" | "CLUSTERDOWN")) => {
            CallError::Silent(errors::to_redacted_node_error(error, None, true))
        }
        _ => errors::classify_cluster_call_error(error),
    }
}

pub(super) fn slots_command() -> Cmd {
    redis::cmd("CLUSTER").arg("SLOTS").clone()
}

/// Detects whether the caller's cluster client leads to several shards. Requests do not wait for
/// the result, because the client may ask a server that hangs.
pub(super) async fn detect_sharding(mut cluster: impl ConnectionLike, is_sharded: Arc<AtomicBool>) {
    let Ok(Value::Array(ranges)) = query(&mut cluster, &slots_command()).await else {
        return;
    };
    let mut primaries = ranges
        .iter()
        .filter_map(|range| range.as_sequence()?.get(2));
    let first = primaries.next();
    is_sharded.store(
        primaries.any(|primary| Some(primary) != first),
        Ordering::Relaxed,
    );
}

/// Returns the slot of a script call's first key, which comes after the script and the number of
/// keys.
pub(super) fn slot_of(command: &Cmd) -> Option<u16> {
    let key = argument_at(command, 3)
        .filter(|_| matches!(argument_at(command, 0), Some("EVALSHA" | "EVAL")));
    key.map(key_slot)
}

#[cfg(feature = "cluster")]
pub(super) fn is_script_load_command(command: &Cmd) -> bool {
    argument_at(command, 0) == Some("SCRIPT")
}

pub(super) fn argument_at(command: &Cmd, index: usize) -> Option<&str> {
    match command.args_iter().nth(index)? {
        Arg::Simple(word) => str::from_utf8(word).ok(),
        _ => None,
    }
}

/// Returns the slot of `key`: CRC-16/XMODEM of its hash tag, modulo 16,384
/// (<https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/#key-distribution-model>).
pub(super) fn key_slot(key: &str) -> u16 {
    let mut crc = 0_u16;
    for byte in hash_tag(key).unwrap_or(key).bytes() {
        crc ^= u16::from(byte) << 8;
        for _ in 0..8 {
            let has_carry = crc & 0x8000 != 0;
            crc = (crc << 1) ^ if has_carry { 0x1021 } else { 0 };
        }
    }
    crc % SLOT_COUNT
}

/// Loads the script, and runs `command` again. This prefers `EVAL`, because the caller's cluster
/// client sends `SCRIPT LOAD` to every server and waits for all of them.
async fn load_script_and_retry(
    cluster: &mut impl ConnectionLike,
    command: &Cmd,
) -> RedisResult<Value> {
    match query(cluster, &script::evalsha_to_eval(command)).await {
        Err(error) if errors::to_redacted_node_error(&error, None, true).is_lasting() => {
            // Fall back to `SCRIPT LOAD`, because the user may not run `EVAL`. Report a failed load
            // only if the script is still missing: the load may fail on another shard and succeed
            // on this one.
            let loaded = query(cluster, &Script::called_by(command).load_command()).await;
            let response = query(cluster, command).await;
            if error_code(&response) == Some("NOSCRIPT") {
                loaded?;
            }
            response
        }
        response => response,
    }
}

async fn query(cluster: &mut impl ConnectionLike, command: &Cmd) -> RedisResult<Value> {
    cluster.req_packed_command(command).await?.extract_error()
}

fn error_code(response: &RedisResult<Value>) -> Option<&str> {
    response.as_ref().err().and_then(RedisError::code)
}
