//! A program that has its own rustls, and `redlock` with the feature `tls-no-provider`.

use std::io::{Read as _, Write as _};
use std::sync::Arc;

use redlock::redis::TlsCertificates;
use redlock::{RedisNode, Redlock, RestartGuard};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

type Result = std::result::Result<(), Box<dyn std::error::Error>>;

fn main() -> Result {
    let arguments: Vec<_> = std::env::args().collect();
    let (url, pem) = (&arguments[1], std::fs::read(&arguments[2])?);
    for url in ["redis+cluster://a", "redis+sentinel://a/locks"] {
        println!("{}", RedisNode::open(url).unwrap_err());
    }
    lock(url, &pem)?;
    ping(url, &pem)
}

fn lock(url: &str, pem: &[u8]) -> Result {
    let certificates = TlsCertificates {
        client_tls: None,
        root_cert: Some(pem.to_vec()),
    };
    let builder = Redlock::builder().node(RedisNode::open_with_tls(url, &certificates)?);
    let redlock = builder.restart_guard(RestartGuard::Off).build()?;
    // The guard is unused on purpose: the test reads the compiler's warning.
    redlock.lock("job").wait(None).blocking()?;
    println!("locked");
    Ok(())
}

/// Uses a TLS client of its own, whose builder panics if rustls has two providers.
fn ping(url: &str, pem: &[u8]) -> Result {
    let mut roots = rustls::RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(pem)?)?;
    let config = rustls::ClientConfig::builder()
        .with_root_certificates(roots)
        .with_no_client_auth();
    let client = rustls::ClientConnection::new(Arc::new(config), "127.0.0.1".try_into()?)?;
    let socket = std::net::TcpStream::connect(url.trim_start_matches("rediss://"))?;
    let mut stream = rustls::StreamOwned::new(client, socket);
    stream.write_all(b"PING\r\n")?;
    let mut response = [0; 5];
    stream.read_exact(&mut response)?;
    println!("{}", response.escape_ascii());
    Ok(())
}
