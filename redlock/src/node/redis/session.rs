//! One connection of the redis crate.

use std::time::Duration;

use futures_util::future::{OptionFuture, join, join3};
use redis::aio::{ConnectionLike, MultiplexedConnection};
use redis::{
    AsyncConnectionConfig, Cmd, ConnectionInfo, ErrorKind, ProtocolVersion, PushInfo, PushKind,
    RedisError, Value,
};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::task::JoinSet;
use tokio::task::coop::unconstrained;

use super::dial::{Dialer, Link};
use super::{advice, call, permissions, reply, script};
use crate::error::{Cause, NodeError};
use crate::node::connection::{Call, CallError, CallLimits, Notice, Pending, Progress, Session};
use crate::node::{Answered, NodeInfo, Request};

/// The prefix of the channel on which the release of a key is published.
const CHANNEL: &str = "redlock:released:";

/// Most calls without an answer. Beyond this limit, requests wait and then share a call.
const CALLS: usize = 128;
/// Most lock keys in one call. A node runs one script at a time, and this many keys take it less than a millisecond.
const KEYS: usize = 256;

/// One connection to a server, or to a whole cluster.
pub(super) struct RedisSession {
    send: Box<dyn Fn(Cmd) -> Call<Value> + Send>,
    /// For subscriptions. `None` if the server sends no notices.
    subscriber: Option<MultiplexedConnection>,
    events: UnboundedReceiver<PushInfo>,
    limits: CallLimits,
    missing_permission: Option<NodeError>,
    /// Closes the socket when the session is dropped.
    _driver: JoinSet<()>,
}

impl RedisSession {
    /// Connects to the server of `info`. Uses RESP2, which has no notices, if a server or proxy
    /// refuses RESP3.
    pub(super) async fn open(
        dialer: &Dialer,
        info: &ConnectionInfo,
        progress: &Progress,
    ) -> Result<Self, NodeError> {
        let (sender, events) = unbounded_channel();
        let connect = |protocol, config| dialer.connect(speaking(protocol, info), config, progress);
        let connected = match connect(ProtocolVersion::RESP3, config().set_push_sender(sender))
            .await
        {
            Err(first) if may_refuse_resp3(&first) => {
                let connection = connect(ProtocolVersion::RESP2, config()).await;
                // The first error has the server's words. The second one only says that the login failed. If the first one is
                // about `HELLO` itself, it may repeat the password.
                connection
                    .map(|it| (it, false))
                    .map_err(|second| match second.kind() {
                        ErrorKind::AuthenticationFailed if script::cause(&first) == Cause::Auth => {
                            first
                        }
                        _ => second,
                    })
            }
            connected => connected.map(|it| (it, true)),
        };
        let (Link { connection, driver }, publishes) = connected.map_err(|error| {
            // A server may repeat the login in its error.
            let secret = info.redis_settings().password();
            let failure = script::node_error(&error, secret, false).into_unsent();
            advice::explain(failure, &error, progress.current(), info.addr())
        })?;
        Ok(Self {
            send: sender_over(connection.clone(), false),
            subscriber: publishes.then_some(connection),
            events,
            limits: CallLimits {
                calls: CALLS,
                keys: KEYS,
            },
            missing_permission: None,
            _driver: driver,
        })
    }

    /// Uses a connection that routes each command to the server of its key. Requests are sent one at a time, because
    /// such a connection does not keep their order.
    pub(super) fn routed<C: ConnectionLike + Clone + Send + Sync + 'static>(connection: C) -> Self {
        let limits = CallLimits { calls: 1, keys: 1 };
        let events = unbounded_channel().1;
        Self {
            send: sender_over(connection, true),
            subscriber: None,
            events,
            limits,
            missing_permission: None,
            _driver: JoinSet::new(),
        }
    }

    /// Sends one command, and returns its answer.
    pub(super) async fn query(self, command: Cmd) -> Result<Value, NodeError> {
        (self.send)(command).await.map_err(|error| match error {
            CallError::UnknownScript => NodeError::new(Cause::Protocol, "the script is unknown"),
            CallError::Refused(error) | CallError::Broken(error) => error,
        })
    }

    fn is_routed(&self) -> bool {
        self.limits.calls == 1
    }
}

/// Whether the failed login may work with RESP2. It does not if the answer was no RESP at all.
fn may_refuse_resp3(error: &RedisError) -> bool {
    let has_answered = !error.is_io_error() && error.kind() != ErrorKind::Parse;
    has_answered && script::cause(error) != Cause::NotReady
}

/// Turns off the client's timeouts: after a request was given up, the order on the node would be unknown.
fn config() -> AsyncConnectionConfig {
    let config = AsyncConnectionConfig::new()
        .set_connection_timeout(None)
        .set_response_timeout(None);
    // The buffer has room for every open call, so a call is sent at once.
    config.set_pipeline_buffer_size(2 * CALLS)
}

/// Returns `info` for a login with `protocol`.
fn speaking(protocol: ProtocolVersion, info: &ConnectionInfo) -> ConnectionInfo {
    // Some services refuse `CLIENT SETINFO`. Without it the login is one command, whose error is never lost.
    let settings = info
        .redis_settings()
        .clone()
        .set_protocol(protocol)
        .set_skip_set_lib_name();
    info.clone().set_redis_settings(settings)
}

/// Sends commands over clones of `connection`.
fn sender_over<C>(connection: C, routes: bool) -> Box<dyn Fn(Cmd) -> Call<Value> + Send>
where
    C: ConnectionLike + Clone + Send + Sync + 'static,
{
    Box::new(move |command| {
        let mut connection = connection.clone();
        // Tokio's cooperative budget must not suspend this call: a later one would overtake it.
        Box::pin(unconstrained(async move {
            let answer = connection
                .req_packed_command(&command)
                .await
                .and_then(Value::extract_error);
            answer.map_err(|error| script::call_error(&error, routes))
        }))
    })
}

impl Session for RedisSession {
    type Answer = Value;

    async fn introduce(
        &mut self,
        max_ttl: Option<Duration>,
    ) -> Result<Option<NodeInfo>, NodeError> {
        let loading = (self.send)(script::load());
        let asking = self.ask_info(max_ttl);
        let checking = permissions::check(&self.send);
        let (loaded, info, missing_permission) = join3(loading, asking, checking).await;
        self.missing_permission = missing_permission;
        let failed = |error| match error {
            CallError::UnknownScript => {
                NodeError::new(Cause::Protocol, "the lock script is refused")
            }
            CallError::Refused(error) | CallError::Broken(error) => error,
        };
        // `INFO` first, because it tells why a Sentinel has no scripts.
        let info = reply::info(&info.map_err(failed)?)?;
        loaded.map_err(failed)?;
        if info.as_ref().is_some_and(|info| info.cluster) {
            // Keys of different requests may be in different slots.
            self.limits.keys = 1;
        }
        Ok(info)
    }

    fn missing_permission(&self) -> Option<NodeError> {
        self.missing_permission.clone()
    }

    fn call(&mut self, requests: &[Pending]) -> Call<Value> {
        match requests.first().map(|pending| &pending.request) {
            Some(Request::Info { max_ttl }) => self.ask_info(*max_ttl),
            _ => (self.send)(call::call(requests)),
        }
    }

    fn replies(requests: &[Pending], answer: Value) -> Vec<Answered> {
        reply::replies(requests, &answer)
    }

    fn subscribe(&mut self, keys: &[String], is_wanted: bool) -> Call<Value> {
        let channels: Vec<_> = keys.iter().map(|key| format!("{CHANNEL}{key}")).collect();
        let connection = self.subscriber.clone();
        Box::pin(unconstrained(async move {
            let Some(mut connection) = connection else {
                return Ok(Value::Nil);
            };
            let changed = match is_wanted {
                true => connection.subscribe(&channels).await,
                false => connection.unsubscribe(&channels).await,
            };
            changed
                .map(|()| Value::Nil)
                .map_err(|error| script::call_error(&error, false))
        }))
    }

    async fn notice(&mut self) -> Result<Notice, NodeError> {
        while let Some(PushInfo { kind, data }) = self.events.recv().await {
            let mut data = data.into_iter().map(|value| match value {
                Value::BulkString(bytes) => bytes,
                Value::SimpleString(text) => text.into_bytes(),
                _ => Vec::new(),
            });
            let channel = String::from_utf8(data.next().unwrap_or_default()).unwrap_or_default();
            let key = channel.strip_prefix(CHANNEL).unwrap_or_default().to_owned();
            match kind {
                PushKind::Message => {
                    return Ok(Notice {
                        key,
                        value: data.next(),
                    });
                }
                PushKind::Subscribe => return Ok(Notice { key, value: None }),
                PushKind::Disconnection => {
                    return Err(NodeError::new(
                        Cause::Refused,
                        "the server closed the connection",
                    ));
                }
                _ => {}
            }
        }
        // No notices come over this connection.
        std::future::pending().await
    }

    fn limits(&self) -> CallLimits {
        self.limits
    }
}

impl RedisSession {
    /// Sends `INFO`, and tells the server the longest lease of this client. The answer is nil if the user may not run
    /// `INFO`, or if any server of a cluster could answer.
    fn ask_info(&self, max_ttl: Option<Duration>) -> Call<Value> {
        if self.is_routed() {
            return Box::pin(std::future::ready(Ok(Value::Nil)));
        }
        let asking = (self.send)(redis::cmd("INFO"));
        let telling = OptionFuture::from(max_ttl.map(|max_ttl| (self.send)(call::tell(max_ttl))));
        Box::pin(async move {
            let (info, told) = join(asking, telling).await;
            let told = match told {
                Some(Err(CallError::Refused(error))) if error.is_lasting() => Value::Nil,
                told => told.and_then(Result::ok).unwrap_or(Value::Int(0)),
            };
            match info {
                Err(CallError::Refused(error)) if error.is_lasting() => Ok(Value::Nil),
                info => Ok(Value::Array(vec![info?, told])),
            }
        })
    }
}
