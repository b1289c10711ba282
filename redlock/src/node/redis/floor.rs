//! The keys of a server's [floor](crate::node::floor), and whether a connection may use them.

use redis::{Cmd, Value};

use super::call;
use crate::error::{Cause, FailureKind};
use crate::node::connection::{Call, CallError};
use crate::node::floor::LongCounters;

/// Probes the floor's keys with `send`. Returns why the connection cannot use them, or `None` if it
/// can.
///
/// A client that cannot see the floor has to rely on its own clock, so the floor stays in use after
/// a temporary failure such as `BUSY`.
pub(super) fn check_floor_keys(
    send: &dyn Fn(Cmd) -> Call<Value>,
) -> impl Future<Output = Option<LongCounters>> + Send + use<> {
    let trying = send(call::floor_probe());
    async move {
        let Err(CallError::Rejected(error)) = trying.await else {
            return None;
        };
        match (error.cause(), error.kind()) {
            (Cause::NotReady | Cause::Replica, _) => None,
            // The user may not run the script at all, which tells us nothing about the keys.
            (_, FailureKind::ForbiddenCommand | FailureKind::UnknownCommand) => None,
            (_, FailureKind::WrongSlots) => Some(LongCounters::Slots),
            _ => Some(LongCounters::Forbidden),
        }
    }
}
