//! Sends commands through the client of a whole cluster, so that the trouble of one shard stays
//! within the calls to that shard.

use redis::aio::ConnectionLike;
use redis::{Cmd, RedisError, RedisResult, Value};

use super::{errors, script};
use crate::node::connection::CallError;

/// Sends `command` to the shard of its keys. Repeats it only after errors which prove that it has
/// not run: its slot has moved, or the shard lacks the script.
pub(super) async fn send(
    mut cluster: impl ConnectionLike,
    command: Cmd,
) -> Result<Value, CallError> {
    let mut answer = ask(&mut cluster, &command).await;
    if code(&answer) == Some("MOVED") {
        // The client reads the slots anew before it sends anything else.
        answer = ask(&mut cluster, &command).await;
    }
    if code(&answer) == Some("NOSCRIPT") {
        answer = load_and_repeat(&mut cluster, &command).await;
    }
    answer.map_err(|error| errors::cluster_error(&error))
}

/// Prefers `EVAL`, because `SCRIPT LOAD` waits for every server of the cluster.
async fn load_and_repeat(cluster: &mut impl ConnectionLike, command: &Cmd) -> RedisResult<Value> {
    match ask(cluster, &script::with_source(command)).await {
        Err(error) if errors::node_error(&error, None, true).is_lasting() => {
            // The user may not run `EVAL`.
            ask(cluster, &script::load()).await?;
            ask(cluster, command).await
        }
        answer => answer,
    }
}

async fn ask(cluster: &mut impl ConnectionLike, command: &Cmd) -> RedisResult<Value> {
    cluster.req_packed_command(command).await?.extract_error()
}

fn code(answer: &RedisResult<Value>) -> Option<&str> {
    answer.as_ref().err().and_then(RedisError::code)
}
