//! Checks the leases when a node has moved to another primary, which may lack their keys.

use std::time::Duration;

use super::Lease;
use crate::node::{CONFIRMATION, Request};
use crate::round::Until;

impl Lease {
    /// Ends the lease if no quorum holds it. Otherwise lets it be renewed as soon as the new
    /// primary accepts that, because the key there may lack the latest renewals.
    pub(super) async fn check_after_move(self) {
        let check = Request::check(self.claim(), self.inner.grant.range.top);
        let Some(round) = self.send_unless_over(&check) else {
            return;
        };
        let nodes = &self.inner.nodes;
        self.renew_by(nodes.clock.now().after(CONFIRMATION));
        let verdict = nodes
            .wait(&round, Until::Explained, CONFIRMATION, Duration::ZERO)
            .await;
        if verdict.tally.refuted() {
            self.lose_claim();
        }
    }
}
