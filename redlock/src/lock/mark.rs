//! The mark of a writer that waits until the readers of a shared lock are done.

use std::sync::Arc;
use std::time::Duration;

use crate::failpoint::planted;
use crate::node::Request;
use crate::protocol::limits::Access;
use crate::protocol::resource::{Claim, marks};
use crate::queue::Keys;
use crate::shared::Shared;

/// How long a mark lasts. A waiting writer asks about once a second, and then sets it anew.
const WRITER_MARK_TTL: Duration = Duration::from_secs(2);

/// While the mark is on a quorum of nodes, new readers wait. It is removed when the writer has the
/// lock or gives up.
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

    /// Sets the mark on every node, for its full length. The mark of another writer stays: it has
    /// the same effect.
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
