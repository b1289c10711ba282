//! Prints results, events and fatal errors, either as text or as JSON. Passwords are never printed,
//! because nodes appear under names that omit them.

pub(crate) mod stderr;

use std::fmt::Display;
use std::io::{self, Write as _};
use std::time::Duration;

use redlock::internals::{format_duration, hide_assigned_value};
use redlock::{Cause, LockError, LossReason, NodeFailure, TtlProblem};
use serde_json::{Map, Value, json};

use crate::options::format_excessive_time;
use crate::status::{
    COMMAND_NOT_FOUND, COMMAND_NOT_STARTABLE, CONTENDED, LOCK_LOST, SYSTEM_ERROR, UNAVAILABLE,
    USAGE_ERROR,
};

/// The hint to show when the command looks like shell code, or like `flock`'s `-c` option.
pub(crate) const NO_SHELL_HINT: &str = "`redlock run` does not use a shell. To run a line \
    of shell code, write `redlock run NAME -- sh -c 'first && second'`";

/// The flag that turns the restart guard off.
pub(crate) const RESTART_GUARD_OFF_FLAG: &str = "--restart-guard off";

/// Prints results and messages.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Output {
    json: bool,
}

impl Output {
    /// Creates an output that prints one JSON object per line if `json` is set, and text otherwise.
    pub(crate) fn new(json: bool) -> Self {
        Self { json }
    }

    /// Prints the result of a subcommand on standard output, as lines of text or as JSON.
    pub(crate) fn print_result(
        self,
        lines: impl FnOnce() -> Vec<String>,
        value: impl FnOnce() -> Value,
    ) -> Result<(), FatalError> {
        let text = if self.json {
            format!("{}\n", value())
        } else {
            lines()
                .iter()
                .map(|line| escape_line(line) + "\n")
                .collect()
        };
        print(text.as_bytes())
    }

    /// Prints an event, in JSON mode only. Events go to standard error, because standard output
    /// belongs to the command under the lock.
    pub(crate) fn print_event_if_json(self, event: &str, mut value: Value) {
        if self.json {
            value["event"] = json!(event);
            stderr::print(&value.to_string());
        }
    }

    /// Prints a warning.
    pub(crate) fn warn(self, message: &str) {
        if self.json {
            self.print_event_if_json("warning", json!({ "message": message }));
        } else {
            stderr::print(&format!("redlock: {}", escape_line(message)));
        }
    }

    /// Prints a fatal error, and returns its exit status.
    pub(crate) fn print_error(self, error: &FatalError) -> u8 {
        if self.json {
            let mut value = Value::Object(error.details.clone());
            value["code"] = json!(error.code);
            value["status"] = json!(error.status);
            value["message"] = json!(error.message);
            self.print_event_if_json("error", value);
        } else {
            stderr::print(&format!("redlock: {}", escape_line(&error.message)));
        }
        error.status
    }
}

/// Writes to standard output.
pub(crate) fn print(bytes: &[u8]) -> Result<(), FatalError> {
    flush_stdout(io::stdout().write_all(bytes))
}

/// Flushes standard output after a write. Fails if the write or the flush failed, because a script
/// would mistake partial output for the complete result. A closed pipe is not an error: it means
/// that the reader has seen enough.
pub(crate) fn flush_stdout(written: io::Result<()>) -> Result<(), FatalError> {
    match written.and_then(|()| io::stdout().flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(
            FatalError::system_call_failed("failed to print the result", &error),
        ),
        _ => Ok(()),
    }
}

/// Returns a failed node as JSON.
pub(crate) fn node_failure_json(failure: &NodeFailure) -> Value {
    let mut value = cause_json(&failure.cause);
    value["node"] = json!(failure.node);
    value["detail"] = json!(failure.detail);
    value
}

/// Returns a cause as JSON: a stable identifier, plus any details.
pub(crate) fn cause_json(cause: &Cause) -> Value {
    let word = match cause {
        Cause::Timeout => "timeout",
        Cause::Refused => "refused",
        Cause::Auth => "auth",
        Cause::WrongType => "wrong_type",
        Cause::Quarantined { remaining } => {
            return json!({ "cause": "quarantined", "remaining_ms": millis(*remaining) });
        }
        Cause::SameServer { other, .. } => return json!({ "cause": "same_server", "other": other }),
        Cause::Replica => "replica",
        Cause::NotReady => "not_ready",
        Cause::Backlog => "backlog",
        Cause::InvalidResource => "invalid_resource",
        _ => "protocol",
    };
    json!({ "cause": word })
}

/// Converts a duration to whole milliseconds.
pub(crate) fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// Returns a lock's value as escaped text, because other clients may write arbitrary bytes.
pub(crate) fn escape_value(bytes: &[u8]) -> String {
    bytes.escape_ascii().to_string()
}

/// Escapes the control characters that names, owners and servers' errors may bring into a line, so
/// that it stays one line and cannot steer a terminal.
pub(crate) fn escape_line(line: &str) -> String {
    let mut escaped = String::new();
    for character in line.chars() {
        if character.is_control() {
            escaped.extend(character.escape_default());
        } else {
            escaped.push(character);
        }
    }
    escaped
}

/// Says why a key may be application data.
pub(crate) fn describe_data_key(never_expires: bool) -> &'static str {
    if never_expires {
        "never expires"
    } else {
        "was not set by redlock and outlives --max-ttl"
    }
}

/// Formats a duration as seconds with one decimal place.
pub(crate) fn format_seconds(time: Duration) -> String {
    format!("{:.1} s", time.as_secs_f64())
}

/// An error that ends the process.
#[derive(Debug)]
pub(crate) struct FatalError {
    /// The exit status.
    pub(crate) status: u8,
    /// A stable error code for scripts to match on.
    pub(crate) code: &'static str,
    /// The human-readable message.
    pub(crate) message: String,
    /// Extra fields for the JSON output.
    pub(crate) details: Map<String, Value>,
    pub(crate) failed_nodes: Box<[NodeFailure]>,
}

impl FatalError {
    fn new(status: u8, code: &'static str, message: impl Into<String>) -> Self {
        Self {
            status,
            code,
            message: message.into(),
            details: Map::new(),
            failed_nodes: Box::default(),
        }
    }

    /// An option or a variable is invalid.
    pub(crate) fn usage(message: impl Into<String>) -> Self {
        Self::new(USAGE_ERROR, "usage", message)
    }

    /// The time of `flag` is zero, but must not be.
    pub(crate) fn zero_time(flag: &str) -> Self {
        Self::usage(format!(
            "{flag}: 0s is too short; expected a time above zero"
        ))
    }

    /// The operation did not succeed on a quorum of nodes.
    pub(crate) fn unavailable(message: impl Into<String>) -> Self {
        Self::new(UNAVAILABLE, "unavailable", message)
    }

    /// Another client holds the lock.
    pub(crate) fn contended(message: impl Into<String>) -> Self {
        Self::new(CONTENDED, "contended", message)
    }

    /// The key of `resource` may be application data rather than a lock.
    pub(crate) fn key_may_be_data(resource: &str, never_expires: bool) -> Self {
        Self::contended(format!(
            "the key of `{resource}` {}. If it is another library's lock, wait until \
             it is released, because a key prefix or a forced release would break mutual \
             exclusion. If it is data, use --key-prefix to separate locks from data. If it \
             is a forgotten lock, delete it with \
             `redlock release --force --include-data`",
            describe_data_key(never_expires)
        ))
        .with_detail("never_expires", json!(never_expires))
    }

    /// The lock was lost. `what` says what happened to the command.
    pub(crate) fn lock_lost(resource: &str, reason: LossReason, what: &str) -> Self {
        let fatal = Self::new(
            LOCK_LOST,
            "lost",
            format!("the lock on `{resource}` was lost: {reason}; {what}"),
        );
        let word = match reason {
            LossReason::Deadline => "deadline",
            LossReason::Quorum => "quorum",
            LossReason::MaxHold => "max-hold",
            _ => "released",
        };
        fatal.with_detail("reason", json!(word))
    }

    /// The command could not be started.
    pub(crate) fn command_not_started(program: &str, error: &io::Error) -> Self {
        use io::ErrorKind::{InvalidFilename, NotFound};
        let hint = if matches!(error.kind(), NotFound | InvalidFilename)
            && looks_like_shell_code(program)
        {
            format!("; {NO_SHELL_HINT}")
        } else {
            String::new()
        };
        let program = hide_assigned_value(program).unwrap_or_else(|| program.to_owned());
        if error.kind() == NotFound {
            let message = format!("`{program}`: command not found{hint}");
            return Self::new(COMMAND_NOT_FOUND, "not_found", message);
        }
        Self::new(
            COMMAND_NOT_STARTABLE,
            "not_startable",
            format!("`{program}` cannot be started: {error}{hint}"),
        )
    }

    /// A system call failed.
    pub(crate) fn system_call_failed(what: &str, error: &dyn Display) -> Self {
        Self::new(SYSTEM_ERROR, "system", format!("{what}: {error}"))
    }

    /// Whether the lock was lost for a reason other than `--max-hold`.
    pub(crate) fn is_loss_other_than_max_hold(&self) -> bool {
        self.status == LOCK_LOST && self.details.get("reason") != Some(&json!("max-hold"))
    }

    /// Adds a field to the JSON output.
    pub(crate) fn with_detail(mut self, name: &str, value: Value) -> Self {
        self.details.insert(name.to_owned(), value);
        self
    }

    /// Adds the nodes that failed.
    pub(crate) fn with_failed_nodes(mut self, nodes: &[NodeFailure]) -> Self {
        self.failed_nodes = nodes.into();
        self.with_detail("nodes", nodes.iter().map(node_failure_json).collect())
    }
}

/// Whether `program` looks like shell code, or like an option that introduces shell code, such as
/// `-c`.
fn looks_like_shell_code(program: &str) -> bool {
    let is_syntax = |letter: char| letter.is_whitespace() || ";&|<>$=*~".contains(letter);
    matches!(program, "-c" | "--command" | "cd") || program.contains(is_syntax)
}

impl From<LockError> for FatalError {
    fn from(mut error: LockError) -> Self {
        if let LockError::Unavailable { guard_off, .. } = last_error_if_timeout(&mut error) {
            *guard_off = RESTART_GUARD_OFF_FLAG;
        }
        let message = error.to_string();
        match &*last_error_if_timeout(&mut error) {
            LockError::Contended {
                resource,
                retry_after,
                holder,
                never_expires,
                may_be_data,
                ..
            } => {
                let fatal = if *may_be_data {
                    Self::key_may_be_data(resource, *never_expires)
                } else {
                    Self::contended(message)
                };
                fatal
                    .with_detail("retry_after_ms", json!(millis(*retry_after)))
                    .with_detail("holder", json!(holder.as_ref().filter(|_| !may_be_data)))
            }
            LockError::Unavailable { nodes, .. }
                if nodes.iter().any(|node| node.cause == Cause::WrongType) =>
            {
                let advice = "if the key is another library's lock, such as Redisson's, wait \
                    until it is released, because a key prefix would break mutual exclusion. If it \
                    is data, use --key-prefix to separate locks from data";
                Self::unavailable(format!("{message}; {advice}")).with_failed_nodes(nodes)
            }
            LockError::Unavailable { nodes, .. } => {
                Self::unavailable(message).with_failed_nodes(nodes)
            }
            // Blame `--at-least` for a ttl that is too long, because `--ttl` was already checked
            // when the manager was built.
            LockError::InvalidTtl {
                ttl,
                problem: TtlProblem::AboveMax { max_ttl },
                ..
            } => Self::usage(format!(
                "--at-least: {} is too long: with --shared, at most the --max-ttl of {} is allowed",
                format_excessive_time(*ttl),
                format_duration(*max_ttl),
            )),
            LockError::InvalidTtl {
                ttl,
                problem: TtlProblem::AboveWeek,
                ..
            } => Self::usage(format!(
                "--at-least: {} is too long: at most a week is allowed",
                format_excessive_time(*ttl),
            )),
            _ => Self::usage(message),
        }
    }
}

/// Returns the last attempt's error if `error` is a timeout, and otherwise `error` itself.
pub(crate) fn last_error_if_timeout(error: &mut LockError) -> &mut LockError {
    match error {
        LockError::TimedOut { last, .. } => last_error_if_timeout(last),
        other => other,
    }
}
