//! The node that is a Redis server.

mod call;
mod cluster;
mod dial;
mod dialect;
mod errors;
mod floor;
#[cfg(any(feature = "cluster", feature = "sentinel"))]
mod hosts;
mod introspect;
#[cfg(any(feature = "cluster", feature = "sentinel"))]
mod patience;
mod permissions;
mod reply;
mod scan;
mod script;
#[cfg(feature = "sentinel")]
mod sentinel;
mod session;
mod socket;
mod threads;
#[cfg(feature = "tls-no-provider")]
mod tls;
#[cfg(feature = "tls-no-provider")]
mod tls_files;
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

use self::dial::Dialer;
pub use self::script::script;
use self::session::RedisSession;
use self::threads::Threads;
#[cfg(feature = "tls-no-provider")]
pub use self::tls_files::TlsFiles;
use self::url::Kind;
pub use self::url::{has_tls, mask_urls, split_urls};
use crate::clock::Clock;
use crate::error::{Cause, ConfigError, NodeError};
use crate::node::connection::{Connection, Progress, Step, Transport};
use crate::node::{Node, NodeStatus, Peers, Request, Responder, Subscriber};
use crate::rng::Rng;

/// A lock node that is a Redis server, a whole Redis Cluster, or the primary that Sentinels name.
///
/// The node connects at its first use, and sends all requests in order over one connection. After a
/// break it reconnects, with growing pauses. While the server cannot be reached, requests fail at
/// once. It needs Redis 6.2 or Valkey, and a user with the permissions that [`crate::operating`]
/// lists under "Passwords and permissions".
///
/// With a key prefix, the prefix and `~redlock:*` can replace `~*`. Without `+info` locks work, but
/// restarts are not recognised: the node logs a warning, and a restarted server votes at once. A
/// Redis Cluster of one shard works like a plain server, but the names of one lock need a common
/// hash tag there.
///
/// # Programs that use Redis already
///
/// The node needs a connection of its own, because a pool or a `ConnectionManager` hides restarts
/// of the server. So share the [`Client`], which has the address and the settings:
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
/// | connections of the program | made from the same client |
/// |---|---|
/// | `ConnectionManager` (feature `connection-manager` of redis) | `ConnectionManager::new(client)` |
/// | `bb8-redis` | `RedisConnectionManager::new(client.get_connection_info().clone())` |
/// | `deadpool-redis` | `Config::from_connection_info(client.get_connection_info().clone())` |
pub struct RedisNode {
    connection: Connection<RedisSession>,
    dialer: Arc<Dialer>,
    url_warning: Option<Arc<[String]>>,
    #[cfg(feature = "cluster")]
    cluster: Option<Arc<whole_cluster::Cluster>>,
    #[cfg(feature = "sentinel")]
    sentinels: Option<Arc<sentinel::Sentinels>>,
}

impl RedisNode {
    /// Returns a node by URL, as [`Builder::nodes`](crate::Builder::nodes) takes them.
    ///
    /// # Errors
    ///
    /// [`ConfigError::InvalidUrl`].
    pub fn open(url: &str) -> Result<Self, ConfigError> {
        Self::by_url(url, Dialer::new())
    }

    /// Returns a node by a `rediss://`, `rediss+cluster://` or `rediss+sentinel://` URL, with the
    /// certificate of a private authority, a client certificate, or both.
    ///
    /// # Errors
    ///
    /// [`ConfigError::InvalidUrl`], also for a URL without TLS, and
    /// [`ConfigError::InvalidCertificate`].
    #[cfg(feature = "tls-no-provider")]
    pub fn open_with_tls(
        url: &str,
        certificates: &redis::TlsCertificates,
    ) -> Result<Self, ConfigError> {
        Self::open_with_tls_files(url, certificates, TlsFiles::default())
    }

    /// Like [`open_with_tls`](Self::open_with_tls), and reads `certificates` from `files` again for
    /// each connection. For the `redlock` command.
    #[cfg(feature = "tls-no-provider")]
    #[doc(hidden)]
    pub fn open_with_tls_files(
        url: &str,
        certificates: &redis::TlsCertificates,
        files: TlsFiles,
    ) -> Result<Self, ConfigError> {
        let name = Self::open(url)?.name().to_owned();
        if !has_tls(url) {
            return Err(ConfigError::InvalidUrl {
                url: name,
                reason: "certificates need a URL that begins with rediss://, rediss+cluster:// or \
                    rediss+sentinel://"
                    .to_owned(),
            });
        }
        let mut dialer = Dialer::new();
        dialer.tls = tls::Tls::with(certificates, files)?;
        Self::by_url(url, dialer)
    }

    /// Returns a node by a client of the redis crate, for settings that no URL has. The node turns
    /// on `TCP_NODELAY`, and keep-alive probes unless the client has its own.
    #[expect(clippy::needless_pass_by_value, reason = "the signature is public")]
    pub fn from_client(client: Client) -> Self {
        Self::at(client.get_connection_info().clone(), Dialer::new())
    }

    fn by_url(url: &str, dialer: Dialer) -> Result<Self, ConfigError> {
        match Kind::of(url) {
            Kind::Server => {
                let url::ServerUrl { info, warning } = url::parse(url)?;
                let url_warning = warning.map(|warning| Arc::from([warning]));
                Ok(Self {
                    url_warning,
                    ..Self::at(info, dialer)
                })
            }
            #[cfg(feature = "cluster")]
            Kind::Cluster => {
                let url = url::cluster::ClusterUrl::parse(url)?;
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
            Kind::Sentinel => {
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
            Kind::Cluster => Err(url::without_feature(url, "cluster")),
            #[cfg(not(feature = "sentinel"))]
            Kind::Sentinel => Err(url::without_feature(url, "sentinel")),
        }
    }

    fn at(info: ConnectionInfo, dialer: Dialer) -> Self {
        let name = url::name(info.addr());
        Self::new(name, false, dialer, move |dialer, progress| {
            let info = info.clone();
            async move { RedisSession::open(&dialer, &info, &progress).await }.boxed()
        })
    }

    /// Returns a node whose client is made anew before each connection, for example with a password
    /// that rotates. `find` may block. At most four calls of it run at a time. For Sentinel, use a
    /// `redis+sentinel://` URL, which is safe across a failover.
    ///
    /// Behind a factory, a failover can lose locks that the new master has not received, and no
    /// guard detects that in time; see [`safety`](crate::safety).
    pub fn from_client_factory<F, R>(name: impl Into<String>, find: F) -> Self
    where
        F: Fn() -> R + Send + Sync + 'static,
        R: Future<Output = RedisResult<Client>> + Send + 'static,
    {
        let find = Arc::new(find);
        let threads = Threads::new();
        Self::new(
            name.into(),
            false,
            Dialer::new(),
            move |dialer, progress| {
                let finding = callers_own(&find, &threads, &progress);
                Box::pin(async move {
                    let client = finding.await?;
                    RedisSession::open(&dialer, client.get_connection_info(), &progress).await
                })
            },
        )
    }

    /// Returns a node that is a whole Redis Cluster, for settings that a `redis+cluster://` URL
    /// does not have.
    ///
    /// The connection must send each command to the right server
    /// (`redis::cluster_async::ClusterConnection`), and must not retry
    /// (`ClusterClientBuilder::retries(0)`). Restarts are not noticed, so the restart guard must be
    /// off.
    ///
    /// The cluster rejects names whose counter would be in another slot (a stray brace: `a}b`,
    /// `{}x`), and several names without a common hash tag.
    ///
    /// The example needs the features `cluster-async` and `tokio-comp` of the crate `redis`.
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
        let threads = Threads::new();
        Self::new(name.into(), true, Dialer::new(), move |_, progress| {
            let connecting = callers_own(&factory, &threads, &progress);
            let routed = |connection: C| {
                let for_counting = connection.clone();
                RedisSession::routed(
                    move |command| Box::pin(cluster::send(connection.clone(), command)),
                    |is_sharded| cluster::count_shards(for_counting, is_sharded),
                )
            };
            connecting.map_ok(routed).boxed()
        })
    }

    /// Says which parameters of the node's URL are ignored. For the `redlock` command.
    #[doc(hidden)]
    pub fn url_warning(&self) -> Option<&str> {
        Some(self.url_warning.as_ref()?.first()?)
    }

    /// Sends `command` over a connection of its own, without a time limit. For the `redlock`
    /// command.
    #[doc(hidden)]
    pub async fn query(&self, command: Cmd) -> Result<Value, NodeError> {
        let session = self.connection.open_another().await?;
        session.query(command).await
    }

    fn new(
        name: String,
        is_cluster: bool,
        dialer: impl Into<Arc<Dialer>>,
        connect: impl Fn(Arc<Dialer>, Progress) -> Connecting + Send + Sync + 'static,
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
            connection: Connection::new(name.into(), transport),
            dialer,
            url_warning: None,
            #[cfg(feature = "cluster")]
            cluster: None,
            #[cfg(feature = "sentinel")]
            sentinels: None,
        }
    }
}

type Connecting = BoxFuture<'static, Result<RedisSession, NodeError>>;

/// Runs a function of the caller on one of `threads`, because it may block or wait for a lock of
/// this crate.
fn callers_own<F, R, T>(
    function: &Arc<F>,
    threads: &Threads,
    progress: &Progress,
) -> impl Future<Output = Result<T, NodeError>> + Send + use<F, R, T>
where
    F: Fn() -> R + Send + Sync + 'static,
    R: Future<Output = RedisResult<T>> + Send + 'static,
    T: Send + 'static,
{
    progress.begin(Step::Factory);
    let function = Arc::clone(function);
    let threads = threads.clone();
    async move {
        match threads.run(move || function()).await {
            Ok(made) => made.map_err(|error| errors::node_error(&error, None, true).into_unsent()),
            Err(panicked) => Err(NodeError::unsent(Cause::Refused, panicked.to_string())),
        }
    }
}

impl Node for RedisNode {
    fn name(&self) -> &str {
        self.connection.name()
    }

    fn join(&self, peers: &Peers) {
        if let Some(warning) = self.url_warning() {
            tracing::warn!(node = %self.name(), "{warning}");
        }
        self.dialer.join(peers);
        self.connection.join(peers);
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
        patience: Duration,
    ) -> BoxFuture<'static, Result<Vec<String>, NodeError>> {
        scan::held_keys(self.connection.open_another(), prefix.to_owned(), patience).boxed()
    }

    fn status(&self) -> NodeStatus {
        let warnings = self.url_warning.clone();
        #[cfg(feature = "cluster")]
        let warnings = warnings.or_else(|| self.cluster.as_ref()?.warnings());
        #[cfg(feature = "sentinel")]
        let warnings = warnings.or_else(|| self.sentinels.as_ref()?.warnings());
        NodeStatus {
            is_unverified: self.dialer.is_unverified(),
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
