//! Finds out what a connection may use: the commands of the script, and the keys of the floor.
//!
//! Each command is tried separately, because older servers do not say which command they rejected
//! inside a script. Also, a missing `PEXPIRE` or `DEL` would otherwise only show up once a lock is
//! already held.
//!
//! NOTE: do not try `SET` on a server that works. Only a server that has never run it grants its
//! first lock at once. If `SET` alone is missing, the first lock fails and names it.

use futures_util::future::join_all;
use redis::{Cmd, Value};

use super::call::{self, CommandSender, PROBE_KEY};
use crate::error::{Cause, FailureKind, NodeError};
use crate::node::connection::{Call, CallError};
use crate::node::floor::LongCountersReason;

/// The commands that a lock needs, with arguments that change nothing.
const PROBE_COMMANDS: [(&str, &[&str]); 5] = [
    ("set", &["", "XX"]),
    ("get", &[]),
    ("del", &[]),
    ("pttl", &[]),
    ("pexpire", &["1"]),
];

/// Tries the commands with `send`. Returns the error for new locks if one is missing.
pub(super) async fn probe_required_commands(send: &CommandSender) -> Option<NodeError> {
    let [_set, others @ ..] = &PROBE_COMMANDS;
    let error = probe_commands(send, others).await?;
    // Try them all, so that the error names everything that is missing.
    probe_commands(send, &PROBE_COMMANDS).await.or(Some(error))
}

async fn probe_commands(send: &CommandSender, commands: &[(&str, &[&str])]) -> Option<NodeError> {
    let calls = commands.iter().map(|(name, arguments)| {
        let mut command = redis::cmd(name);
        command.arg(PROBE_KEY).arg(arguments);
        send(command)
    });
    let responses = join_all(Vec::from_iter(calls)).await;
    let lacking = |kind: FailureKind| -> Vec<_> {
        let lacks = |response: &Result<Value, CallError>| match response {
            Err(CallError::Rejected(error)) => error.kind() == kind,
            _ => false,
        };
        let rejected = commands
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

/// Probes the keys of the [floor](crate::node::floor) with `send`. Returns why the connection
/// cannot use them, or `None` if it can.
///
/// A client that cannot see the floor has to rely on its own clock, so the floor stays in use after
/// a temporary failure such as `BUSY`.
pub(super) fn probe_floor_keys(
    send: &dyn Fn(Cmd) -> Call<Value>,
) -> impl Future<Output = Option<LongCountersReason>> + Send + use<> {
    let trying = send(call::floor_probe_command());
    async move {
        let Err(CallError::Rejected(error)) = trying.await else {
            return None;
        };
        match (error.cause(), error.kind()) {
            (Cause::NotReady | Cause::Replica, _) => None,
            // The user may not run the script at all, which tells us nothing about the keys.
            (_, FailureKind::ForbiddenCommand | FailureKind::UnknownCommand) => None,
            (_, FailureKind::WrongSlots) => Some(LongCountersReason::Slots),
            _ => Some(LongCountersReason::Forbidden),
        }
    }
}
