//! A Redis server with a TLS port.

use rcgen::{CertificateParams, IsCa, KeyPair};
use tempfile::TempDir;
use testkit::{Port, RedisServer};

/// A server whose certificate for 127.0.0.1 is its own authority. Clients may show the same one.
pub(crate) struct TlsServer {
    pub(crate) server: RedisServer,
    /// The `rediss://` URL.
    pub(crate) url: String,
    /// The paths of the PEM files.
    pub(crate) cert: String,
    pub(crate) key: String,
    _folder: TempDir,
    _port: Port,
}

impl TlsServer {
    /// Starts a server that asks for no client certificate.
    pub(crate) async fn start() -> Self {
        Self::with(IsCa::NoCa, "no").await
    }

    /// Starts a server with this kind of certificate, and this `tls-auth-clients`.
    pub(crate) async fn with(is_ca: IsCa, auth_clients: &str) -> Self {
        let (folder, port) = (tempfile::tempdir().unwrap(), Port::draw().unwrap());
        let pair = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
        params.is_ca = is_ca;
        let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
        let (cert, key) = (path("cert.pem"), path("key.pem"));
        std::fs::write(&cert, params.self_signed(&pair).unwrap().pem()).unwrap();
        std::fs::write(&key, pair.serialize_pem()).unwrap();
        let number = port.number().to_string();
        let mut builder = RedisServer::builder();
        for (name, value) in [
            ("--tls-port", number.as_str()),
            ("--tls-cert-file", &cert),
            ("--tls-key-file", &key),
            ("--tls-ca-cert-file", &cert),
            ("--tls-auth-clients", auth_clients),
        ] {
            builder = builder.arg(name).arg(value);
        }
        Self {
            server: builder.start().await.unwrap(),
            url: format!("rediss://127.0.0.1:{number}"),
            cert,
            key,
            _folder: folder,
            _port: port,
        }
    }
}
