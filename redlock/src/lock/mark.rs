//! The mark that a writer sets on the nodes while it waits for the readers of a shared lock to
//! finish.

use std::sync::Arc;
use std::time::Duration;

use crate::failpoint::planted;
use crate::node::Request;
use crate::protocol::limits::Access;
use crate::protocol::resource::{Claim, marks};
use crate::queue::Keys;
use crate::shared::Shared;

/// How long a mark lasts. A waiting writer retries about once a second, and refreshes its mark each
/// time.
const WRITER_MARK_TTL: Duration = Duration::from_secs(2);

/// A waiting writer's mark. New readers have to wait while it is set on a quorum of nodes. The mark
/// is removed when the writer gets the lock or gives up.
pub(super) struct WriterMark<'a> {
    shared: &'a Arc<Shared>,
    claim: Arc<Claim>,
}

impl<'a> WriterMark<'a> {
    pub(super) fn new(shared: &'a Arc<Shared>, keys: &Keys) -> Self {
        Self {
            shared,
            claim: shared.new_claim(&marks(keys), Access::Exclusive, None),
        }
    }

    /// Sets or refreshes the mark on every node, with its full ttl. If another writer has already
    /// set a mark, that one is left in place, because it has the same effect.
    pub(super) fn set(&self) {
        if planted("writers-leave-no-mark") {
            return;
        }
        for request in Request::refresh_mark(&self.claim, WRITER_MARK_TTL) {
            self.shared.nodes.start_round(|_| Some(request.clone()));
        }
    }
}

impl Drop for WriterMark<'_> {
    fn drop(&mut self) {
        let release = || Request::Release {
            claim: Arc::clone(&self.claim),
            notify: false,
            keep: Duration::ZERO,
            ttl: WRITER_MARK_TTL,
        };
        self.shared.nodes.start_round(|_| Some(release()));
    }
}
