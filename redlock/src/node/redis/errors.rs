//! Classifies the errors of servers, proxies and TLS, and adds advice on what to change. Many
//! errors differ only in their text, so this file inspects the text once, and other files rely on
//! the resulting cause and kind.

use redis::{ConnectionAddr, ErrorKind, RedisConnectionInfo, RedisError};

use super::advice::{ServerRole, TLS_PORT_ADVICE};
use super::url::without_login;
use crate::error::{Cause, FailureKind, NodeError};
use crate::node::connection::{CallError, ConnectProgress, ConnectStep};

/// Classifies the error of a whole call. If the connection `is_cluster_routed`, `MOVED` is
/// temporary, because the next call will find the right server.
pub(super) fn classify_call_error(error: &RedisError, is_cluster_routed: bool) -> CallError {
    let failure = to_redacted_node_error(error, None, is_cluster_routed);
    match error.code() {
        Some("NOSCRIPT") => CallError::UnknownScript,
        Some("STALEMARKER") => CallError::StaleMarker,
        _ if error.is_io_error()
            || is_response_truncated(error)
            || error.is_unrecoverable_error() =>
        {
            CallError::Broken(failure)
        }
        _ => CallError::Rejected(failure),
    }
}

/// Classifies the error of a call to a cluster. A timeout or a missing script concerns one shard
/// only.
pub(super) fn classify_cluster_call_error(error: &RedisError) -> CallError {
    match classify_call_error(error, true) {
        CallError::Broken(failure) if error.is_timeout() => CallError::Silent(failure),
        CallError::UnknownScript => CallError::Rejected(to_redacted_node_error(error, None, true)),
        other => other,
    }
}

/// Whether the connection was closed in the middle of a response. The next connection may work.
fn is_response_truncated(error: &RedisError) -> bool {
    error.kind() == ErrorKind::Parse && error.to_string().contains("end of input")
}

const HASH_TAG_ADVICE: &str = "on a cluster, names of one lock need a common hash tag, as in \
    `{7}:a` and `{7}:b`, and no name may have a stray brace";

/// Converts `error`, and removes the `login` from its text.
pub(super) fn to_redacted_node_error(
    error: &RedisError,
    login: Option<&RedisConnectionInfo>,
    is_cluster_routed: bool,
) -> NodeError {
    if is_response_truncated(error) {
        return NodeError::new(Cause::Refused, "a response was cut off");
    }
    let user = login.and_then(RedisConnectionInfo::username);
    let password = login.and_then(RedisConnectionInfo::password);
    let text = without_login(&error.to_string(), user, password);
    let advice = match error.code() {
        _ if is_cross_slot(error) => Some(HASH_TAG_ADVICE),
        Some("MOVED") if !is_cluster_routed => Some("the server is only one part of a cluster"),
        _ => None,
    };
    let mut failure = server_error(cause_of_error(error), text);
    if let Some(advice) = advice {
        failure = failure.with_advice(advice);
    }
    if is_cross_slot(error) || is_slot_moving(error) {
        failure = failure.with_kind(FailureKind::WrongSlots);
    }
    // Mark the error as lasting if the server has applied nothing and a retry would fail in the
    // same way.
    let is_lasting = advice.is_some()
        || error.kind() == ErrorKind::Parse
        || mentions_any(error, &LASTING_ERROR_TEXTS);
    if is_lasting {
        failure.into_lasting()
    } else {
        failure
    }
}

/// Whether the keys of a call are in several slots. Some services say so after the code `ERR`.
fn is_cross_slot(error: &RedisError) -> bool {
    mentions_any(error, &["crossslot", "same slot"])
}

/// Whether the slot of a call is being moved, and its shard lacks some of the call's keys.
pub(super) fn is_slot_moving(error: &RedisError) -> bool {
    matches!(error.code(), Some("ASK" | "TRYAGAIN"))
}

/// Temporary rejections that have no error code of their own: the server has too many clients, or a
/// proxy cannot reach its server.
const TEMPORARY_ERROR_TEXTS: [&str; 3] = [
    "max number of clients",
    "no upstream host",
    "upstream failure",
];

/// How twemproxy says that it cannot reach its server, after the code `ERR`.
const PROXY_OUTAGE_TEXTS: [&str; 10] = [
    "connection refused",
    "connection reset",
    "connection timed out",
    "broken pipe",
    "no route to host",
    "host is down",
    "host is unreachable",
    "network is unreachable",
    "network unreachable",
    "operation timed out",
];

fn is_twemproxy_outage(error: &RedisError) -> bool {
    // If its server closes the connection, twemproxy has no system error to report.
    let has_no_reason = error.detail() == Some("unknown");
    error.code() == Some("ERR") && (has_no_reason || mentions_any(error, &PROXY_OUTAGE_TEXTS))
}

/// Lasting rejections: the server or a proxy lacks a command, or lacks the database that the URL
/// names.
const LASTING_ERROR_TEXTS: [&str; 4] = [
    "unknown command",
    "unsupported command",
    "db index is out of range",
    "select is not allowed",
];

/// Whether `error` contains one of `texts`. This searches the error code too, because the redis
/// crate treats the first word of any message as a code.
fn mentions_any(error: &RedisError, texts: &[&str]) -> bool {
    let words = format!(
        "{} {}",
        error.code().unwrap_or_default(),
        error.detail().unwrap_or_default()
    )
    .to_lowercase();
    texts.iter().any(|text| words.contains(text))
}

pub(super) fn cause_of_error(error: &RedisError) -> Cause {
    match error.code().and_then(cause_of_code) {
        Some(cause) => cause,
        None if mentions_any(error, &TEMPORARY_ERROR_TEXTS) => Cause::NotReady,
        None if is_twemproxy_outage(error) => Cause::NotReady,
        None if error.kind() == ErrorKind::AuthenticationFailed => Cause::Auth,
        None if error.is_timeout() => Cause::Timeout,
        None if error.is_io_error() || error.is_connection_refusal() => Cause::Refused,
        None => Cause::Protocol,
    }
}

/// How a server's error starts when the script calls a command that the user may not run.
const SCRIPT_ACL_ERROR_TEXTS: [&str; 2] =
    ["The user executing the script", "ACL failure in script"];

/// Classifies the error of one operation in a call.
pub(super) fn classify_operation_error(text: &str) -> NodeError {
    // Strip the prefix and the line break that Redis 6.2 adds, as in `@user_script: 10: -OOM …`, so
    // that all versions give the same text.
    let text = text
        .strip_prefix("@user_script: ")
        .and_then(|rest| rest.split_once(": "))
        .map_or(text, |(_line, rest)| rest.trim_start_matches('-'))
        .replace("\r\n", "");
    let words = text.trim_start_matches("ERR ");
    if SCRIPT_ACL_ERROR_TEXTS
        .iter()
        .any(|start| words.starts_with(start))
    {
        // The handshake has tried the other commands.
        let lacks_set = text.contains(" (SET ");
        let error = server_error(Cause::Auth, text);
        return if lacks_set {
            error.with_advice("the user needs the permission +set")
        } else {
            error
        };
    }
    let is_unknown = words.starts_with("Unknown ") || words.starts_with("unknown command");
    let cause = text.split(' ').next().and_then(cause_of_code);
    let error = server_error(cause.unwrap_or(Cause::Protocol), text);
    if is_unknown {
        error.into_lasting()
    } else {
        error
    }
}

/// Returns the cause that a server's error code stands for.
fn cause_of_code(code: &str) -> Option<Cause> {
    match code {
        // Count `DENIED` as a failed login. A server in protected mode sends it to every client
        // that is not local.
        "DENIED" | "NOAUTH" | "NOPERM" | "WRONGPASS" => Some(Cause::Auth),
        "READONLY" => Some(Cause::Replica),
        "WRONGTYPE" => Some(Cause::WrongType),
        "ASK" | "BUSY" | "CLUSTERDOWN" | "CUTOFF" | "LOADING" | "MASTERDOWN" | "MISCONF"
        | "NOREPLICAS" | "OOM" | "TRYAGAIN" => Some(Cause::NotReady),
        _ => None,
    }
}

/// Phrases in server errors, each with the kind of failure that it indicates.
const FAILURE_KINDS_BY_TEXT: [(&str, FailureKind); 5] = [
    ("undeclared key", FailureKind::WrongSlots),
    ("permissions to access", FailureKind::ForbiddenKey),
    ("no permissions to run", FailureKind::ForbiddenCommand),
    ("unknown command", FailureKind::UnknownCommand),
    ("No such master", FailureKind::UnknownService),
];

/// Creates an error from a server's message, and derives its kind from the text.
fn server_error(cause: Cause, text: String) -> NodeError {
    let known = FAILURE_KINDS_BY_TEXT
        .iter()
        .find(|(words, _)| text.contains(words));
    let kind = known.map_or(FailureKind::Other, |(_, kind)| *kind);
    NodeError::new(cause, text).with_kind(kind)
}

const NEW_CERTIFICATE_ADVICE: &str = "the server needs a certificate that carries its name and is \
    not a CA certificate: `openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem \
    -subj /CN=HOST -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:HOST` (or \
    IP:ADDRESS); `#insecure` at the end of the URL skips the check";
const TRUST_CA_ADVICE: &str = "pass the server's CA certificate in SSL_CERT_FILE, or with --cacert \
    (`RedisNode::open_with_tls`); `#insecure` at the end of the URL skips the check";
const CLIENT_CERTIFICATE_ADVICE: &str = "the server requires a client certificate that it trusts; \
    pass --cert and --key (`RedisNode::open_with_tls`)";

const CERTIFICATE_NAME_MISMATCH_TEXT: &str = "not valid for name";

/// Phrases in TLS errors that only a change of settings can fix, each with its advice. We match on
/// text because the redis crate passes some of these errors on as text only.
const TLS_ADVICE_BY_TEXT: [(&str, &str); 8] = [
    ("CaUsedAsEndEntity", NEW_CERTIFICATE_ADVICE),
    ("UnsupportedCertVersion", NEW_CERTIFICATE_ADVICE),
    (CERTIFICATE_NAME_MISMATCH_TEXT, NEW_CERTIFICATE_ADVICE),
    ("invalid peer certificate", TRUST_CA_ADVICE),
    ("alert: CertificateRequired", CLIENT_CERTIFICATE_ADVICE),
    ("alert: BadCertificate", CLIENT_CERTIFICATE_ADVICE),
    ("alert: UnknownCA", CLIENT_CERTIFICATE_ADVICE),
    ("received corrupt message", TLS_PORT_ADVICE),
];

/// Returns `failure` marked as lasting, if `error` shows that connecting requires different
/// settings, such as a certificate or a crypto provider.
fn as_settings_error(failure: &NodeError, error: &RedisError) -> Option<NodeError> {
    if error.kind() == ErrorKind::InvalidClientConfig {
        return Some(failure.clone().into_lasting());
    }
    let text = error.to_string();
    let (_, advice) = TLS_ADVICE_BY_TEXT
        .iter()
        .find(|(words, _)| text.contains(words))?;
    Some(failure.clone().with_advice(advice).into_lasting())
}

/// Whether the login is wrong or missing, as opposed to a permission.
pub(super) fn is_login_rejected(error: &RedisError) -> bool {
    // The redis crate gives every rejection of `AUTH` this kind, even a temporary one.
    if error.kind() == ErrorKind::AuthenticationFailed {
        return cause_of_error(error) != Cause::NotReady;
    }
    // For `SELECT`, it keeps only the text.
    matches!(error.code(), Some("NOAUTH" | "WRONGPASS"))
        || mentions_any(error, &["authentication required"])
}

/// Adds advice to `failure`, which was converted from an `error` during `step` of connecting to
/// `address`.
pub(super) fn with_connect_advice(
    failure: NodeError,
    error: &RedisError,
    progress: &ConnectProgress,
    role: ServerRole,
    address: &ConnectionAddr,
) -> NodeError {
    // Recognise a missing permission by its text, because the redis crate drops the error code when
    // the server rejects `SELECT`.
    if error.to_string().contains("no permissions") {
        return NodeError::unsent(Cause::Auth, failure.detail());
    }
    if is_login_rejected(error) {
        let failure = NodeError::unsent(Cause::Auth, failure.detail());
        return failure.with_advice(&role.login_advice(address));
    }
    // Give no advice about TLS if a response was cut off. The server has begun to respond, so the
    // URL's scheme is right.
    if is_response_truncated(error) {
        return failure;
    }
    if let Some(failure) = as_settings_error(&failure, error) {
        return failure;
    }
    let was_cut = error.is_io_error() || error.kind() == ErrorKind::Parse;
    if was_cut && let Some(advice) = progress.tls_advice_for_step() {
        return failure.with_advice(&advice);
    }
    match (address, progress.current()) {
        (ConnectionAddr::TcpTls { .. }, ConnectStep::Login) if error.is_io_error() => {
            failure.with_advice("the server may require a client certificate")
        }
        _ => failure,
    }
}

/// Phrases in the error of a server that is not part of a cluster.
#[cfg(feature = "cluster")]
const NOT_A_CLUSTER_TEXTS: [&str; 2] = ["cluster support disabled", "unknown command"];

#[cfg(feature = "cluster")]
const ANNOUNCE_NAMES_ADVICE: &str = "if the certificates have host names, use those names in the \
    URL, and make each server announce its name: set cluster-announce-hostname, and \
    cluster-preferred-endpoint-type hostname. Azure Managed Redis lacks these settings, so create \
    it with the Enterprise or non-clustered policy, and write rediss://";

#[cfg(feature = "cluster")]
fn is_tls_to_ip_address(address: &ConnectionAddr) -> bool {
    matches!(address, ConnectionAddr::TcpTls { host, .. } if host.parse::<std::net::IpAddr>().is_ok())
}

/// Converts an error from connecting to a cluster's `host`, or from asking it for its slots.
#[cfg(feature = "cluster")]
pub(super) fn cluster_connect_error(
    error: &RedisError,
    host: &redis::ConnectionInfo,
    tls_advice: Option<String>,
) -> NodeError {
    if is_login_rejected(error) {
        return NodeError::unsent(Cause::Auth, "the cluster rejects the user or the password")
            .with_advice(&ServerRole::ClusterHost.login_advice(host.addr()));
    }
    let failure = to_redacted_node_error(error, Some(host.redis_settings()), true).into_unsent();
    if mentions_any(error, &NOT_A_CLUSTER_TEXTS) {
        let scheme = super::advice::plain_scheme(host.addr());
        let advice =
            format!("the server is not part of a cluster; for a plain server write {scheme}://");
        return failure.with_advice(&advice).into_lasting();
    }
    // Search the text of `error`, not of `failure`, in which the password is masked. A short
    // password such as `pass` may occur in the phrases that we look for, and masking would break
    // the match.
    let text = error.to_string();
    if text.contains(CERTIFICATE_NAME_MISMATCH_TEXT) && is_tls_to_ip_address(host.addr()) {
        return failure.with_advice(ANNOUNCE_NAMES_ADVICE).into_lasting();
    }
    if let Some(failure) = as_settings_error(&failure, error) {
        return failure;
    }
    // Windows translates its texts, so look for its codes: aborted and reset.
    let was_cut = [
        "reset by peer",
        "broken pipe",
        "os error 10053",
        "os error 10054",
    ]
    .iter()
    .any(|phrase| text.contains(phrase));
    match tls_advice {
        Some(advice) if was_cut => failure.with_advice(&advice),
        _ => failure,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How a response of a server is understood: its cause, and whether only a change of settings
    /// can help.
    fn understood(response: &str) -> (Cause, bool) {
        let response = redis::parse_redis_value(format!("-{response}\r\n").as_bytes());
        let failure = to_redacted_node_error(
            &response.and_then(redis::Value::extract_error).unwrap_err(),
            None,
            false,
        );
        (failure.cause().clone(), failure.is_lasting())
    }

    #[test]
    fn lua_script_errors_map_to_the_same_cause_on_every_redis_version() {
        let denied = "The user executing the script can't run this command or subcommand";
        for (text, cause) in [
            ("OOM command not allowed", Cause::NotReady),
            ("MISCONF Errors writing to the AOF file", Cause::NotReady),
            (
                "READONLY You can't write against a replica.",
                Cause::Replica,
            ),
        ] {
            let expected = NodeError::new(cause, format!("{text} (SET job)"));
            assert_eq!(
                classify_operation_error(&format!("{text} (SET job)")),
                expected
            );
            let old = format!("@user_script: 10: -{text}\r\n (SET job)");
            assert_eq!(classify_operation_error(&old), expected);
        }
        for text in [
            &format!("@user_script: 10: {denied}"),
            &format!("ERR {denied}"),
            "ERR ACL failure in script: User locks has no permissions to run the 'set' command",
        ] {
            assert_eq!(
                *classify_operation_error(text).cause(),
                Cause::Auth,
                "{text}"
            );
        }
        assert!(
            classify_operation_error("ERR Unknown Redis command called from script").is_lasting()
        );
    }

    #[test]
    fn transient_redis_errors_are_classified_as_retryable() {
        for response in [
            "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.",
            "CLUSTERDOWN Hash slot not served",
            "CLUSTERDOWN The cluster is down",
            "ERR max number of clients + cluster connections reached",
            "ERR max number of clients reached",
            "LOADING Redis is loading the dataset in memory",
            "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.",
            "MISCONF Errors writing to the AOF file: No space left on device",
            "MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk.",
            "NOREPLICAS Not enough good replicas to write.",
            "OOM command not allowed when used memory > 'maxmemory'.",
            "TRYAGAIN Multiple keys request during rehashing of slot",
            // Envoy sends these two.
            "no upstream host",
            "upstream failure",
            // twemproxy sends the rest.
            "ERR Connection refused",
            "ERR Connection timed out",
            "ERR Host is unreachable",
            "ERR Network is unreachable",
            "ERR Network unreachable",
            "ERR Operation timed out",
            "ERR unknown",
        ] {
            assert_eq!(understood(response), (Cause::NotReady, false), "{response}");
        }
        let demoted = "READONLY You can't write against a read only replica.";
        assert_eq!(
            understood(demoted),
            (Cause::Replica, false),
            "it may be promoted"
        );
    }

    #[test]
    fn auth_and_protocol_errors_of_redis_are_classified_as_permanent() {
        for (response, cause) in [
            (
                "DENIED Redis is running in protected mode because protected mode is enabled",
                Cause::Auth,
            ),
            ("NOAUTH Authentication required.", Cause::Auth),
            (
                "NOPERM User locks has no permissions to run the 'evalsha' command",
                Cause::Auth,
            ),
            (
                "WRONGPASS invalid username-password pair or user is disabled.",
                Cause::Auth,
            ),
            (
                "CROSSSLOT Keys in request don't hash to the same slot",
                Cause::Protocol,
            ),
            ("ERR DB index is out of range", Cause::Protocol),
            ("ERR SELECT is not allowed in cluster mode", Cause::Protocol),
            (
                "ERR unknown command 'EVALSHA', with args beginning with: 'x'",
                Cause::Protocol,
            ),
            ("MOVED 3999 10.0.0.2:6379", Cause::Protocol),
            ("unsupported command 'SCRIPT'", Cause::Protocol),
        ] {
            assert_eq!(understood(response), (cause, true), "{response}");
        }
    }
}
