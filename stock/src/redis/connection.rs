//! Connections to the Redis that instances share, for the cache and for resident records.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use redis::aio::MultiplexedConnection;
use redis::{
    AsyncConnectionConfig, Client, ConnectionInfo, ErrorKind, ProtocolVersion, PushInfo, PushKind,
    RedisError, RedisResult, Script, Value,
};
use redlock::internals::without_login;
use tokio_util::sync::CancellationToken;

use crate::error_chain::chain;

/// The key that holds the token of the database whose records are cached in this Redis.
pub(crate) const CACHE_OWNER_KEY: &str = "product_stock:owner";

/// The key that holds the generation, which counts how often the cache was cleared. It never
/// expires.
pub(crate) const GENERATION_KEY: &str = "product_stock:generation";

/// The key that holds the mark: the cursor of the change feed up to which the cache has every
/// change. It never expires.
pub(crate) const MARK_KEY: &str = "product_stock:mark";

/// The stream of resident orders that the database does not have yet.
pub(crate) const ORDERS_STREAM_KEY: &str = "product_stock:resident:orders";

/// The pause after the first failure. It doubles with each further one.
const FIRST_RECONNECT_DELAY: Duration = Duration::from_millis(100);

/// The maximum number of times that the reconnect delay doubles.
const MAX_DELAY_DOUBLINGS: u32 = 6;

/// A connection that callers share.
#[derive(Debug, Clone)]
pub(crate) struct Connection {
    pub(crate) commands: MultiplexedConnection,
    /// Cancelled when the connection has ended, or must not be used any more.
    pub(crate) end: CancellationToken,
}

impl Connection {
    /// Connects. `on_message` is called with each message of the subscribed channels. It must not
    /// block.
    pub(crate) async fn open(
        info: &ConnectionInfo,
        response_timeout: Duration,
        on_message: impl Fn(&str) + Send + Sync + 'static,
    ) -> RedisResult<Self> {
        // Use RESP3. Only then does the client notice a closed connection, and can subscribe and
        // send commands on the same connection.
        let settings = info
            .redis_settings()
            .clone()
            .set_protocol(ProtocolVersion::RESP3);
        // Otherwise a command waits until the server has acknowledged the previous one.
        let tcp = info.tcp_settings().clone().set_nodelay(true);
        let info = info.clone().set_redis_settings(settings);
        let client = Client::open(info.clone().set_tcp_settings(tcp))?;
        let end = CancellationToken::new();
        let ended = end.clone();
        let on_push = move |push: PushInfo| {
            match (push.kind, push.data.last()) {
                (PushKind::Disconnection, _) => ended.cancel(),
                (PushKind::Message, Some(Value::BulkString(text))) => {
                    on_message(&String::from_utf8_lossy(text));
                }
                _ => {}
            }
            Ok::<(), !>(())
        };
        let config = AsyncConnectionConfig::new().set_connection_timeout(Some(response_timeout));
        let config = config
            .set_response_timeout(Some(response_timeout))
            .set_push_sender(on_push);
        let commands = client
            .get_multiplexed_async_connection_with_config(&config)
            .await;
        let mut commands = commands
            .map_err(|error| explain_login_error(error, info.redis_settings().password()))?;
        reject_cluster_or_sentinel(&mut commands).await?;
        Ok(Self { commands, end })
    }
}

/// Rejects a node of Redis Cluster, a Sentinel, and a sharded database. They accept a connection,
/// and then reject most commands.
async fn reject_cluster_or_sentinel(commands: &mut MultiplexedConnection) -> RedisResult<()> {
    let mut hello = redis::cmd("HELLO");
    let facts: HashMap<String, Value> = hello.arg(3).query_async(commands).await?;
    let mode = facts.get("mode").map(redis::from_redis_value_ref::<String>);
    let why = match mode.transpose()?.as_deref() {
        Some("cluster") => "the server is a Redis Cluster node; use a single server",
        Some("sentinel") => "the server is a Sentinel; use the address of the Redis server itself",
        _ if is_sharded(commands).await? => {
            "the server is sharded and rejects calls across hash slots; use a single server"
        }
        _ => return Ok(()),
    };
    let kind = ErrorKind::InvalidClientConfig;
    Err((kind, "unsupported Redis server", why.to_owned()).into())
}

/// Whether the server rejects a script with keys of two hash slots. Some sharded databases allow
/// plain commands across slots, so only a script shows it. Other rejections are left to the real
/// calls.
async fn is_sharded(commands: &mut MultiplexedConnection) -> RedisResult<bool> {
    let script = Script::new("return 0");
    // These two keys are in different slots.
    let mut call = script.key(CACHE_OWNER_KEY);
    match call.key(GENERATION_KEY).invoke_async::<()>(commands).await {
        Ok(()) => Ok(false),
        Err(error) if error.code().is_none() => Err(error),
        Err(error) => {
            let text = error.to_string().to_lowercase();
            Ok(text.contains("crossslot") || text.contains("same slot"))
        }
    }
}

/// Names the setting to correct after a failed login, and removes any echo of the password.
fn explain_login_error(error: RedisError, password: Option<&str>) -> RedisError {
    let detail = error.detail().unwrap_or_default();
    let shown = without_login(detail, None, password);
    let reason = match error.code() {
        Some("NOAUTH") => "the server needs a password; set REDIS_PASSWORD",
        Some("WRONGPASS") => "REDIS_PASSWORD is wrong, or the default user is disabled",
        Some(_) if shown != detail => &shown,
        _ => return error,
    };
    (
        ErrorKind::AuthenticationFailed,
        "Redis rejected the login",
        reason.to_owned(),
    )
        .into()
}

/// Tracks the failures since a Redis last worked, for backoff and to avoid repeating warnings.
#[derive(Debug, Default)]
pub(crate) struct ReconnectBackoff {
    count: u32,
    causes: HashSet<String>,
}

impl ReconnectBackoff {
    /// Logs each cause once. Returns how long to wait before the next attempt, so that a server
    /// that rejects its clients is not flooded with login attempts.
    pub(crate) fn record_failure(
        &mut self,
        redis: &ConnectionInfo,
        error: &RedisError,
    ) -> Duration {
        if self.causes.insert(error.to_string()) {
            tracing::warn!(address = %redis.addr(), error = %chain(error), "Redis cannot be used");
        }
        let pause = FIRST_RECONNECT_DELAY * 2_u32.pow(self.count.min(MAX_DELAY_DOUBLINGS));
        self.count += 1;
        pause.mul_f64(rand::random_range(0.5..1.0))
    }
}

#[cfg(test)]
mod tests {
    use redis::IntoConnectionInfo as _;

    use super::*;

    #[test]
    fn the_redis_reconnect_delay_grows_with_each_failure_up_to_a_limit() {
        let (mut failures, error) = (
            ReconnectBackoff::default(),
            (ErrorKind::AuthenticationFailed, "no").into(),
        );
        let redis = "redis://redis".into_connection_info().unwrap();
        let pauses: Vec<_> = (0..20)
            .map(|_| failures.record_failure(&redis, &error))
            .collect();
        assert!(pauses[0] < Duration::from_millis(101), "{pauses:?}");
        assert!(
            pauses[..6]
                .iter()
                .zip(&pauses[1..])
                .all(|(before, after)| before < after),
            "{pauses:?}"
        );
        assert!(
            pauses[10..]
                .iter()
                .all(|pause| (3..7).contains(&pause.as_secs())),
            "{pauses:?}"
        );
    }
}
