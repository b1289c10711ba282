//! The restart guard of a cluster with one shard, which a `redis://` URL treats as a plain server.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use redis::{Cmd, Value};

use super::call::CommandSender;
use super::shard::{self, Shard, Tags};
use crate::error::{Cause, FailureKind, NodeError};
use crate::node::connection::{Call, CallError};
use crate::node::shards::ShardGuard;

/// A connection to a server that has all hash slots.
pub(super) struct OnlyShard {
    send: CommandSender,
    guard: ShardGuard,
    tags: Arc<Tags>,
    shard: Shard,
    /// Whether the script could not read the marker when the client first checked it.
    is_marker_unreachable: AtomicBool,
}

impl OnlyShard {
    pub(super) fn new(send: CommandSender, guard: ShardGuard) -> Arc<Self> {
        Arc::new(Self {
            send,
            guard,
            tags: Tags::of_shard(|_| true),
            shard: Shard::default(),
            is_marker_unreachable: AtomicBool::new(false),
        })
    }

    /// Whether calls carry the guard. Without it, locks work as on any server without a marker.
    pub(super) fn is_guarded(&self) -> bool {
        !self.is_marker_unreachable.load(Ordering::Relaxed)
    }

    /// Sends a call of the shard's script.
    pub(super) fn send(self: Arc<Self>, mut command: Cmd) -> Call<Value> {
        let tags = Arc::clone(&self.tags);
        let call = self.shard.add_guard(&mut command, self.guard, tags);
        let sending = (self.send)(command);
        Box::pin(async move {
            let response = sending.await;
            self.shard.note_response(call, response.as_ref().ok());
            response
        })
    }

    /// Checks the marker. `known` is the server on which the client has last seen one. Once there
    /// is such a server, a marker that cannot be read stops the locks.
    pub(super) fn check(self: Arc<Self>, known: Option<&[u8]>) -> Call<Value> {
        let command = shard::check_command(&self.tags.other_key(), self.guard, known);
        let may_do_without = known.is_none() && !self.shard.has_reached_marker();
        let checking = Arc::clone(&self).send(command);
        Box::pin(async move {
            let response = match checking.await {
                // The server may also reject the whole call because of its keys.
                Err(CallError::Rejected(error))
                    if matches!(
                        error.kind(),
                        FailureKind::ForbiddenKey | FailureKind::WrongSlots
                    ) =>
                {
                    None
                }
                response => Some(response?),
            };
            let has_no_copy = response
                .as_ref()
                .is_none_or(shard::replies::has_found_no_copy);
            let is_unreachable = may_do_without && has_no_copy;
            self.is_marker_unreachable
                .store(is_unreachable, Ordering::Relaxed);
            if is_unreachable {
                let error = NodeError::new(Cause::Protocol, "the marker cannot be read");
                return Err(CallError::Rejected(
                    error.with_kind(FailureKind::WrongSlots),
                ));
            }
            Ok(Value::Map(Vec::from_iter(
                response.map(|response| (Value::Nil, response)),
            )))
        })
    }
}
