//! Listens, and accepts connections until the service closes.

mod activity;
mod connection;
mod open_files;
mod slots;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use axum::Router;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::net::{TcpListener, TcpSocket};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use self::activity::Activity;
use self::connection::Connection;
pub(in crate::service) use self::open_files::clients_that_fit;
use self::slots::Places;
use crate::settings::{Settings, TlsFiles};

/// How many connections may wait to be accepted. A client that finds the queue full loses a second.
const BACKLOG: u32 = 1024;

/// The pause after the system refused a connection.
const PAUSE: Duration = Duration::from_millis(100);

/// The connections of the service.
pub(in crate::service) struct Connections {
    tls: Option<TlsAcceptor>,
    router: Router,
    idle_timeout: Duration,
}

impl Connections {
    pub(in crate::service) fn new(
        tls: Option<TlsAcceptor>,
        router: Router,
        settings: &Settings,
    ) -> Self {
        Self {
            tls,
            router,
            idle_timeout: settings.idle_timeout,
        }
    }

    /// Accepts connections, at most `clients`, until `closing`. Then finishes requests in flight, for `grace` at most.
    /// True if no connection was cut off.
    pub(in crate::service) async fn accept(
        self,
        listener: TcpListener,
        clients: usize,
        closing: CancellationToken,
        grace: Duration,
    ) -> bool {
        let places = Arc::new(Places::new(clients));
        // Connections that are left at the end are cut off with it.
        let mut tasks = JoinSet::new();
        let accepted = async || io::Result::Ok((listener.accept().await?.0, places.take().await));
        while let Some(accepted) = closing.run_until_cancelled(accepted()).await {
            match accepted {
                Ok((stream, place)) => {
                    let connection = Connection {
                        router: self.router.clone(),
                        idle_timeout: self.idle_timeout,
                        places: places.clone(),
                        place,
                        activity: Activity::new(),
                        closing: closing.child_token(),
                    };
                    tasks.spawn(connection.serve(stream, self.tls.clone()));
                    while tasks.try_join_next().is_some() {}
                }
                Err(error) => {
                    tracing::warn!(%error, "a connection cannot be accepted");
                    tokio::time::sleep(PAUSE).await;
                }
            }
        }
        drop(listener);
        let ended = async { while tasks.join_next().await.is_some() {} };
        tokio::time::timeout(grace, ended).await.is_ok()
    }
}

/// Binds an address.
pub(in crate::service) fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    // A restart does not wait until the system has forgotten the old connections.
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// Reads the certificate and the key for TLS.
///
/// # Errors
///
/// Files that cannot be read, or that do not belong together.
pub(in crate::service) fn acceptor(files: &TlsFiles) -> anyhow::Result<TlsAcceptor> {
    let path = &files.certificates;
    let certificates = CertificateDer::pem_file_iter(path).and_then(Iterator::collect);
    let certificates: Vec<_> = certificates.with_context(|| path.display().to_string())?;
    anyhow::ensure!(
        !certificates.is_empty(),
        "{}: the file has no certificate",
        path.display()
    );
    let key = PrivateKeyDer::from_pem_file(&files.key)
        .with_context(|| files.key.display().to_string())?;
    #[allow(
        deprecated,
        reason = "ring lacks post-quantum key exchange, but builds quickly"
    )]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = rustls::ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?;
    let config = config
        .with_no_client_auth()
        .with_single_cert(certificates, key);
    let mut config =
        config.with_context(|| format!("{} and {}", path.display(), files.key.display()))?;
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok(TlsAcceptor::from(Arc::new(config)))
}
