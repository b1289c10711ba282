//! The TLS settings of a node: which certificates it trusts, and which client certificate it
//! presents.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};

use redis::{ClientTlsConfig, ConnectionAddr, ErrorKind, RedisResult, TlsCertificates};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use tokio_rustls::TlsConnector;

use super::threads::BlockingThreads;
use super::url;
use crate::background;
use crate::error::ConfigError;
use crate::mutex::Mutex;
use crate::node::UNVERIFIED_CERTIFICATE_WARNING;

const NO_PROVIDER_MESSAGE: &str = "rustls has no crypto provider; call `install_default()` on \
    your provider first, or enable the feature `tls` of the crate `redlock`";

/// The system's CA certificates, or those in `SSL_CERT_FILE` and `SSL_CERT_DIR`. They are only read
/// once, because that takes milliseconds.
static SYSTEM_ROOTS: LazyLock<Arc<RootCertStore>> = LazyLock::new(|| {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    Arc::new(roots)
});

/// The TLS settings of one node.
#[derive(Default)]
pub(super) struct TlsSettings {
    /// The most recent credentials that were valid.
    credentials: Mutex<Credentials>,
    files: TlsFiles,
    /// Whether any of the node's addresses has been used with `#insecure`.
    is_unverified: AtomicBool,
}

/// The CA certificates that a node trusts, and the client certificate that it presents.
#[derive(Clone, Default)]
struct Credentials {
    /// The PEM data that the other fields were parsed from.
    pem: Option<Arc<TlsCertificates>>,
    /// The CA certificates to trust. `None` means the system's certificates.
    roots: Option<Arc<RootCertStore>>,
    identity: Option<Arc<CertifiedKey>>,
}

impl Credentials {
    fn parse(pem: TlsCertificates) -> Result<Self, ConfigError> {
        let roots = pem.root_cert.as_deref().map(parse_roots).transpose()?;
        let identity = pem.client_tls.as_ref().map(parse_identity).transpose()?;
        Ok(Self {
            pem: Some(Arc::new(pem)),
            roots: roots.map(Arc::new),
            identity: identity.map(Arc::new),
        })
    }
}

impl TlsSettings {
    /// Parses and validates `certificates`. If they came from files, `files` has the paths for
    /// reloading them.
    pub(super) fn from_certificates(
        certificates: &TlsCertificates,
        files: TlsFiles,
    ) -> Result<Self, ConfigError> {
        Ok(Self {
            credentials: Mutex::new(Credentials::parse(certificates.clone())?),
            files,
            is_unverified: AtomicBool::new(false),
        })
    }

    /// Rereads the certificate files on one of `threads`. Keeps the previous certificates if the
    /// files are unusable, for example while they are being renewed.
    pub(super) async fn reload_certificate_files(&self, threads: &BlockingThreads) {
        let last = self.credentials.lock().pem.clone();
        let Some(last) = last.filter(|_| !self.files.is_empty()) else {
            return;
        };
        let files = self.files.clone();
        let reading = threads.run(async move || Credentials::parse(files.read_or_keep_last(&last)));
        if let Ok(Ok(credentials)) = reading.await {
            *self.credentials.lock() = credentials;
        }
    }

    pub(super) fn skips_certificate_check(&self) -> bool {
        self.is_unverified.load(Ordering::Relaxed)
    }

    /// Logs a warning the first time that the node uses an address with `#insecure`.
    fn warn_if_unverified(&self, address: &ConnectionAddr) {
        let is_insecure = matches!(address, ConnectionAddr::TcpTls { insecure: true, .. });
        if is_insecure && !self.is_unverified.swap(true, Ordering::Relaxed) {
            let node = url::node_name(address);
            background::log_without_blocking(
                move || tracing::warn!(%node, "{UNVERIFIED_CERTIFICATE_WARNING}"),
            );
        }
    }

    /// Returns the TLS connector for `address`, or `None` if the redis crate must connect instead.
    /// That is the case if the address carries that crate's own TLS settings, or if the system has
    /// no CA certificates, which that crate may have built in.
    pub(super) fn own_connector_if_usable(
        &self,
        address: &ConnectionAddr,
    ) -> RedisResult<Option<TlsConnector>> {
        let ConnectionAddr::TcpTls {
            insecure,
            tls_params,
            ..
        } = address
        else {
            return Ok(None);
        };
        let provider = crypto_provider()?;
        self.warn_if_unverified(address);
        if tls_params.is_some() {
            return Ok(None);
        }
        let credentials = self.credentials.lock().clone();
        let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()?;
        let builder = if *insecure {
            let verifier = Arc::new(AcceptAnyCertificate(provider));
            builder
                .dangerous()
                .with_custom_certificate_verifier(verifier)
        } else {
            let roots = credentials.roots.as_ref().unwrap_or_else(|| &SYSTEM_ROOTS);
            if roots.is_empty() {
                return Ok(None);
            }
            builder.with_root_certificates(Arc::clone(roots))
        };
        let config = match credentials.identity {
            Some(key) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(
                Arc::unwrap_or_clone(key),
            ))),
            None => builder.with_no_client_auth(),
        };
        Ok(Some(Arc::new(config).into()))
    }
}

/// The files that the parts of [`TlsCertificates`] were read from. They may be renewed while the
/// node is in use.
#[derive(Clone, Debug, Default)]
pub struct TlsFiles {
    /// The authorities to trust.
    pub cacert: Option<PathBuf>,
    /// The client certificate.
    pub cert: Option<PathBuf>,
    /// The private key of the client certificate.
    pub key: Option<PathBuf>,
}

impl TlsFiles {
    fn is_empty(&self) -> bool {
        self.cacert.is_none() && self.cert.is_none() && self.key.is_none()
    }

    /// Returns the current contents of the files. If a file cannot be read, its contents are taken
    /// from `last`.
    fn read_or_keep_last(&self, last: &TlsCertificates) -> TlsCertificates {
        let client = last.client_tls.as_ref().map(|last| ClientTlsConfig {
            client_cert: read_file_or_last(self.cert.as_deref(), &last.client_cert),
            client_key: read_file_or_last(self.key.as_deref(), &last.client_key),
        });
        let root = last.root_cert.as_deref();
        TlsCertificates {
            client_tls: client,
            root_cert: root.map(|last| read_file_or_last(self.cacert.as_deref(), last)),
        }
    }
}

fn read_file_or_last(path: Option<&Path>, last: &[u8]) -> Vec<u8> {
    // Read only regular files again. A pipe can be read only once, and opening it again may block.
    let file = path.filter(|path| path.is_file());
    let content = file.and_then(|path| std::fs::read(path).ok());
    content.unwrap_or_else(|| last.to_vec())
}

/// Returns the rustls crypto provider for a connection that this crate opens. The process-wide
/// provider always comes first.
fn crypto_provider() -> RedisResult<Arc<CryptoProvider>> {
    let installed = CryptoProvider::get_default().cloned();
    let missing = || (ErrorKind::InvalidClientConfig, NO_PROVIDER_MESSAGE).into();
    installed.or_else(fallback_provider).ok_or_else(missing)
}

/// Installs a process-wide provider, unless there already is one. Only connections that the redis
/// crate opens need this. That crate would otherwise make rustls install a provider itself, which
/// panics if several are compiled in.
pub(super) fn install_provider_if_missing() -> RedisResult<()> {
    // Ignore the error, which only means that the process has a provider already.
    let _ = Arc::unwrap_or_clone(crypto_provider()?).install_default();
    Ok(())
}

/// Returns the ring provider without installing it, so that the application can still install its
/// own.
#[cfg(feature = "tls")]
#[allow(
    deprecated,
    reason = "ring lacks post-quantum key exchange, but builds quickly"
)]
fn fallback_provider() -> Option<Arc<CryptoProvider>> {
    Some(Arc::new(rustls::crypto::ring::default_provider()))
}

/// Lets rustls install the provider that its crate features select, as every other user of rustls
/// does. Returns `None` if the features select no provider, or several.
#[cfg(not(feature = "tls"))]
fn fallback_provider() -> Option<Arc<CryptoProvider>> {
    static TRIED: std::sync::Once = std::sync::Once::new();
    // Catch the panic by which rustls reports that it has no provider. It would otherwise end the
    // node's connection task.
    #[allow(deprecated, reason = "its replacement does not install a provider")]
    TRIED.call_once(|| drop(std::panic::catch_unwind(rustls::ClientConfig::builder)));
    CryptoProvider::get_default().cloned()
}

/// Returns the name that the certificate of `host` must have.
pub(super) fn server_name(host: &str) -> io::Result<ServerName<'static>> {
    ServerName::try_from(host.to_owned()).map_err(io::Error::other)
}

fn parse_roots(pem: &[u8]) -> Result<RootCertStore, ConfigError> {
    let mut roots = RootCertStore::empty();
    for certificate in parse_certificates(pem, PemPart::Authority)? {
        roots
            .add(certificate)
            .map_err(|error| invalid_pem(PemPart::Authority, &error.to_string()))?;
    }
    Ok(roots)
}

fn parse_identity(client: &ClientTlsConfig) -> Result<CertifiedKey, ConfigError> {
    let chain = parse_certificates(&client.client_cert, PemPart::Certificate)?;
    // Replace the parser's error with our own text, because it may quote the private key.
    let key = PrivateKeyDer::from_pem_slice(&client.client_key).map_err(|_| {
        invalid_pem(
            PemPart::Key,
            "expected a PEM private key without a password",
        )
    })?;
    let provider = crypto_provider().map_err(|_| invalid_pem(PemPart::Key, NO_PROVIDER_MESSAGE))?;
    CertifiedKey::from_der(chain, key, &provider).map_err(|error| match error {
        rustls::Error::InconsistentKeys(_) => invalid_pem(
            PemPart::Key,
            "the key does not match the client certificate",
        ),
        rustls::Error::InvalidCertificate(_) => invalid_pem(
            PemPart::Certificate,
            "expected X.509 version 3: sign it with an extension, such as subjectAltName",
        ),
        other => invalid_pem(PemPart::Key, &other.to_string()),
    })
}

fn parse_certificates(
    pem: &[u8],
    part: PemPart,
) -> Result<Vec<CertificateDer<'static>>, ConfigError> {
    let read: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    read.ok()
        .filter(|certificates| !certificates.is_empty())
        .ok_or_else(|| invalid_pem(part, "expected PEM, with the line BEGIN CERTIFICATE"))
}

/// One of the PEM texts that a node can be given.
#[derive(Clone, Copy)]
enum PemPart {
    Authority,
    Certificate,
    Key,
}

fn invalid_pem(part: PemPart, reason: &str) -> ConfigError {
    let (what, flag) = match part {
        PemPart::Authority => ("CA certificate", "--cacert"),
        PemPart::Certificate => ("client certificate", "--cert"),
        PemPart::Key => ("client key", "--key"),
    };
    ConfigError::InvalidCertificate {
        what,
        flag,
        reason: reason.to_owned(),
    }
}

/// A verifier that accepts any server certificate, used for `#insecure`.
#[derive(Debug)]
struct AcceptAnyCertificate(Arc<CryptoProvider>);

impl ServerCertVerifier for AcceptAnyCertificate {
    fn verify_server_cert(
        &self,
        _certificate: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    // Accept every signature, because a signature by an unchecked certificate proves nothing. A
    // check would only reject certificates that rustls cannot parse, such as X.509 v1 certificates.
    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}
