//! Opens a connection step by step: name look-up, socket, TLS, login.
//!
//! The redis crate can do all this in one call, but that call does not reveal which step is slow,
//! and it rereads the system's certificates every time.

use std::collections::HashSet;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::select_ok;
use redis::aio::MultiplexedConnection;
use redis::io::tcp::TcpSettings;
use redis::io::tcp::socket2::{SockRef, TcpKeepalive};
use redis::{
    AsyncConnectionConfig, ConnectionAddr, ConnectionInfo, ErrorKind, RedisConnectionInfo,
    RedisResult,
};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::task::JoinSet;

use super::advice::ServerRole;
use super::errors;
use super::socket::{ResetFlag, ResettableSocket};
use super::threads::BlockingThreads;
#[cfg(feature = "tls-no-provider")]
use super::tls::{self, TlsSettings};
use crate::error::Cause;
use crate::mutex::Mutex;
use crate::node::Peers;
use crate::node::connection::{ConnectProgress, ConnectStep, HostName};
use crate::node::shards::ShardGuard;

/// Opens the connections of one node.
pub(super) struct Dialer {
    threads: BlockingThreads,
    /// The settings of the node's manager, once it has one.
    peers: Mutex<Option<Peers>>,
    /// The roles in which a server has responded, which shows that the URL is right about TLS.
    confirmed_roles: Mutex<HashSet<ServerRole>>,
    #[cfg(feature = "tls-no-provider")]
    pub(super) tls: TlsSettings,
}

/// An open connection.
pub(super) struct OpenConnection {
    pub(super) connection: MultiplexedConnection,
    /// The task that reads and writes the socket. Dropping it closes the socket.
    pub(super) driver: JoinSet<()>,
    /// Makes the socket close with a TCP reset. This has no effect on a Unix socket, or on a
    /// connection that the redis crate has opened.
    pub(super) reset: ResetFlag,
    /// The server's address. If the redis crate has connected, it is one of these.
    pub(super) addresses: Vec<SocketAddr>,
}

impl Dialer {
    pub(super) fn new() -> Self {
        Self {
            threads: BlockingThreads::new(),
            peers: Mutex::new(None),
            confirmed_roles: Mutex::default(),
            #[cfg(feature = "tls-no-provider")]
            tls: TlsSettings::default(),
        }
    }

    pub(super) fn attach_to_manager(&self, peers: &Peers) {
        *self.peers.lock() = Some(peers.clone());
    }

    /// The node timeout of the manager. Zero if the node belongs to none.
    #[cfg(any(feature = "cluster", feature = "sentinel"))]
    pub(super) fn node_timeout(&self) -> Duration {
        let peers = self.peers.lock();
        peers
            .as_ref()
            .map_or(Duration::ZERO, |peers| peers.limits.node_timeout)
    }

    /// The manager's restart guard for servers with hash slots. `None` if it is off.
    pub(super) fn shard_guard(&self) -> Option<ShardGuard> {
        self.peers.lock().as_ref()?.shard_guard()
    }

    /// The length of the manager's restart guard. `None` if it is off.
    #[cfg(feature = "sentinel")]
    pub(super) fn restart_guard(&self) -> Option<Duration> {
        self.peers.lock().as_ref()?.restart_guard_period()
    }

    #[cfg(feature = "sentinel")]
    pub(super) fn has_short_restart_guard(&self) -> bool {
        self.peers
            .lock()
            .as_ref()
            .is_some_and(Peers::has_short_restart_guard)
    }

    /// Notes that a server in this `role` has responded.
    pub(super) fn confirm_scheme(&self, role: ServerRole) {
        self.confirmed_roles.lock().insert(role);
    }

    /// Returns the advice for a server that ignores or closes a new connection, until one in the
    /// same `role` has responded.
    pub(super) fn tls_advice(&self, role: ServerRole, address: &ConnectionAddr) -> Option<String> {
        let is_confirmed = self.confirmed_roles.lock().contains(&role);
        role.tls_advice(address).filter(|_| !is_confirmed)
    }

    /// Whether the server's certificate is not checked.
    pub(super) fn skips_certificate_check(&self) -> bool {
        cfg_select! {
            feature = "tls-no-provider" => self.tls.skips_certificate_check(),
            _ => false,
        }
    }

    /// Connects to the server of `info`, and logs in.
    pub(super) async fn connect(
        &self,
        info: ConnectionInfo,
        config: AsyncConnectionConfig,
        progress: &ConnectProgress,
    ) -> RedisResult<OpenConnection> {
        match self
            .connect_once(info.clone(), config.clone(), progress)
            .await
        {
            // Before 1.8.4, the redis crate drops the server's reason for rejecting `AUTH`, so a
            // server with too many clients would look like a wrong password.
            Err(error)
                if error.kind() == ErrorKind::AuthenticationFailed && error.detail().is_none() =>
            {
                let retried =
                    Box::pin(self.probe_auth_rejection_reason(info, config, progress)).await;
                match retried {
                    Err(reason)
                        if reason.is_io_error()
                            || errors::cause_of_error(&reason) == Cause::NotReady =>
                    {
                        Err(reason)
                    }
                    Err(_) => Err(error),
                    Ok(()) => Err((
                        ErrorKind::Io,
                        "the server rejected the login, but accepted \
                        it on a second try",
                    )
                        .into()),
                }
            }
            connected => connected,
        }
    }

    /// Sends `AUTH` over a temporary connection, to get the server's own reason for rejecting the
    /// login.
    async fn probe_auth_rejection_reason(
        &self,
        info: ConnectionInfo,
        config: AsyncConnectionConfig,
        progress: &ConnectProgress,
    ) -> RedisResult<()> {
        let login = info.redis_settings();
        let mut auth = redis::cmd("AUTH");
        auth.arg(login.username()).arg(login.password());
        let info = info.set_redis_settings(RedisConnectionInfo::default().set_skip_set_lib_name());
        let mut link = self.connect_once(info, config, progress).await?;
        auth.exec_async(&mut link.connection).await
    }

    async fn connect_once(
        &self,
        info: ConnectionInfo,
        config: AsyncConnectionConfig,
        progress: &ConnectProgress,
    ) -> RedisResult<OpenConnection> {
        let settings = with_tcp_defaults(info.tcp_settings());
        let info = info.set_tcp_settings(settings);
        match info.addr() {
            ConnectionAddr::Tcp(host, port) => {
                let stream = self.open_socket(host, *port, &info, progress).await?;
                let (reset, address) = (stream.reset.clone(), stream.stream.peer_addr().ok());
                log_in(stream, reset, address, &info, config, progress).await
            }
            #[cfg(feature = "tls-no-provider")]
            ConnectionAddr::TcpTls { host, port, .. } => {
                self.tls.reload_certificate_files(&self.threads).await;
                let Some(connector) = self.tls.own_connector_if_usable(info.addr())? else {
                    tls::install_provider_if_missing()?;
                    let addresses = self.resolve(host, *port, progress).await?;
                    progress.start_step(ConnectStep::Delegated);
                    return self.connect_via_redis_crate(info, config, addresses).await;
                };
                let name = tls::server_name(host)?;
                let stream = self.open_socket(host, *port, &info, progress).await?;
                progress.start_step(ConnectStep::TlsHandshake);
                let (reset, address) = (stream.reset.clone(), stream.stream.peer_addr().ok());
                let stream = connector.connect(name, stream).await?;
                progress.set_tls_advice(None);
                log_in(stream, reset, address, &info, config, progress).await
            }
            #[cfg(unix)]
            ConnectionAddr::Unix(path) => {
                progress.start_step(ConnectStep::Socket);
                let stream = tokio::net::UnixStream::connect(path).await?;
                log_in(stream, ResetFlag::default(), None, &info, config, progress).await
            }
            _ => self.connect_via_redis_crate(info, config, Vec::new()).await,
        }
    }

    /// Connects to all addresses of `host` at once, because some may be silent. The first one wins.
    async fn open_socket(
        &self,
        host: &str,
        port: u16,
        info: &ConnectionInfo,
        progress: &ConnectProgress,
    ) -> io::Result<ResettableSocket> {
        let addresses = self.resolve(host, port, progress).await?;
        progress.start_step(ConnectStep::Socket);
        let connect = |address| Box::pin(TcpStream::connect(address));
        let (stream, _slower) = select_ok(addresses.into_iter().map(connect)).await?;
        apply_tcp_settings(info.tcp_settings(), &stream)?;
        let reset = ResetFlag::default();
        Ok(ResettableSocket { stream, reset })
    }

    /// Returns the addresses of `host`. There is at least one.
    async fn resolve(
        &self,
        host: &str,
        port: u16,
        progress: &ConnectProgress,
    ) -> io::Result<Vec<SocketAddr>> {
        progress.start_step(ConnectStep::Lookup);
        if let Ok(address) = host.parse::<IpAddr>() {
            return Ok(vec![SocketAddr::new(address, port)]);
        }
        let addresses = match progress.addresses_of(host, port) {
            Some(addresses) => addresses,
            None => look_up(self.threads.clone(), host.to_owned(), port).await?,
        };
        if addresses.is_empty() {
            return Err(io::Error::other("the host name has no address"));
        }
        Ok(addresses)
    }

    /// Returns the host name in `server`, if it has one. The name has led to `addresses`.
    pub(super) fn host_name(
        &self,
        server: &ConnectionAddr,
        addresses: Vec<SocketAddr>,
    ) -> Option<HostName> {
        let (ConnectionAddr::Tcp(host, port) | ConnectionAddr::TcpTls { host, port, .. }) = server
        else {
            return None;
        };
        let (threads, name, port) = (self.threads.clone(), host.clone(), *port);
        host.parse::<IpAddr>().is_err().then(|| HostName {
            name: host.clone(),
            addresses,
            look_up: Box::new(move || {
                let looking = look_up(threads.clone(), name.clone(), port);
                looking.map(Result::unwrap_or_default).boxed()
            }),
        })
    }

    /// Lets the redis crate connect, because only it can read the TLS settings of its clients.
    async fn connect_via_redis_crate(
        &self,
        info: ConnectionInfo,
        config: AsyncConnectionConfig,
        addresses: Vec<SocketAddr>,
    ) -> RedisResult<OpenConnection> {
        let client = redis::Client::open(info)?;
        let config = config.set_dns_resolver(ResolvedAddresses(addresses.clone()));
        let connecting = self.threads.run(async move || {
            client
                .get_multiplexed_async_connection_with_config(&config)
                .await
        });
        Ok(OpenConnection {
            connection: connecting.await??,
            // `driver` holds the I/O task of a connection that we open ourselves. Leave it empty
            // here, because the redis crate has opened this connection and owns its task.
            driver: JoinSet::new(),
            reset: ResetFlag::default(),
            addresses,
        })
    }
}

async fn look_up(threads: BlockingThreads, host: String, port: u16) -> io::Result<Vec<SocketAddr>> {
    let found = threads.run(async move || (host, port).to_socket_addrs());
    Ok(found.await??.collect())
}

/// Gives the redis crate the result of our own lookup.
struct ResolvedAddresses(Vec<SocketAddr>);

impl redis::io::AsyncDNSResolver for ResolvedAddresses {
    fn resolve<'a, 'b: 'a>(
        &'a self,
        _host: &'b str,
        _port: u16,
    ) -> redis::RedisFuture<'a, Box<dyn Iterator<Item = SocketAddr> + Send + 'a>> {
        Box::pin(async move { Ok(Box::new(self.0.iter().copied()) as Box<_>) })
    }
}

async fn log_in(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    reset: ResetFlag,
    address: Option<SocketAddr>,
    info: &ConnectionInfo,
    config: AsyncConnectionConfig,
    progress: &ConnectProgress,
) -> RedisResult<OpenConnection> {
    progress.start_step(ConnectStep::Login);
    let (connection, driving) =
        MultiplexedConnection::new_with_config(info.redis_settings(), stream, config).await?;
    let mut driver = JoinSet::new();
    driver.spawn(driving);
    Ok(OpenConnection {
        connection,
        driver,
        reset,
        addresses: Vec::from_iter(address),
    })
}

/// Adds `TCP_NODELAY`, and keep-alive probes unless `settings` has its own. The probes keep idle
/// connections open in firewalls, and detect a broken connection before a lock needs it.
fn with_tcp_defaults(settings: &TcpSettings) -> TcpSettings {
    let probes = TcpKeepalive::new()
        .with_time(Duration::from_secs(10))
        .with_interval(Duration::from_secs(3));
    #[cfg(any(
        target_os = "linux",
        target_os = "android",
        target_vendor = "apple",
        target_os = "freebsd"
    ))]
    let probes = probes.with_retries(3);
    let probes = settings.keepalive().cloned().unwrap_or(probes);
    settings.clone().set_nodelay(true).set_keepalive(probes)
}

fn apply_tcp_settings(settings: &TcpSettings, stream: &TcpStream) -> io::Result<()> {
    let socket = SockRef::from(stream);
    if let Some(probes) = settings.keepalive() {
        socket.set_tcp_keepalive(probes)?;
    }
    #[cfg(any(target_os = "android", target_os = "fuchsia", target_os = "linux"))]
    socket.set_tcp_user_timeout(settings.user_timeout())?;
    stream.set_nodelay(settings.nodelay())
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn default_tcp_settings_enable_nodelay_and_keepalive() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).await;
        let stream = stream.unwrap();
        apply_tcp_settings(&with_tcp_defaults(&TcpSettings::default()), &stream).unwrap();
        assert!(stream.nodelay().unwrap());
        assert!(SockRef::from(&stream).keepalive().unwrap());
    }
}
