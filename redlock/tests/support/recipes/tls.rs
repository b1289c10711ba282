//! The TLS example of the guide.

use redlock::RedisNode;
use redlock::redis::TlsCertificates;

/// Returns a node for `Builder::node` that trusts the CA in this PEM file.
pub(crate) fn tls_node(url: &str, ca_file: &str) -> Result<RedisNode, Box<dyn std::error::Error>> {
    let certificates = TlsCertificates {
        client_tls: None,
        root_cert: Some(std::fs::read(ca_file)?),
    };
    Ok(RedisNode::open_with_tls(url, &certificates)?)
}
