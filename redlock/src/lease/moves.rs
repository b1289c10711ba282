//! Checks the leases when a node has moved to another primary, which may lack their keys.

use std::time::Duration;

use super::Lease;
use crate::node::{CONFIRMATION, Request};
use crate::round::WaitUntil;

impl Lease {
    /// Ends the lease if no quorum holds it. Otherwise lets it be renewed as soon as the new
    /// primary accepts that, because the key there may lack the latest renewals.
    pub(super) async fn check_after_primary_change(self) {
        let check = Request::check(self.claim(), self.inner.grant.range.top);
        let Some(round) = self.send_unless_over(&check) else {
            return;
        };
        let nodes = &self.inner.nodes;
        self.renew_no_later_than(nodes.clock.now().after(CONFIRMATION));
        let snapshot = nodes
            .wait(
                &round,
                WaitUntil::DecidedWithCause,
                CONFIRMATION,
                Duration::ZERO,
            )
            .await;
        if snapshot.tally.too_many_rejected() {
            self.lose_claim();
        }
    }
}
