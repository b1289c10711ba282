//! The script that carries out every operation. One call can carry any sequence of operations, because a call costs a
//! node more than most operations.

use std::sync::LazyLock;

use redis::{Cmd, ErrorKind, RedisError, Script};

use super::url::without_secret;
use crate::error::{Cause, NodeError};
use crate::node::connection::CallError;
use crate::protocol::fencing::MAX_TOKEN;
use crate::protocol::limits::{REMEMBER_TOKENS, millis};

/// The operations: their names, and their blocks of the script. Frequent ones come first, because they are found first.
const OPERATIONS: [(&str, &str); 9] = [
    ("acquire", ACQUIRE),
    ("release", RELEASE),
    ("extend", EXTEND),
    ("raise", include_str!("raise.lua")),
    ("heal", include_str!("heal.lua")),
    ("inspect", include_str!("inspect.lua")),
    ("keep", include_str!("keep.lua")),
    ("max_ttl", include_str!("max_ttl.lua")),
    ("shared", include_str!("shared.lua")),
];

const ACQUIRE: &str = include_str!("acquire.lua");
const RELEASE: &str = include_str!("release.lua");
const EXTEND: &str = include_str!("extend.lua");

/// The names of operations on one key that are alone in their call.
pub(super) const ACQUIRE_ALONE: &str = "acquire alone";
pub(super) const RELEASE_ALONE: &str = "release alone";
pub(super) const EXTEND_ALONE: &str = "extend alone";

/// Fast paths for an operation that is alone in its call: name, registers and block. The registers follow the
/// arguments. Without the loop, a block takes two thirds of the time.
const ALONE: [(&str, &str, &str); 3] = [
    (
        ACQUIRE_ALONE,
        "ttl, span, COUNTER_TTL = ARGV[4], 1, ARGV[5] or COUNTER_TTL",
        ACQUIRE,
    ),
    (RELEASE_ALONE, "notify = ARGV[3]", RELEASE),
    (
        EXTEND_ALONE,
        "ttl, COUNTER_TTL = ARGV[4], ARGV[5] or COUNTER_TTL",
        EXTEND,
    ),
];

static SOURCE: LazyLock<String> = LazyLock::new(|| {
    let blocks = OPERATIONS.map(|(name, block)| format!("operation == '{name}' then\n{block}"));
    let alone = ALONE.map(|(name, registers, block)| {
        format!("first == '{name}' then\nlocal n, k, a, reply = 1, 1, 2, nil\nlocal {registers}\n{block}return reply\n")
    });
    let script = include_str!("batch.lua")
        .replace("--ALONE--", &format!("if {}end", alone.join("elseif ")))
        .replace("--OPERATIONS--", &format!("if {}", blocks.join("elseif ")));
    // Without comments, because a server takes at most 16 kB before the login. More is a protocol error there.
    let script: Vec<_> = script
        .lines()
        .filter(|line| !line.trim_start().starts_with("--"))
        .collect();
    format!(
        "local COUNTER_TTL, MAX_TOKEN = '{}', {MAX_TOKEN}\n{}\n",
        millis(REMEMBER_TOKENS),
        script.join("\n")
    )
});

/// The script, with the hash it is called by.
pub(super) static SCRIPT: LazyLock<Script> = LazyLock::new(|| Script::new(&SOURCE));

/// The script that carries out every operation, for comparisons in benchmarks.
pub fn script() -> &'static str {
    &SOURCE
}

pub(super) fn load() -> Cmd {
    let mut command = redis::cmd("SCRIPT");
    command.arg("LOAD").arg(SOURCE.as_str());
    command
}

/// Classifies the error of a whole call. After `MOVED`, a connection that `routes` finds the right server next time.
pub(super) fn call_error(error: &RedisError, routes: bool) -> CallError {
    let failure = node_error(error, None, routes);
    match error.code() {
        Some("NOSCRIPT") => CallError::UnknownScript,
        _ if error.is_io_error() || error.is_unrecoverable_error() => CallError::Broken(failure),
        _ => CallError::Refused(failure),
    }
}

/// Converts `error`, and removes `secret` from its text.
pub(super) fn node_error(error: &RedisError, secret: Option<&str>, routes: bool) -> NodeError {
    let mut text = without_secret(&error.to_string(), secret);
    let advice = match error.code() {
        Some("CROSSSLOT") => {
            "; on a cluster, names of one lock need a common hash tag: `{7}:a` and `{7}:b`"
        }
        Some("MOVED") if !routes => {
            "; the server has only a part of a cluster: see `RedisNode::from_cluster_factory`"
        }
        _ => "",
    };
    text.push_str(advice);
    let failure = NodeError::new(cause(error), text);
    // Nothing was carried out, and a retry changes nothing.
    let is_lasting = !advice.is_empty() || error.kind() == ErrorKind::Parse || says(error, &NEVER);
    if is_lasting {
        failure.into_lasting()
    } else {
        failure
    }
}

/// Refusals without a code of their own that end by themselves: too many clients, and a proxy without its server.
const NOT_NOW: [&str; 3] = [
    "max number of clients",
    "no upstream host",
    "upstream failure",
];

/// The same for those that stay: the server or a proxy lacks a command, or the database that the URL names.
const NEVER: [&str; 4] = [
    "unknown command",
    "unsupported command",
    "db index is out of range",
    "select is not allowed",
];

/// Whether a refusal contains one of `texts`. The client library takes the first word for a code.
fn says(error: &RedisError, texts: &[&str]) -> bool {
    let words = format!(
        "{} {}",
        error.code().unwrap_or_default(),
        error.detail().unwrap_or_default()
    )
    .to_lowercase();
    texts.iter().any(|text| words.contains(text))
}

pub(super) fn cause(error: &RedisError) -> Cause {
    match error.code().and_then(cause_of_code) {
        Some(cause) => cause,
        None if says(error, &NOT_NOW) => Cause::NotReady,
        None if error.kind() == ErrorKind::AuthenticationFailed => Cause::Auth,
        None if error.is_timeout() => Cause::Timeout,
        None if error.is_io_error() || error.is_connection_refusal() => Cause::Refused,
        None => Cause::Protocol,
    }
}

/// Returns the kind of failure for the error code of a server.
pub(super) fn cause_of_code(code: &str) -> Option<Cause> {
    match code {
        // DENIED: protected mode, which answers local clients only.
        "DENIED" | "NOAUTH" | "NOPERM" | "WRONGPASS" => Some(Cause::Auth),
        "READONLY" => Some(Cause::Replica),
        "WRONGTYPE" => Some(Cause::WrongType),
        "BUSY" | "CLUSTERDOWN" | "LOADING" | "MASTERDOWN" | "MISCONF" | "NOREPLICAS" | "OOM"
        | "TRYAGAIN" => Some(Cause::NotReady),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How an answer of a server is understood: its cause, and whether only a change of settings can help.
    fn understood(answer: &str) -> (Cause, bool) {
        let answer = redis::parse_redis_value(format!("-{answer}\r\n").as_bytes());
        let failure = node_error(
            &answer.and_then(redis::Value::extract_error).unwrap_err(),
            None,
            false,
        );
        (failure.cause().clone(), failure.is_lasting())
    }

    #[test]
    fn answers_that_mean_not_now_are_waited_for() {
        for answer in [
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
            // Envoy.
            "no upstream host",
            "upstream failure",
        ] {
            assert_eq!(understood(answer), (Cause::NotReady, false), "{answer}");
        }
        let demoted = "READONLY You can't write against a read only replica.";
        assert_eq!(
            understood(demoted),
            (Cause::Replica, false),
            "it may be promoted"
        );
    }

    #[test]
    fn answers_that_mean_never_end_the_wait() {
        for (answer, cause) in [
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
            assert_eq!(understood(answer), (cause, true), "{answer}");
        }
    }
}
