//! Requests that must be sent again in their original order. A replay starts when a call finds no
//! script or a stale marker on the server, or a shared call is rejected because of one of its keys.
//! It includes the requests of all later calls, and is sent once no call is in flight and the
//! script has been loaded.

use super::PendingRequest;
use crate::error::{Cause, FailureKind, NodeError};

/// How many times in a row a server may lose the script before its connection is closed.
const MAX_CONSECUTIVE_RELOADS: u32 = 20;

const SCRIPT_LOST_MESSAGE: &str = "the node keeps losing the lock script or its marker, so it is \
    probably a proxy that shards keys over several servers; a proxy must front a single server";

/// Returns the error for a node that lacks what the client has just put there.
pub(crate) fn script_lost_error() -> NodeError {
    NodeError::new(Cause::Protocol, SCRIPT_LOST_MESSAGE).with_kind(FailureKind::ShardingProxy)
}

/// Whether the script must be loaded, and what to send then.
#[derive(Default)]
pub(super) struct Replay {
    script: ScriptState,
    /// How often the script was loaded since the last reply.
    reloads: u32,
}

#[derive(Default)]
enum ScriptState {
    #[default]
    Loaded,
    /// The requests to send again, oldest first. They are older than any request that is in flight
    /// or unsent.
    Missing(Vec<PendingRequest>),
}

impl Replay {
    /// Whether the script must be loaded before the next call.
    pub(super) fn needs_script_reload(&self) -> bool {
        matches!(self.script, ScriptState::Missing(_))
    }

    /// Whether requests wait to be sent again.
    pub(super) fn has_requests(&self) -> bool {
        matches!(&self.script, ScriptState::Missing(again) if !again.is_empty())
    }

    /// Asks for the script to be loaded, and for `requests` to be sent after that.
    pub(super) fn queue_after_reload(
        &mut self,
        requests: impl IntoIterator<Item = PendingRequest>,
    ) {
        match &mut self.script {
            ScriptState::Loaded => {
                self.script = ScriptState::Missing(requests.into_iter().collect());
            }
            ScriptState::Missing(again) => again.extend(requests),
        }
    }

    /// Counts a load of the script. Fails if the server has forgotten it too often in a row.
    pub(super) fn count_reload(&mut self) -> Result<(), NodeError> {
        self.reloads += 1;
        if self.reloads > MAX_CONSECUTIVE_RELOADS {
            // NOTE: do not get around this with `EVAL`, because a release in flight could overtake
            // its acquire.
            return Err(script_lost_error());
        }
        Ok(())
    }

    /// Notes that the server has replied to a request.
    pub(super) fn reset_reload_count(&mut self) {
        self.reloads = 0;
    }

    /// Ends the replay, and returns its requests.
    pub(super) fn finish(&mut self) -> Vec<PendingRequest> {
        match std::mem::take(&mut self.script) {
            ScriptState::Loaded => Vec::new(),
            ScriptState::Missing(again) => again,
        }
    }
}
