//! Shared code for URLs with several hosts: the addresses that those hosts announce, and combining
//! their errors into one.

use std::fmt;

use redis::{ConnectionAddr, ConnectionInfo};

use super::url;
use crate::error::{Cause, NodeError, join_reasons};
use crate::protocol::quorum::quorum;

/// A server's address, as announced by a Sentinel or a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Address {
    pub(super) host: String,
    pub(super) port: u16,
}

impl Address {
    /// Returns how to reach this address with the login and the TLS settings of `host`.
    pub(super) fn to_connection_info(&self, host: &ConnectionInfo) -> ConnectionInfo {
        let address = match host.addr() {
            &ConnectionAddr::TcpTls { insecure, .. } => ConnectionAddr::TcpTls {
                host: self.host.clone(),
                port: self.port,
                insecure,
                tls_params: None,
            },
            _ => ConnectionAddr::Tcp(self.host.clone(), self.port),
        };
        host.clone().set_addr(address)
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", url::bracket_ipv6(&self.host), self.port)
    }
}

/// The error of one server.
pub(super) struct HostFailure {
    /// The role and the name of the server.
    server: String,
    error: NodeError,
}

impl HostFailure {
    pub(super) fn new(role: &str, server: &ConnectionInfo, error: NodeError) -> Self {
        let server = format!("{role} {}", url::node_name(server.addr()));
        Self { server, error }
    }

    /// Hides the server if its node's name is hidden.
    pub(super) fn of_node(mut self, name: &url::NodeName) -> Self {
        if name.shown.contains("://***") {
            "***".clone_into(&mut self.server);
        }
        self
    }

    pub(super) fn no_response(role: &str, server: &ConnectionInfo) -> Self {
        Self::new(role, server, NodeError::new(Cause::Timeout, "no response"))
    }
}

/// Combines `failures` into one error. The result is lasting if a majority of the failures are, so
/// one hung host cannot hide a wrong password.
pub(super) fn combine_failures(failures: &[HostFailure]) -> NodeError {
    let reasons = failures
        .iter()
        .map(|failure| (&failure.server, failure.error.detail()));
    let detail = join_reasons(reasons);
    let errors = || failures.iter().map(|failure| &failure.error);
    let is_lasting = errors().filter(|error| error.is_lasting()).count() >= quorum(failures.len());
    let typical = errors().find(|error| error.is_lasting() == is_lasting);
    let cause = typical.map_or(Cause::Refused, |error| error.cause().clone());
    let error = NodeError::unsent(cause, detail);
    if is_lasting {
        error.into_lasting()
    } else {
        error
    }
}
