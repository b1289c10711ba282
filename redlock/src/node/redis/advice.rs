//! Explains why a connection did not come up, and what to change.

use redis::{ConnectionAddr, ErrorKind, RedisError};

use super::script;
use crate::error::{Cause, NodeError};
use crate::node::connection::Step;

const MAKE_CERTIFICATE: &str = "a server needs a certificate with its name that is no authority: \
    `openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -subj /CN=HOST \
    -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:HOST` (or IP:ADDRESS); \
    `#insecure` at the end of the URL skips the check";
const TRUST: &str = "give the certificate of its authority in SSL_CERT_FILE, or with --cacert \
    (`RedisNode::open_with_tls`); `#insecure` at the end of the URL skips the check";
const IDENTIFY: &str = "the server wants a client certificate that it trusts: give --cert and \
    --key (`RedisNode::open_with_tls`)";
const WITHOUT_TLS: &str = "if the port has no TLS, write redis://";
const WITH_TLS: &str = "if the port expects TLS, write rediss://";

/// Words in errors of TLS that only a change of settings ends, each with its advice. The redis crate
/// passes on some of these errors as text only.
const LASTING: [(&str, &str); 8] = [
    ("CaUsedAsEndEntity", MAKE_CERTIFICATE),
    ("UnsupportedCertVersion", MAKE_CERTIFICATE),
    ("not valid for name", MAKE_CERTIFICATE),
    ("invalid peer certificate", TRUST),
    ("alert: CertificateRequired", IDENTIFY),
    ("alert: BadCertificate", IDENTIFY),
    ("alert: UnknownCA", IDENTIFY),
    ("received corrupt message", WITHOUT_TLS),
];

/// Adds advice to `failure`, which stands for `error` in `step` of connecting to `address`.
pub(super) fn explain(
    failure: NodeError,
    error: &RedisError,
    step: Step,
    address: &ConnectionAddr,
) -> NodeError {
    let text = failure.detail();
    // The redis crate drops the code of a refused `SELECT`.
    if text.contains("no permissions") {
        return NodeError::unsent(Cause::Auth, text);
    }
    // The server has begun to answer, so the scheme is right.
    if script::is_cut_off(error) {
        return failure;
    }
    if let Some((_, advice)) = LASTING.iter().find(|(words, _)| text.contains(words)) {
        return failure.with_advice(advice).into_lasting();
    }
    let was_cut = error.is_io_error() || error.kind() == ErrorKind::Parse;
    match (address, step) {
        (ConnectionAddr::Tcp(..), Step::Login) if was_cut => failure.with_advice(WITH_TLS),
        #[cfg(feature = "tls")]
        (_, Step::Handshake) if was_cut => failure.with_advice(WITHOUT_TLS),
        (ConnectionAddr::TcpTls { .. }, Step::Login) if error.is_io_error() => {
            failure.with_advice("the server may want a client certificate")
        }
        _ => failure,
    }
}
