mod call;
mod reply;
mod script;
mod session;
mod url;

use std::fmt;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, TryFutureExt as _};
use redis::aio::ConnectionLike;
use redis::{Client, RedisResult};
use tokio::runtime::Handle;

pub use self::script::script;
use self::session::RedisSession;
pub use self::url::{mask_urls, split_urls};
use crate::clock::Clock;
use crate::error::{Cause, ConfigError, NodeError};
use crate::node::connection::{Connection, Transport};
use crate::node::{Node, NodeStatus, Peers, Request, Responder, Subscriber};
use crate::rng::Rng;

/// A lock node that is a Redis server.
///
/// The node connects at its first use, and sends all requests in order over one connection. After a break it
/// reconnects, with growing pauses. While the server cannot be reached, requests fail at once. It needs Redis 6.2 or
/// Valkey, and a user with these permissions:
///
/// ```text
/// ACL SETUSER locks on >password ~* &redlock:released:* +script|load +evalsha
///     +set +get +del +type +pttl +pexpire +publish +subscribe +unsubscribe +info +time
/// ```
///
/// With a key prefix, the prefix and `~redlock:*` can replace `~*`. Without `+info` locks work, but restarts are not
/// recognised: the node logs a warning, and a restarted server votes at once. A Redis Cluster of one shard works like a
/// plain server, but the names of one lock need a common hash tag there.
///
/// # Programs that use Redis already
///
/// The node needs a connection of its own, because a pool or a `ConnectionManager` hides restarts of the server. So share
/// the [`Client`], which has the address and the settings:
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
}

impl RedisNode {
    /// Returns a node by URL, as [`Builder::nodes`](crate::Builder::nodes) takes them.
    ///
    /// # Errors
    ///
    /// [`ConfigError::InvalidUrl`].
    pub fn open(url: &str) -> Result<Self, ConfigError> {
        let info = url::parse(url)?;
        let name = url::name(info.addr());
        let client = Client::open(info).map_err(|error| ConfigError::InvalidUrl {
            url: name,
            reason: error.to_string(),
        })?;
        Ok(Self::from_client(client))
    }

    /// Returns a node by a client of the redis crate, for settings that no URL has, such as your own TLS certificates.
    pub fn from_client(client: Client) -> Self {
        let name = url::name(client.get_connection_info().addr());
        let connect = move || {
            let client = client.clone();
            async move { RedisSession::open(&client).await }.boxed()
        };
        Self::new(name, false, connect)
    }

    /// Returns a node whose server is looked up before each connection, for example by Sentinel. `find` may block.
    ///
    /// A failover can lose locks that the new master has not received, and no guard detects that in time; see
    /// [`safety`](crate::safety).
    pub fn from_client_factory<F, R>(name: impl Into<String>, find: F) -> Self
    where
        F: Fn() -> R + Send + Sync + 'static,
        R: Future<Output = RedisResult<Client>> + Send + 'static,
    {
        let find = Arc::new(find);
        let connect = move || {
            let finding = callers_own(&find);
            async move { RedisSession::open(&finding.await?).await }.boxed()
        };
        Self::new(name.into(), false, connect)
    }

    /// Returns a node that is a whole Redis Cluster. Its connection must send each command to the right server
    /// (`redis::cluster_async::ClusterConnection`), and must not retry (`ClusterClientBuilder::retries(0)`). Requests
    /// are sent one by one. Restarts are not noticed, so the restart guard must be off.
    ///
    /// The cluster refuses names whose counter would be in another slot (a stray brace: `a}b`, `{}x`), and several
    /// names without a common hash tag.
    pub fn from_cluster_factory<F, R, C>(name: impl Into<String>, connect: F) -> Self
    where
        F: Fn() -> R + Send + Sync + 'static,
        R: Future<Output = RedisResult<C>> + Send + 'static,
        C: ConnectionLike + Clone + Send + Sync + 'static,
    {
        let factory = Arc::new(connect);
        Self::new(name.into(), true, move || {
            callers_own(&factory).map_ok(RedisSession::routed).boxed()
        })
    }

    fn new(
        name: String,
        is_cluster: bool,
        connect: impl Fn() -> BoxFuture<'static, Result<RedisSession, NodeError>>
        + Send
        + Sync
        + 'static,
    ) -> Self {
        let (connect, rng) = (Box::new(connect), Arc::new(Rng::System));
        let transport = Transport {
            connect,
            clock: Clock::System,
            rng,
            is_cluster,
        };
        Self {
            connection: Connection::new(name.into(), transport),
        }
    }
}

/// Runs a function of the caller on a blocking thread, because it may block or wait for a lock of this crate.
fn callers_own<F, R, T>(
    function: &Arc<F>,
) -> impl Future<Output = Result<T, NodeError>> + Send + use<F, R, T>
where
    F: Fn() -> R + Send + Sync + 'static,
    R: Future<Output = RedisResult<T>> + Send + 'static,
    T: Send + 'static,
{
    let function = Arc::clone(function);
    async move {
        match tokio::task::spawn_blocking(move || Handle::current().block_on(function())).await {
            Ok(made) => made.map_err(|error| script::node_error(&error, None, true).into_unsent()),
            Err(_) => Err(NodeError::unsent(
                Cause::Refused,
                "the function that connects has panicked",
            )),
        }
    }
}

/// Installs a crypto provider if `client` uses TLS and the process has none. rustls panics if several are compiled in and
/// none is installed.
#[cfg(feature = "tls")]
fn choose_crypto(client: &Client) {
    let is_tls = matches!(
        client.get_connection_info().addr(),
        redis::ConnectionAddr::TcpTls { .. }
    );
    if is_tls && rustls::crypto::CryptoProvider::get_default().is_none() {
        // Another thread may have installed one meanwhile.
        let _ = rustls::crypto::ring::default_provider().install_default();
    }
}

impl Node for RedisNode {
    fn name(&self) -> &str {
        self.connection.name()
    }

    fn join(&self, peers: &Peers) {
        self.connection.join(peers);
    }

    fn send(&self, request: Request, responder: Responder) {
        self.connection.send(request, responder);
    }

    fn subscribe(&self, keys: &Arc<[String]>, subscriber: Subscriber) -> Box<dyn Send + Sync> {
        self.connection.subscribe(keys, subscriber)
    }

    fn status(&self) -> NodeStatus {
        self.connection.status()
    }
}

impl fmt::Debug for RedisNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RedisNode")
            .field("name", &self.name())
            .finish_non_exhaustive()
    }
}
