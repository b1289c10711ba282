//! A Redis server with a TLS port.

use rcgen::{CertificateParams, IsCa, KeyPair};
use tempfile::TempDir;
use testkit::{Port, RedisBuilder, RedisServer};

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
        let (certificate, port) = (Certificate::new(is_ca), Port::draw().unwrap());
        let number = port.number().to_string();
        let builder = certificate
            .server(auth_clients)
            .arg("--tls-port")
            .arg(&number);
        Self {
            server: builder.start().await.unwrap(),
            url: format!("rediss://127.0.0.1:{number}"),
            cert: certificate.cert,
            key: certificate.key,
            _folder: certificate.folder,
            _port: port,
        }
    }
}

/// The PEM files of a certificate for 127.0.0.1 that is its own authority.
pub(crate) struct Certificate {
    pub(crate) cert: String,
    pub(crate) key: String,
    folder: TempDir,
}

impl Certificate {
    pub(crate) fn new(is_ca: IsCa) -> Self {
        Self::for_host("127.0.0.1", is_ca)
    }

    /// The same for another `host`.
    pub(crate) fn for_host(host: &str, is_ca: IsCa) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let pair = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new([host.to_owned()]).unwrap();
        params.is_ca = is_ca;
        let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
        let (cert, key) = (path("cert.pem"), path("key.pem"));
        std::fs::write(&cert, params.self_signed(&pair).unwrap().pem()).unwrap();
        std::fs::write(&key, pair.serialize_pem()).unwrap();
        Self { cert, key, folder }
    }

    /// The settings of a server with this certificate and this `tls-auth-clients`, without a port.
    pub(crate) fn server(&self, auth_clients: &str) -> RedisBuilder {
        let mut builder = RedisServer::builder();
        for (name, value) in [
            ("--tls-cert-file", self.cert.as_str()),
            ("--tls-key-file", &self.key),
            ("--tls-ca-cert-file", &self.cert),
            ("--tls-auth-clients", auth_clients),
        ] {
            builder = builder.arg(name).arg(value);
        }
        builder
    }
}
