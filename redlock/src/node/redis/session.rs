//! Implements [`Session`] on top of a connection from the redis crate.

mod handshake;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::TryFutureExt as _;
use futures_util::future::{OptionFuture, join};
use redis::aio::{ConnectionLike, MultiplexedConnection};
use redis::{
    AsyncConnectionConfig, Cmd, ConnectionAddr, ConnectionInfo, PushInfo, PushKind, Value,
};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::task::JoinSet;
use tokio::task::coop::unconstrained;

use super::advice::ServerRole;
use super::call::{CommandSender, FloorMode, NoticeMode, ReportTo};
use super::dial::{Dialer, OpenConnection};
use super::dialect::{Dialect, ProtocolNegotiator};
use super::only_shard::OnlyShard;
use super::script::{PLAIN_SCRIPT, SHARD_SCRIPT};
use super::socket::ResetFlag;
use super::{call, errors, reply, wrong_server};
use crate::error::{Cause, NodeError};
use crate::failpoint::planted;
use crate::node::connection::{
    Call, CallError, CallLimits, CallOptions, ConnectProgress, HandshakeOptions, HostName, Notice,
    PendingRequest, Session, script_lost_error,
};
use crate::node::primary::Primary;
use crate::node::shards::ShardGuard;
use crate::node::{LongCountersReason, NodeInfo, Request, Response};

/// The prefix of the channel on which the release of a key is published.
const RELEASE_CHANNEL_PREFIX: &str = "redlock:released:";

/// The maximum number of calls in flight. Further requests wait, and then share a call.
const MAX_CALLS_IN_FLIGHT: usize = 128;
/// The maximum number of lock keys in one call. A node runs one script at a time, and handles this
/// many keys in less than a millisecond.
const MAX_KEYS_PER_CALL: usize = 256;

/// One connection to a server, or to a whole cluster.
pub(super) struct RedisSession {
    send: CommandSender,
    /// The connection used for subscriptions. `None` if the server sends no notices.
    subscriber: Option<MultiplexedConnection>,
    events: UnboundedReceiver<PushInfo>,
    limits: CallLimits,
    is_cluster_routed: bool,
    /// Whether the connection is known to lead to several shards.
    is_sharded: Arc<AtomicBool>,
    /// The address of the server. `None` for a whole cluster.
    address: Option<ConnectionAddr>,
    host_name: Option<HostName>,
    dialect: Dialect,
    publishes: bool,
    missing_permission: Option<NodeError>,
    without_floor: Option<LongCountersReason>,
    marker_key: String,
    /// The manager's restart guard, in case a single server turns out to have hash slots.
    shard_guard: Option<ShardGuard>,
    shards: Shards,
    checked_marker: Option<Response>,
    primary: Option<Primary>,
    /// The task that owns the socket, and the one that follows the Sentinels or the shards.
    /// They end when the session is dropped.
    #[cfg_attr(
        not(feature = "sentinel"),
        expect(dead_code, reason = "it is only dropped")
    )]
    tasks: JoinSet<()>,
    reset: ResetFlag,
}

/// The shards whose restart guard the script enforces.
enum Shards {
    None,
    Only(Arc<OnlyShard>),
    /// The connection adds the guard to each call of the shard's script.
    #[cfg(feature = "cluster")]
    Cluster(GuardedCluster),
}

/// A whole cluster whose shards have a restart guard.
#[cfg(feature = "cluster")]
pub(super) struct GuardedCluster {
    /// Identifies the cluster.
    pub(super) id: u64,
    /// Checks every primary, and responds with a map from their addresses to their responses.
    pub(super) check: Box<dyn Fn() -> Call<Value> + Send + Sync>,
}

impl RedisSession {
    /// Connects to the server of `info`. Uses RESP2, which has no notices, if a server or proxy
    /// rejects RESP3.
    pub(super) async fn open(
        dialer: &Dialer,
        info: &ConnectionInfo,
        role: ServerRole,
        progress: &ConnectProgress,
    ) -> Result<Self, NodeError> {
        progress.set_tls_advice(dialer.tls_advice(role, info.addr()));
        let (sender, events) = unbounded_channel();
        let negotiator = ProtocolNegotiator {
            dialer,
            info,
            config: config_without_timeouts(),
            progress,
        };
        let connected = negotiator.connect(sender).await;
        let (
            OpenConnection {
                connection,
                driver,
                reset,
                addresses,
            },
            dialect,
        ) = connected.map_err(|error| {
            let login = Some(info.redis_settings());
            let failure = errors::to_redacted_node_error(&error, login, false).into_unsent();
            let failure = errors::with_connect_advice(failure, &error, progress, role, info.addr());
            wrong_server::with_sentinel_advice(failure, info.addr())
        })?;
        dialer.confirm_scheme(role);
        // The Sentinels, and not a host name, say where their primary is.
        let host_name = dialer.host_name(info.addr(), addresses);
        let host_name = host_name.filter(|_| role == ServerRole::Plain);
        Ok(Self {
            send: command_sender(connection.clone(), role, info.addr()),
            is_cluster_routed: false,
            is_sharded: Arc::default(),
            address: Some(info.addr().clone()),
            host_name,
            subscriber: (dialect == Dialect::Resp3).then_some(connection),
            dialect,
            publishes: false,
            events,
            limits: CallLimits {
                calls: MAX_CALLS_IN_FLIGHT,
                keys: MAX_KEYS_PER_CALL,
            },
            missing_permission: None,
            without_floor: None,
            marker_key: call::marker_key(info.redis_settings().db()),
            shard_guard: dialer.shard_guard(),
            shards: Shards::None,
            checked_marker: None,
            primary: None,
            tasks: driver,
            reset,
        })
    }

    /// Wraps a connection whose `send` routes each command to the server that owns its key. The
    /// `upkeep` task runs for as long as the session, and sets the flag it is given if there are
    /// several shards.
    pub(super) fn with_cluster_routing<U: Future<Output = ()> + Send + 'static>(
        send: impl Fn(Cmd) -> Call<Value> + Send + Sync + 'static,
        upkeep: impl FnOnce(Arc<AtomicBool>) -> U,
    ) -> Self {
        // Set no limit on calls in flight, because the calls to one hung shard would use it up and
        // block the other shards. The limit on pending requests per node still bounds their number.
        let limits = CallLimits {
            calls: usize::MAX,
            keys: MAX_KEYS_PER_CALL,
        };
        let events = unbounded_channel().1;
        let is_sharded = Arc::<AtomicBool>::default();
        let mut tasks = JoinSet::new();
        tasks.spawn(upkeep(Arc::clone(&is_sharded)));
        Self {
            send: Arc::new(send),
            is_cluster_routed: true,
            is_sharded,
            address: None,
            host_name: None,
            subscriber: None,
            dialect: Dialect::Resp2,
            publishes: false,
            events,
            limits,
            missing_permission: None,
            without_floor: Some(LongCountersReason::Slots),
            marker_key: call::marker_key(0),
            shard_guard: None,
            shards: Shards::None,
            checked_marker: None,
            primary: None,
            tasks,
            reset: ResetFlag::default(),
        }
    }

    /// Makes the calls to a whole `cluster` carry the restart guard.
    #[cfg(feature = "cluster")]
    pub(super) fn guard_cluster(&mut self, cluster: GuardedCluster) {
        self.shards = Shards::Cluster(cluster);
    }

    /// Notes that Sentinels have named the server. The task `following` keeps the status of
    /// `primary` up to date.
    #[cfg(feature = "sentinel")]
    pub(super) fn follow_sentinel_primary(
        &mut self,
        primary: Primary,
        following: impl Future<Output = ()> + Send + 'static,
    ) {
        self.primary = Some(primary);
        self.tasks.spawn(following);
    }

    #[cfg(feature = "sentinel")]
    pub(super) fn sender(&self) -> CommandSender {
        Arc::clone(&self.send)
    }

    /// Sends one command, and returns its response.
    pub(super) fn query(
        &self,
        command: Cmd,
    ) -> impl Future<Output = Result<Value, NodeError>> + Send + use<> {
        (self.send)(command).map_err(to_node_error)
    }

    /// Whether the connection leads to a whole cluster.
    pub(super) fn is_cluster_routed(&self) -> bool {
        self.is_cluster_routed
    }
}

/// Returns a configuration with the redis crate's timeouts turned off. If a request timed out
/// there, we would no longer know the order of requests on the node.
pub(super) fn config_without_timeouts() -> AsyncConnectionConfig {
    let config = AsyncConnectionConfig::new()
        .set_connection_timeout(None)
        .set_response_timeout(None);
    // Give the buffer room for every call in flight, so that no call waits to be sent.
    config.set_pipeline_buffer_size(2 * MAX_CALLS_IN_FLIGHT)
}

/// Sends commands over clones of `connection`.
fn command_sender(
    connection: MultiplexedConnection,
    role: ServerRole,
    address: &ConnectionAddr,
) -> CommandSender {
    let address = Arc::new(address.clone());
    Arc::new(move |command| {
        let address = Arc::clone(&address);
        let mut connection = connection.clone();
        // Exempt this call from tokio's cooperative budget. If tokio suspended the call before it
        // is sent, a later call would overtake it.
        Box::pin(unconstrained(async move {
            let response = connection
                .req_packed_command(&command)
                .await
                .and_then(Value::extract_error);
            match response {
                Ok(value) => Ok(value),
                Err(error) if error.code() == Some("NOAUTH") => {
                    let failure = errors::to_redacted_node_error(&error, None, false);
                    Err(CallError::Rejected(
                        failure.with_advice(&role.login_advice(&address)),
                    ))
                }
                // Box this rare case, so that it does not enlarge the future of every call.
                Err(error) => Err(Box::pin(wrong_server::classify_call_error_by_role(
                    error, connection, &address,
                ))
                .await),
            }
        }))
    })
}

impl Session for RedisSession {
    type RawResponse = Value;

    async fn handshake(&mut self, options: HandshakeOptions) -> Result<NodeInfo, NodeError> {
        if self.is_cluster_routed {
            Ok(self.handshake_with_cluster().await)
        } else {
            self.handshake_with_server(&options).await
        }
    }

    fn checked_marker(&self) -> Option<Response> {
        self.checked_marker.clone()
    }

    fn primary(&self) -> Option<Primary> {
        self.primary.clone()
    }

    #[cfg(feature = "cluster")]
    fn cluster_id(&self) -> Option<u64> {
        match &self.shards {
            Shards::Cluster(cluster) => Some(cluster.id),
            Shards::None | Shards::Only(_) => None,
        }
    }

    fn take_host_name(&mut self) -> Option<HostName> {
        self.host_name.take()
    }

    fn publishes(&self) -> bool {
        self.publishes
    }

    fn may_route_by_first_key(&self) -> bool {
        // Every known proxy that shards either rejects RESP3, or says in its `INFO` that it has
        // hash slots. No ACL can forbid `HELLO`, so a real server does not end up here.
        self.dialect != Dialect::Resp3
    }

    fn missing_permission(&self) -> Option<NodeError> {
        self.missing_permission.clone()
    }

    fn without_floor(&self) -> Option<LongCountersReason> {
        self.without_floor
    }

    fn call(&mut self, requests: &[PendingRequest], options: CallOptions) -> Call<Value> {
        match requests.first().map(|pending| &pending.request) {
            Some(Request::Info { max_ttl }) => {
                self.send_info_and_report_max_ttl(*max_ttl, ReportTo::AnyServer)
            }
            Some(Request::CheckMarker { known }) => self.send_marker_check(known.as_deref()),
            _ => self.send_requests(requests, options),
        }
    }

    fn decode_replies(requests: &[PendingRequest], response: Value) -> Vec<Response> {
        reply::decode_replies(requests, &response)
    }

    fn subscribe(&mut self, keys: &[String], is_wanted: bool) -> Call<Value> {
        // NOTE: send one command for each channel. A server confirms each channel separately, and
        // before 1.8.0, the redis crate takes the surplus confirmations for the responses to the
        // next calls. Every later call would then get the response to an earlier one.
        let name = if is_wanted {
            "SUBSCRIBE"
        } else {
            "UNSUBSCRIBE"
        };
        let mut commands = redis::pipe();
        for key in keys {
            commands
                .cmd(name)
                .arg(format!("{RELEASE_CHANNEL_PREFIX}{key}"));
        }
        let connection = self.subscriber.clone();
        Box::pin(unconstrained(async move {
            let Some(mut connection) = connection else {
                return Ok(Value::Nil);
            };
            let responses = connection
                .req_packed_commands(&commands, 0, commands.len())
                .await;
            responses
                .and_then(|responses| Value::Array(responses).extract_error())
                .map_err(|error| errors::classify_call_error(&error, false))
        }))
    }

    async fn next_notice(&mut self) -> Result<Notice, NodeError> {
        while let Some(PushInfo { kind, data }) = self.events.recv().await {
            let mut data = data.into_iter().map(|value| match value {
                Value::BulkString(bytes) => bytes,
                Value::SimpleString(text) => text.into_bytes(),
                _ => Vec::new(),
            });
            let channel = String::from_utf8(data.next().unwrap_or_default()).unwrap_or_default();
            let key = channel
                .strip_prefix(RELEASE_CHANNEL_PREFIX)
                .unwrap_or_default()
                .to_owned();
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
        // Wait forever, because the channel is closed: this connection delivers no notices.
        std::future::pending().await
    }

    fn limits(&self) -> CallLimits {
        self.limits
    }

    fn discard_undelivered(&mut self) {
        self.reset.request_reset_on_close();
    }
}

/// The response to one command.
type CallResult = Result<Value, CallError>;

/// Whether a retry would be rejected too, for example because the server lacks the command, or the
/// user may not run it.
pub(super) fn is_lasting_rejection(response: &CallResult) -> bool {
    matches!(response, Err(CallError::Rejected(error)) if error.is_lasting())
}

/// Converts the error of a command that is not sent again.
pub(super) fn to_node_error(error: CallError) -> NodeError {
    match error {
        CallError::UnknownScript | CallError::StaleMarker => script_lost_error(),
        CallError::Rejected(error) | CallError::Silent(error) | CallError::Broken(error) => error,
    }
}

impl RedisSession {
    fn send_marker_check(&self, known: Option<&[u8]>) -> Call<Value> {
        match &self.shards {
            Shards::None => (self.send)(call::check_marker_command(&self.marker_key, known)),
            Shards::Only(shard) => Arc::clone(shard).check(known),
            #[cfg(feature = "cluster")]
            Shards::Cluster(cluster) => (cluster.check)(),
        }
    }

    /// Sends `requests` with the restart guard of their shard or with the node's marker, if they
    /// need one.
    fn send_requests(&self, requests: &[PendingRequest], options: CallOptions) -> Call<Value> {
        let floor = match self.without_floor {
            Some(_) => FloorMode::Ignored,
            None => options.time.map_or(FloorMode::Obeyed, FloorMode::Raised),
        };
        // Omit notices if there are several shards. No client subscribes there, and the cluster
        // would forward each notice to all of its servers.
        let notices = if self.is_sharded.load(Ordering::Relaxed) {
            NoticeMode::Omitted
        } else if self.publishes {
            NoticeMode::WithLists
        } else {
            NoticeMode::WithoutLists
        };
        let needs_guard = || {
            requests
                .iter()
                .any(|pending| pending.request.uses_counters())
                && !planted("shard-guard-not-carried")
        };
        let guarded =
            || call::encode_script_call(&SHARD_SCRIPT, requests, FloorMode::Ignored, notices, None);
        match &self.shards {
            Shards::Only(shard) if shard.is_guarded() && needs_guard() => {
                Arc::clone(shard).send(guarded())
            }
            #[cfg(feature = "cluster")]
            Shards::Cluster(_) if needs_guard() => (self.send)(guarded()),
            _ => {
                let marker = options
                    .marker
                    .map(|marker| (self.marker_key.as_str(), marker));
                (self.send)(call::encode_script_call(
                    &PLAIN_SCRIPT,
                    requests,
                    floor,
                    notices,
                    marker,
                ))
            }
        }
    }

    /// Sends `INFO`, and reports this client's longest lease to the server. The response is a pair.
    /// Each part is nil if the user may not ask, and on a cluster, where any server could respond.
    fn send_info_and_report_max_ttl(
        &self,
        max_ttl: Option<Duration>,
        servers: ReportTo,
    ) -> Call<Value> {
        if self.is_cluster_routed() {
            return Box::pin(std::future::ready(Ok(Value::Array(vec![Value::Nil; 2]))));
        }
        let asking: Call<Value> = match self.dialect {
            Dialect::KeysOnly => Box::pin(std::future::ready(Ok(Value::Nil))),
            Dialect::Resp3 | Dialect::Resp2 => (self.send)(redis::cmd("INFO")),
        };
        let reporting = OptionFuture::from(
            max_ttl.map(|max_ttl| (self.send)(call::report_max_ttl_command(max_ttl, servers))),
        );
        Box::pin(async move {
            let (info, reported) = join(asking, reporting).await;
            let reported = match reported {
                Some(Err(CallError::Rejected(error))) if error.is_lasting() => Value::Nil,
                reported => reported.and_then(Result::ok).unwrap_or(Value::Int(0)),
            };
            let info = if is_lasting_rejection(&info) {
                Value::Nil
            } else {
                info?
            };
            Ok(Value::Array(vec![info, reported]))
        })
    }
}
