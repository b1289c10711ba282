//! Accepts connections, limits them, and closes them.

use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Context;
use axum::Router;
use hyper::Request;
use hyper::body::Incoming;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use hyper_util::server::graceful::{GracefulShutdown, Watcher};
use hyper_util::service::TowerToHyperService;
use metrics::gauge;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt as _;

use crate::metrics::Counted;
use crate::settings::{Settings, TlsFiles};

/// How long a handshake and the head of the first request may take.
const FIRST_HEAD: Duration = Duration::from_secs(15);

/// How often the service checks that HTTP/2 clients are still there.
const PING: Duration = Duration::from_secs(15);

/// The pause after the system refused a connection.
const PAUSE: Duration = Duration::from_millis(100);

/// How many connections there may be beyond `STOCK_CLIENTS`. They only answer health checks, and refuse other requests.
const SPARE: usize = 64;

/// Marks requests on a connection beyond `STOCK_CLIENTS`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Spare;

/// The connections of the service.
#[derive(Clone)]
pub(super) struct Connections {
    tls: Option<TlsAcceptor>,
    router: Router,
    idle_timeout: Duration,
    /// Cancelled to cut off the remaining connections.
    cut: CancellationToken,
}

impl Connections {
    pub(super) fn new(tls: Option<TlsAcceptor>, router: Router, settings: &Settings) -> Self {
        Self {
            tls,
            router,
            idle_timeout: settings.idle_timeout,
            cut: CancellationToken::new(),
        }
    }

    /// Accepts connections, at most `clients`, until `closing`. Then finishes requests in flight, for `grace` at most.
    /// True if no connection was cut off.
    pub(super) async fn accept(
        self,
        listener: TcpListener,
        clients: usize,
        closing: CancellationToken,
        grace: Duration,
    ) -> bool {
        let graceful = GracefulShutdown::new();
        let (places, spare) = (
            Arc::new(Semaphore::new(clients)),
            Arc::new(Semaphore::new(SPARE)),
        );
        let _cut_at_the_end = self.cut.clone().drop_guard();
        let accepted = async || {
            let stream = listener.accept().await?.0;
            // These semaphores are never closed.
            let place = tokio::select! {
                biased;
                place = places.clone().acquire_owned() => (place.ok(), false),
                place = spare.clone().acquire_owned() => (place.ok(), true),
            };
            Ok::<_, std::io::Error>((stream, place))
        };
        loop {
            let accepted = tokio::select! {
                () = closing.cancelled() => break,
                accepted = accepted() => accepted,
            };
            match accepted {
                Ok((stream, (place, is_spare))) => {
                    tokio::spawn(
                        self.clone()
                            .serve(stream, place, is_spare, graceful.watcher()),
                    );
                }
                Err(error) => {
                    tracing::warn!(%error, "a connection cannot be accepted");
                    tokio::time::sleep(PAUSE).await;
                }
            }
        }
        drop(listener);
        tokio::time::timeout(grace, graceful.shutdown())
            .await
            .is_ok()
    }

    /// Serves a connection to its end. Closes it if the first request does not come in time.
    async fn serve(
        self,
        stream: TcpStream,
        _place: Option<OwnedSemaphorePermit>,
        is_spare: bool,
        watcher: Watcher,
    ) {
        let _open = Counted::new(gauge!("stock_http_connections"));
        let has_asked = Arc::new(AtomicBool::new(false));
        let silent = async {
            tokio::time::sleep(FIRST_HEAD).await;
            if has_asked.load(Ordering::Relaxed) && !is_spare {
                std::future::pending::<()>().await;
            }
        };
        // Answers are small, and clients wait for each.
        let _ = stream.set_nodelay(true);
        let served = async {
            match &self.tls {
                None => self.speak(stream, &has_asked, is_spare, watcher).await,
                Some(tls) => match tls.accept(stream).await {
                    Ok(stream) => self.speak(stream, &has_asked, is_spare, watcher).await,
                    Err(error) => ended(&error),
                },
            }
        };
        tokio::select! {
            () = self.cut.cancelled() => {}
            () = silent => tracing::debug!("a connection without a request was closed"),
            () = served => {}
        }
    }

    async fn speak(
        &self,
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        has_asked: &Arc<AtomicBool>,
        is_spare: bool,
        watcher: Watcher,
    ) {
        let has_asked = has_asked.clone();
        let service = self
            .router
            .clone()
            .map_request(move |mut request: Request<Incoming>| {
                has_asked.store(true, Ordering::Relaxed);
                if is_spare {
                    request.extensions_mut().insert(Spare);
                }
                request
            });
        let mut builder = Builder::new(TokioExecutor::new());
        // The time for a head includes the time that the connection was idle before.
        builder
            .http1()
            .timer(TokioTimer::new())
            .header_read_timeout(self.idle_timeout)
            .keep_alive(!is_spare);
        let http2 = &mut builder.http2();
        http2
            .timer(TokioTimer::new())
            .keep_alive_interval(PING)
            .keep_alive_timeout(PING)
            .max_concurrent_streams(32);
        let connection =
            builder.serve_connection(TokioIo::new(stream), TowerToHyperService::new(service));
        if let Err(error) = watcher.watch(connection).await {
            ended(&error);
        }
    }
}

/// Usually the client has disconnected.
fn ended(error: &dyn Display) {
    tracing::debug!(%error, "a connection ended early");
}

/// Reads the certificate and the key for TLS.
///
/// # Errors
///
/// Files that cannot be read, or that do not belong together.
pub(super) fn acceptor(files: &TlsFiles) -> anyhow::Result<TlsAcceptor> {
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
