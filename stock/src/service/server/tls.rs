//! Loads the certificate and key with which the service accepts TLS connections.

use std::sync::Arc;

use anyhow::Context;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::TlsAcceptor;

use crate::settings::TlsFiles;

/// Reads the certificate and the key for TLS.
///
/// # Errors
///
/// Fails if a file cannot be read, or if the key does not match the certificate.
pub(in crate::service) fn load_acceptor(files: &TlsFiles) -> anyhow::Result<TlsAcceptor> {
    let path = &files.certificates;
    let certificates = CertificateDer::pem_file_iter(path).and_then(Iterator::collect);
    let certificates: Vec<_> = certificates.with_context(|| path.display().to_string())?;
    anyhow::ensure!(
        !certificates.is_empty(),
        "{}: the file contains no certificate",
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
