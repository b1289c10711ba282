//! Single Redis commands for assertions, each over a connection of its own.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use redis::{
    AsyncConnectionConfig, Client, Cmd, IntoConnectionInfo, RedisConnectionInfo, RedisResult, Value,
};
use tokio::time::timeout;

/// Time limit for an answer, so that a paused server fails an assertion instead of blocking it.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);

/// An answer of a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// Null.
    Nil,
    /// An integer.
    Int(i64),
    /// A string or a status, as bytes.
    Text(Vec<u8>),
    /// Several answers.
    List(Vec<Reply>),
    /// An error, with the server's message.
    Error(String),
}

impl Reply {
    /// The text, if the answer is one and is UTF-8.
    #[must_use]
    pub fn text(&self) -> Option<&str> {
        match self {
            Self::Text(bytes) => std::str::from_utf8(bytes).ok(),
            _ => None,
        }
    }

    /// The number, if the answer is one.
    #[must_use]
    pub fn int(&self) -> Option<i64> {
        match self {
            Self::Int(number) => Some(*number),
            _ => None,
        }
    }
}

impl From<&str> for Reply {
    fn from(text: &str) -> Self {
        Self::Text(text.as_bytes().to_vec())
    }
}

/// Sends a command over a new connection. Returns the answer.
///
/// # Panics
///
/// If the server does not answer within five seconds.
/// [`RedisServer::command`](crate::RedisServer::command) returns this as an error.
pub async fn cli(addr: SocketAddr, command: &[&str]) -> Reply {
    match ask(addr, &[command]).await {
        Ok(reply) => reply,
        Err(error) => panic!("{addr} does not answer {command:?}: {error}"),
    }
}

/// Sends commands over one new connection. Returns the last answer, or the first error.
pub(crate) async fn ask(addr: SocketAddr, commands: &[&[&str]]) -> io::Result<Reply> {
    let answer = timeout(ANSWER_WITHIN, send(addr, commands)).await?;
    answer.map_err(io::Error::other)
}

async fn send(addr: SocketAddr, commands: &[&[&str]]) -> RedisResult<Reply> {
    // Tests count a server's commands, so the connection sends none of its own.
    let silent = RedisConnectionInfo::default().set_skip_set_lib_name();
    let server = format!("redis://{addr}").into_connection_info()?;
    let no_timeouts = AsyncConnectionConfig::new()
        .set_connection_timeout(None)
        .set_response_timeout(None);
    let mut connection = Client::open(server.set_redis_settings(silent))?
        .get_multiplexed_async_connection_with_config(&no_timeouts)
        .await?;
    let mut last = Reply::Nil;
    for words in commands {
        let answer = connection.send_packed_command(Cmd::new().arg(words)).await;
        last = reply(answer?);
        if matches!(last, Reply::Error(_)) {
            break;
        }
    }
    Ok(last)
}

fn reply(value: Value) -> Reply {
    match value {
        Value::Nil => Reply::Nil,
        Value::Int(number) => Reply::Int(number),
        Value::Okay => Reply::from("OK"),
        Value::SimpleString(status) => Reply::Text(status.into_bytes()),
        Value::BulkString(bytes) => Reply::Text(bytes),
        Value::Array(items) => Reply::List(items.into_iter().map(reply).collect()),
        Value::ServerError(error) => {
            let details = error.details().unwrap_or_default();
            Reply::Error(format!("{} {details}", error.code()))
        }
        other => Reply::Error(format!("not an answer of RESP2: {other:?}")),
    }
}
