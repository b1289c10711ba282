//! Finds the commands of the script that the user may not run.
//!
//! Each command is tried separately, because older servers do not say which command they rejected
//! inside a script. Also, a missing `PEXPIRE` or `DEL` would otherwise only show up once a lock is
//! already held.

use futures_util::future::join_all;
use redis::{Cmd, Value};

use crate::error::{Cause, FailureKind, NodeError};
use crate::node::connection::{Call, CallError};

/// A key that never exists, because no lock name has it as its counter.
const PROBE_KEY: &str = "redlock:fence:";

/// The commands that a lock needs, with arguments that change nothing.
const PROBE_COMMANDS: [(&str, &[&str]); 5] = [
    ("get", &[]),
    ("set", &["", "XX"]),
    ("del", &[]),
    ("pttl", &[]),
    ("pexpire", &["1"]),
];

/// Tries each command with `send`. Returns the error for new locks if one is missing.
pub(super) fn check_commands(
    send: &dyn Fn(Cmd) -> Call<Value>,
) -> impl Future<Output = Option<NodeError>> + Send + use<> {
    let calls = PROBE_COMMANDS.map(|(name, arguments)| {
        let mut command = redis::cmd(name);
        command.arg(PROBE_KEY).arg(arguments);
        send(command)
    });
    async move {
        let responses = join_all(calls).await;
        let lacking = |kind: FailureKind| -> Vec<_> {
            let lacks = |response: &Result<Value, CallError>| match response {
                Err(CallError::Rejected(error)) => error.kind() == kind,
                _ => false,
            };
            let rejected = PROBE_COMMANDS
                .iter()
                .zip(&responses)
                .filter(|(_, response)| lacks(response));
            rejected.map(|((name, _), _)| *name).collect()
        };
        let forbidden = lacking(FailureKind::ForbiddenCommand).join(" +");
        if !forbidden.is_empty() {
            let detail = format!("the user lacks the permission +{forbidden}");
            return Some(NodeError::unsent(Cause::Auth, detail));
        }
        let unknown = lacking(FailureKind::UnknownCommand).join(", ");
        let detail = format!("the server lacks the command {unknown}");
        (!unknown.is_empty()).then(|| NodeError::unsent(Cause::Protocol, detail).into_lasting())
    }
}
