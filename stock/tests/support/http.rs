//! The HTTP client of the tests.

/// Creates a client for plain HTTP to this machine. The client trusts no certificates, because
/// loading them is slow.
pub(crate) fn http_client() -> reqwest::Client {
    // reqwest needs a TLS provider, even for plain HTTP.
    #[allow(
        deprecated,
        reason = "ring lacks post-quantum key exchange, but builds quickly"
    )]
    let _ = rustls::crypto::ring::default_provider().install_default();
    reqwest::Client::builder()
        .no_proxy()
        // Only the service closes idle connections.
        .pool_idle_timeout(None)
        .tls_certs_only([])
        .build()
        .unwrap()
}
