//! The errors for a plain URL that leads to a server of a cluster, or to a Sentinel.

use redis::aio::{ConnectionLike as _, MultiplexedConnection};
use redis::{ConnectionAddr, RedisError, Value};

use super::{errors, introspect, url};
use crate::error::{Cause, FailureKind, NodeError};
use crate::node::connection::CallError;

/// Classifies the error of a whole call on `connection`, which leads to `address`.
///
/// `MOVED` can mean two things, so this asks the server for its role. From a primary, it means that
/// the server is only one part of a cluster, which is a lasting error. A replica is usually the old
/// primary after a failover, so a new connection may lead to the new one.
pub(super) async fn classify_call_error_by_role(
    error: RedisError,
    mut connection: MultiplexedConnection,
    address: &ConnectionAddr,
) -> CallError {
    if error.code() != Some("MOVED") {
        return errors::classify_call_error(&error, false);
    }
    for command in introspect::role_commands() {
        let response = connection.req_packed_command(&command).await;
        match response.and_then(Value::extract_error) {
            Ok(response) if introspect::is_replica(&response) => {
                return CallError::Rejected(NodeError::new(Cause::Replica, error.to_string()));
            }
            Ok(_) => break,
            Err(other) if errors::to_redacted_node_error(&other, None, false).is_lasting() => {}
            Err(other) => return errors::classify_call_error(&other, false),
        }
    }
    let advice = format!(
        "write {}, with the same login",
        url::url_with_kind("cluster", address)
    );
    CallError::Rejected(errors::to_redacted_node_error(&error, None, false).with_advice(&advice))
}

/// Fails if the server at `address` is a Sentinel. `response` is its `INFO`, or a list that starts
/// with it.
pub(super) fn reject_sentinel(response: &Value, address: &ConnectionAddr) -> Result<(), NodeError> {
    let first = response.as_sequence().and_then(<[Value]>::first);
    let info = first.unwrap_or(response);
    if !introspect::is_sentinel(info) {
        return Ok(());
    }
    let services = introspect::sentinel_service_names(info);
    let service = match &services[..] {
        [only] => only,
        _ => "SERVICE",
    };
    let url = url::url_with_kind("sentinel", address);
    let detail = format!("the server is a Sentinel, which holds no locks; write {url}/{service}");
    Err(NodeError::new(Cause::Protocol, detail).into_lasting())
}

/// Adds advice to a connection `failure` if the server lacks a command that usually only a Sentinel
/// lacks. A Sentinel rejects such a command even before the login, so we may not be able to confirm
/// this from its `INFO`.
pub(super) fn with_sentinel_advice(failure: NodeError, address: &ConnectionAddr) -> NodeError {
    if failure.kind() != FailureKind::UnknownCommand {
        return failure;
    }
    let url = url::url_with_kind("sentinel", address);
    failure.with_advice(&format!(
        "if the server is a Sentinel, write {url}/SERVICE[/DATABASE], and its password as \
         ?sentinel_password=…"
    ))
}
