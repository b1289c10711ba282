//! The keys of a server's [floor](crate::node::floor), and whether a connection may use them.

use redis::{Cmd, Value};

use super::call;
use crate::error::{Cause, FailureKind};
use crate::node::connection::{Call, CallError};
use crate::node::floor::LongCounters;

/// Tries the keys of the floor with `send`. Returns why the connection must do without them, if it
/// must.
///
/// A client that does not see the floor relies on its clock. So a failure that passes, such as
/// `BUSY`, leaves the floor in use.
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
            // The user may not run the script at all, which says nothing of the keys.
            (_, FailureKind::ForbiddenCommand | FailureKind::UnknownCommand) => None,
            (_, FailureKind::WrongSlots) => Some(LongCounters::Slots),
            _ => Some(LongCounters::Forbidden),
        }
    }
}
