//! The node that is a Redis server.

mod advice;
mod call;
mod cluster;
mod dial;
mod dialect;
mod errors;
#[cfg(any(feature = "cluster", feature = "sentinel"))]
mod grace_period;
#[cfg(any(feature = "cluster", feature = "sentinel"))]
mod hosts;
mod introspect;
mod only_shard;
mod permissions;
mod reply;
mod scan;
mod script;
#[cfg(feature = "sentinel")]
mod sentinel;
mod session;
mod shard;
mod socket;
mod threads;
#[cfg(feature = "tls-no-provider")]
mod tls;
mod url;
#[cfg(feature = "cluster")]
mod whole_cluster;
mod wrong_server;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, TryFutureExt as _};
use redis::aio::ConnectionLike;
use redis::{Client, Cmd, ConnectionInfo, RedisResult, Value};

use self::advice::ServerRole;
use self::dial::Dialer;
pub use self::script::script;
use self::session::RedisSession;
use self::threads::BlockingThreads;
#[cfg(feature = "tls-no-provider")]
pub use self::tls::TlsFiles;
use self::url::{NodeName, UrlKind};
pub use self::url::{
    address_and_database, has_tls, hide_assigned_value, hide_secret_arguments, is_plain,
    may_be_secret, shown_url, split_urls, without_login,
};
use crate::clock::Clock;
use crate::error::{Cause, ConfigError, NodeError};
use crate::node::connection::{ConnectProgress, ConnectStep, Connection, Transport};
use crate::node::{Node, NodeStatus, Peers, Request, Responder, Subscriber, Warning, WarningKind};
use crate::rng::Rng;

/// A lock node backed by a Redis server, a whole Redis Cluster, or a primary managed by Sentinel.
///
/// The node connects on first use and sends all requests in order over a single connection. If the
/// connection breaks, it reconnects with increasing delays, and requests fail immediately for as
/// long as the server is unreachable.
///
/// You need Redis 6.2 or Valkey, and a user with the permissions listed under "Passwords and
/// permissions" in [`crate::operating`]. If you use a key prefix, you can replace `~*` with a
/// pattern for that prefix plus `~redlock:*`. Locks work without `+info`, but evictions,
/// failovers and restarts from a snapshot then go undetected. The node logs a warning in that case.
///
/// A Redis Cluster with a single shard works like a plain server, except that all the names in one
/// lock must share a hash tag.
///
/// # If your program already uses Redis
///
/// The node needs its own connection, because a pool or a `ConnectionManager` would hide server
/// restarts from it. What you can share is the [`Client`], which holds the address and settings:
///
/// ```
/// use redlock::redis::Client;
/// use redlock::{RedisNode, Redlock};
///
/// let client = Client::open("redis://10.0.0.1")?;
/// let node = RedisNode::from_client(client.clone());
/// let redlock = Redlock::builder().node(node).build()?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// | if your program uses | create it from the same client with |
/// |---|---|
/// | `ConnectionManager` (redis feature `connection-manager`) | `ConnectionManager::new(client)` |
/// | `bb8-redis` | `RedisConnectionManager::new(client.get_connection_info().clone())` |
/// | `deadpool-redis` | `Config::from_connection_info(client.get_connection_info().clone())` |
///
/// This needs version 1 of the `redis` crate. If your pool uses an older one, share the URL
/// instead.
pub struct RedisNode {
    connection: Connection<RedisSession>,
    unmasked_name: String,
    dialer: Arc<Dialer>,
    url_warning: Option<Arc<[Warning]>>,
    /// Whether the caller's own cluster client routes the calls, so that no shard is guarded.
    hides_restarts: bool,
    #[cfg(feature = "cluster")]
    cluster: Option<Arc<whole_cluster::Cluster>>,
    #[cfg(feature = "sentinel")]
    sentinels: Option<Arc<sentinel::Sentinels>>,
}

impl RedisNode {
    /// Creates a node from a URL in any of the forms that [`Builder::nodes`](crate::Builder::nodes)
    /// accepts.
    ///
    /// # Errors
    ///
    /// Returns [`ConfigError::InvalidUrl`] if the URL is invalid.
    pub fn open(url: &str) -> Result<Self, ConfigError> {
        Self::from_url(url, Dialer::new())
    }

    /// Creates a node from a `rediss://`, `rediss+cluster://` or `rediss+sentinel://` URL, using a
    /// private CA certificate, a client certificate, or both.
    ///
    /// # Errors
    ///
    /// Returns [`ConfigError::InvalidUrl`] if the URL is invalid or does not use TLS, and
    /// [`ConfigError::InvalidCertificate`] if a certificate or key cannot be used.
    #[cfg(feature = "tls-no-provider")]
    #[cfg_attr(docsrs, doc(cfg(any(feature = "tls", feature = "tls-no-provider"))))]
    pub fn open_with_tls(
        url: &str,
        certificates: &redis::TlsCertificates,
    ) -> Result<Self, ConfigError> {
        Self::open_with_tls_files(url, certificates, TlsFiles::default())
    }

    /// Like [`open_with_tls`](Self::open_with_tls), but reloads `certificates` from `files` for
    /// each new connection. This is meant for the `redlock` command.
    #[cfg(feature = "tls-no-provider")]
    #[doc(hidden)]
    pub fn open_with_tls_files(
        url: &str,
        certificates: &redis::TlsCertificates,
        files: TlsFiles,
    ) -> Result<Self, ConfigError> {
        Self::open(url)?;
        if !has_tls(url) {
            return Err(ConfigError::InvalidUrl {
                url: "URL".to_owned(),
                reason: "certificates need a URL that starts with rediss://, rediss+cluster:// or \
                    rediss+sentinel://"
                    .to_owned(),
            });
        }
        let mut dialer = Dialer::new();
        dialer.tls = tls::TlsSettings::from_certificates(certificates, files)?;
        Self::from_url(url, dialer)
    }

    /// Creates a node from a client of the redis crate, for settings that a URL cannot express. The
    /// node turns on `TCP_NODELAY`, and also keep-alive probes unless the client configures its
    /// own.
    #[expect(clippy::needless_pass_by_value, reason = "the signature is public")]
    pub fn from_client(client: Client) -> Self {
        let info = client.get_connection_info().clone();
        let name = NodeName::plain(url::node_name(info.addr()));
        Self::from_connection_info(name, info, Dialer::new())
    }

    fn from_url(url: &str, dialer: Dialer) -> Result<Self, ConfigError> {
        url::reject_further_words(url)?;
        match UrlKind::of(url) {
            UrlKind::Server => {
                let url::ServerUrl { info, warning } = url::parse(url)?;
                let warning = warning.map(|text| Warning::new(WarningKind::Advice, text));
                let url_warning = warning.map(|warning| Arc::from([warning]));
                let name = NodeName::of(url, url::node_name(info.addr()));
                Ok(Self {
                    url_warning,
                    ..Self::from_connection_info(name, info, dialer)
                })
            }
            #[cfg(feature = "cluster")]
            UrlKind::Cluster => {
                let url = url::ClusterUrl::parse(url)?;
                let name = url.name.clone();
                let cluster = Arc::new(whole_cluster::Cluster::new(url));
                let shared = Arc::clone(&cluster);
                let node = Self::new(name, true, dialer, move |dialer, progress| {
                    let cluster = Arc::clone(&shared);
                    async move { whole_cluster::connect(cluster, dialer, &progress).await }.boxed()
                });
                let cluster = Some(cluster);
                Ok(Self { cluster, ..node })
            }
            #[cfg(feature = "sentinel")]
            UrlKind::Sentinel => {
                let url = url::sentinel::SentinelUrl::parse(url)?;
                let (name, dialer) = (url.name.clone(), Arc::new(dialer));
                let sentinels = Arc::new(sentinel::Sentinels::new(url, Arc::clone(&dialer)));
                let shared = Arc::clone(&sentinels);
                let node = Self::new(name, false, dialer, move |_, progress| {
                    let sentinels = Arc::clone(&shared);
                    async move { sentinels.connect(&progress).await }.boxed()
                });
                let sentinels = Some(sentinels);
                Ok(Self { sentinels, ..node })
            }
            #[cfg(not(feature = "cluster"))]
            UrlKind::Cluster => Err(url::missing_feature_error(url, "cluster")),
            #[cfg(not(feature = "sentinel"))]
            UrlKind::Sentinel => Err(url::missing_feature_error(url, "sentinel")),
        }
    }

    fn from_connection_info(name: NodeName, info: ConnectionInfo, dialer: Dialer) -> Self {
        Self::new(name, false, dialer, move |dialer, progress| {
            let info = info.clone();
            async move { RedisSession::open(&dialer, &info, ServerRole::Plain, &progress).await }
                .boxed()
        })
    }

    /// Creates a node that calls `find` for a new client before each connection, for example to
    /// pick up a rotating password. `find` may block, and at most four calls to it run at a time.
    ///
    /// If the server behind a factory fails over, a holder can keep renewing on the old primary
    /// while the new one grants its lock (see [`safety`](crate::safety)). For Sentinel, use a
    /// `redis+sentinel://` URL instead, which is safe across a failover.
    pub fn from_client_factory<F, R>(name: impl Into<String>, find: F) -> Self
    where
        F: Fn() -> R + Send + Sync + 'static,
        R: Future<Output = RedisResult<Client>> + Send + 'static,
    {
        let find = Arc::new(find);
        let threads = BlockingThreads::new();
        Self::new(
            NodeName::plain(name.into()),
            false,
            Dialer::new(),
            move |dialer, progress| {
                let finding = run_factory_on_blocking_thread(&find, &threads, &progress);
                Box::pin(async move {
                    let client = finding.await?;
                    let info = client.get_connection_info();
                    RedisSession::open(&dialer, info, ServerRole::Plain, &progress).await
                })
            },
        )
    }

    /// Creates a node backed by a whole Redis Cluster, for settings that a `redis+cluster://` URL
    /// cannot express.
    ///
    /// The connection must route each command to the right server, as
    /// `redis::cluster_async::ClusterConnection` does, and it must not retry, so set
    /// `ClusterClientBuilder::retries(0)`. You must also turn the restart guard off, because
    /// it needs the slots of each shard. A restart, a flush or a failover can then give a lock two
    /// holders. Use `redis` 1.8.3 or newer, because its cluster client can stall in older
    /// versions.
    ///
    /// The cluster rejects a lock on several names unless they share a hash tag. It also rejects a
    /// name with a stray brace, such as `a}b` or `{}x`, because its counter would land in a
    /// different slot.
    ///
    /// This example needs the `cluster-async` and `tokio-comp` features of the `redis` crate.
    ///
    /// ```
    /// use std::time::Duration;
    ///
    /// use redis::cluster::ClusterClient;
    /// use redlock::{RedisNode, Redlock, RestartGuard};
    ///
    /// let client = ClusterClient::builder(["redis://10.0.0.1", "redis://10.0.0.2"])
    ///     .retries(0)
    ///     // Without it, a hung shard blocks the client when a slot moves.
    ///     .response_timeout(Duration::from_secs(1))
    ///     .build()?;
    /// let node = RedisNode::from_cluster_factory("cluster", move || {
    ///     let client = client.clone();
    ///     async move { client.get_async_connection().await }
    /// });
    /// let redlock = Redlock::builder().node(node).restart_guard(RestartGuard::Off).build()?;
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn from_cluster_factory<F, R, C>(name: impl Into<String>, connect: F) -> Self
    where
        F: Fn() -> R + Send + Sync + 'static,
        R: Future<Output = RedisResult<C>> + Send + 'static,
        C: ConnectionLike + Clone + Send + Sync + 'static,
    {
        let factory = Arc::new(connect);
        let threads = BlockingThreads::new();
        let name = NodeName::plain(name.into());
        let node = Self::new(name, true, Dialer::new(), move |_, progress| {
            let connecting = run_factory_on_blocking_thread(&factory, &threads, &progress);
            let routed = |connection: C| {
                let for_counting = connection.clone();
                RedisSession::with_cluster_routing(
                    move |command| {
                        Box::pin(cluster::send_via_cluster_client(
                            connection.clone(),
                            command,
                        ))
                    },
                    |is_sharded| cluster::detect_sharding(for_counting, is_sharded),
                )
            };
            connecting.map_ok(routed).boxed()
        });
        Self {
            hides_restarts: true,
            ..node
        }
    }

    /// Returns a warning that lists the ignored parameters of the node's URL, if there are any.
    /// This is meant for the `redlock` command.
    #[doc(hidden)]
    pub fn url_warning(&self) -> Option<&str> {
        Some(&self.url_warning.as_ref()?.first()?.text)
    }

    /// Sends `command` over a separate connection, without a timeout. This is meant for the
    /// `redlock` command.
    #[doc(hidden)]
    pub async fn query(&self, command: Cmd) -> Result<Value, NodeError> {
        let session = self
            .connection
            .open_extra_session(ConnectProgress::new())
            .await?;
        session.query(command).await
    }

    fn new(
        name: NodeName,
        is_cluster: bool,
        dialer: impl Into<Arc<Dialer>>,
        connect: impl Fn(Arc<Dialer>, ConnectProgress) -> ConnectFuture + Send + Sync + 'static,
    ) -> Self {
        let dialer = dialer.into();
        let shared = Arc::clone(&dialer);
        let transport = Transport {
            connect: Box::new(move |progress| connect(Arc::clone(&shared), progress)),
            clock: Clock::System,
            rng: Arc::new(Rng::System),
            is_cluster,
        };
        Self {
            connection: Connection::new(name.shown.into(), transport),
            unmasked_name: name.unmasked,
            dialer,
            url_warning: None,
            hides_restarts: false,
            #[cfg(feature = "cluster")]
            cluster: None,
            #[cfg(feature = "sentinel")]
            sentinels: None,
        }
    }
}

type ConnectFuture = BoxFuture<'static, Result<RedisSession, NodeError>>;

/// Runs the caller's factory `function` on one of `threads`, because it may block or wait for one
/// of this crate's locks.
fn run_factory_on_blocking_thread<F, R, T>(
    function: &Arc<F>,
    threads: &BlockingThreads,
    progress: &ConnectProgress,
) -> impl Future<Output = Result<T, NodeError>> + Send + use<F, R, T>
where
    F: Fn() -> R + Send + Sync + 'static,
    R: Future<Output = RedisResult<T>> + Send + 'static,
    T: Send + 'static,
{
    progress.start_step(ConnectStep::Factory);
    let function = Arc::clone(function);
    let threads = threads.clone();
    async move {
        match threads.run(move || function()).await {
            Ok(made) => made
                .map_err(|error| errors::to_redacted_node_error(&error, None, true).into_unsent()),
            Err(panicked) => Err(NodeError::unsent(Cause::Refused, panicked.to_string())),
        }
    }
}

impl Node for RedisNode {
    fn name(&self) -> &str {
        self.connection.name()
    }

    fn unmasked_name(&self) -> &str {
        &self.unmasked_name
    }

    fn join(&self, peers: &Peers) {
        if let Some(warning) = self.url_warning() {
            tracing::warn!(node = %self.name(), "{warning}");
        }
        self.dialer.attach_to_manager(peers);
        self.connection.join_peers(peers);
    }

    fn send(&self, request: Request, responder: Responder) {
        self.connection.send(request, responder);
    }

    fn subscribe(&self, keys: &Arc<[String]>, subscriber: Subscriber) -> Box<dyn Send + Sync> {
        self.connection.subscribe(keys, subscriber)
    }

    fn held_keys(
        &self,
        prefix: &str,
        step_timeout: Duration,
    ) -> BoxFuture<'static, Result<Vec<String>, NodeError>> {
        let progress = ConnectProgress::new();
        let opening = self.connection.open_extra_session(progress.clone());
        scan::list_held_keys(opening, progress, prefix.to_owned(), step_timeout).boxed()
    }

    fn status(&self) -> NodeStatus {
        let warnings = self.url_warning.clone();
        #[cfg(feature = "cluster")]
        let warnings = warnings.or_else(|| Some(self.cluster.as_ref()?.warnings()));
        #[cfg(feature = "sentinel")]
        let warnings = warnings.or_else(|| self.sentinels.as_ref()?.warnings());
        NodeStatus {
            is_unverified: self.dialer.skips_certificate_check(),
            hides_restarts: self.hides_restarts,
            warnings,
            ..self.connection.status()
        }
    }
}

impl fmt::Debug for RedisNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RedisNode")
            .field("name", &self.name())
            .finish_non_exhaustive()
    }
}
