//! Listens, and accepts connections until the service closes.

mod activity;
mod connection;
mod slots;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use self::activity::Activity;
use self::connection::Connection;
use self::slots::ConnectionSlots;
pub(in crate::service) use self::slots::fit_clients_to_file_limit;
use super::routes::Routes;
use crate::error_chain::chain;
use crate::settings::Settings;

/// How many connections may wait to be accepted. If the queue is full, a client is delayed by a
/// second.
const LISTEN_BACKLOG: u32 = 1024;

/// The pause after the system failed to accept a connection.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// The listening socket and its open connections. Dropping it closes the socket and aborts the
/// connections.
pub(in crate::service) struct Listener {
    socket: TcpListener,
    tls: Option<TlsAcceptor>,
    idle_timeout: Duration,
    slots: Arc<ConnectionSlots>,
    /// An accepted connection that is waiting for a slot. Storing it here makes
    /// [`accept_forever`](Self::accept_forever) cancel safe.
    awaiting_slot: Option<TcpStream>,
    connections: JoinSet<()>,
    pub(in crate::service) routes: Arc<Routes>,
    /// Cancel this to close each connection once its requests in flight have finished.
    pub(in crate::service) closing: CancellationToken,
}

impl Listener {
    pub(in crate::service) fn new(
        socket: TcpListener,
        tls: Option<TlsAcceptor>,
        settings: &Settings,
    ) -> Self {
        Self {
            socket,
            tls,
            idle_timeout: settings.idle_timeout,
            slots: Arc::new(ConnectionSlots::new(settings.clients)),
            awaiting_slot: None,
            connections: JoinSet::new(),
            routes: Arc::new(Routes::new()),
            closing: CancellationToken::new(),
        }
    }

    /// Accepts connections until the future is dropped. Connections that are already open keep
    /// being served.
    pub(in crate::service) async fn accept_forever(&mut self) -> ! {
        loop {
            if let Err(error) = self.accept_one().await {
                tracing::warn!(error = %chain(&error), "failed to accept a connection");
                tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
            }
        }
    }

    /// Accepts connections until `closing` is cancelled, and then [closes](Self::close_gracefully).
    pub(in crate::service) async fn accept_until_closing(mut self, grace: Duration) -> bool {
        let closing = self.closing.clone();
        closing.run_until_cancelled(self.accept_forever()).await;
        self.close_gracefully(grace).await
    }

    /// Closes the socket, and waits up to `grace` for requests in flight to finish. Returns true if
    /// no connection was cut off.
    pub(in crate::service) async fn close_gracefully(mut self, grace: Duration) -> bool {
        self.closing.cancel();
        drop(self.socket);
        drop(self.awaiting_slot);
        let ended = async { while self.connections.join_next().await.is_some() {} };
        tokio::time::timeout(grace, ended).await.is_ok()
    }

    async fn accept_one(&mut self) -> io::Result<()> {
        if self.awaiting_slot.is_none() {
            let (stream, _) = self.socket.accept().await?;
            self.awaiting_slot = Some(stream);
        }
        let connection = Connection {
            slot: self.slots.take_or_evict_spare().await,
            slots: self.slots.clone(),
            routes: self.routes.clone(),
            idle_timeout: self.idle_timeout,
            activity: Activity::new(),
            closing: self.closing.child_token(),
        };
        if let Some(stream) = self.awaiting_slot.take() {
            self.connections
                .spawn(connection.serve(stream, self.tls.clone()));
        }
        while self.connections.try_join_next().is_some() {}
        Ok(())
    }
}

/// Binds an address.
pub(in crate::service) fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    // Reuse the address, so that a restart need not wait until the old connections have left
    // TIME_WAIT. Windows never waits for that, and the option would let it bind a port in use.
    socket.set_reuseaddr(cfg!(unix))?;
    socket.bind(address)?;
    socket.listen(LISTEN_BACKLOG)
}
