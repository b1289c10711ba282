//! Rechecks the leases after a node has switched to a new primary, which may not have their keys.

use std::time::Duration;

use super::Lease;
use crate::node::{CONFIRMATION, Request};
use crate::round::WaitUntil;

impl Lease {
    /// Ends the lease if a quorum no longer holds it. Otherwise schedules a renewal for as soon as
    /// the new primary will accept one, because the key on that server may have missed the latest
    /// renewals.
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
