//! Decides which instance writes the orders, so that the others do not repeat its work.
//!
//! Normally that is the holder of a lease. But the lock nodes may have no quorum, and the holder
//! may be frozen, or belong to another shop on the same nodes. So an instance that sees no progress
//! *stands in*: it writes without the lease, until another instance is ahead of it.

use std::time::{Duration, Instant};

use redlock::{Guard, Redlock};

use crate::failpoint::planted;
use crate::repository::resident::order::StreamId;

/// The lock whose holder writes the orders to the database.
///
/// NOTE: keep this name, because instances of every version share it.
const SYNC_LOCK_NAME: &str = "lock:product_stock:resident:sync";

/// How long the lease lasts unless it is renewed.
const SYNC_LEASE_TTL: Duration = Duration::from_secs(2);

/// How often the task asks for the lease while it cannot get it.
const LEASE_RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// How long a due order may remain the oldest in the stream before an instance stands in.
const STAND_IN_DELAY: Duration = Duration::from_millis(500);

/// One instance's part in the election.
pub(super) struct SyncElection {
    redlock: Redlock,
    lease: Option<Guard>,
    /// When the task last tried to get the lease.
    tried_at: Option<Instant>,
    /// The oldest order in the stream, and when this instance first saw it there.
    oldest: Option<(StreamId, Instant)>,
    is_standing_in: bool,
}

impl SyncElection {
    pub(super) fn new(redlock: Redlock) -> Self {
        Self {
            redlock,
            lease: None,
            tried_at: None,
            oldest: None,
            is_standing_in: false,
        }
    }

    /// Returns whether this instance should write the orders. Tries to acquire the lease if
    /// necessary.
    pub(super) async fn try_become_writer(&mut self) -> bool {
        if self.is_standing_in || self.holds_lease() {
            return true;
        }
        if self
            .tried_at
            .is_none_or(|at| at.elapsed() >= LEASE_RETRY_INTERVAL)
        {
            let attempt = self.redlock.try_lock(SYNC_LOCK_NAME).ttl(SYNC_LEASE_TTL);
            self.lease = attempt.await.ok();
            self.tried_at = Some(Instant::now());
        }
        self.holds_lease()
    }

    fn holds_lease(&self) -> bool {
        self.lease.as_ref().is_some_and(|lease| lease.is_valid())
    }

    /// Notes the oldest order while this instance is not writing, and returns whether that order
    /// has waited too long. If so, its wait starts over.
    pub(super) fn restart_timer_if_overdue(&mut self, oldest: StreamId, now: Instant) -> bool {
        self.oldest.take_if(|(seen, _)| *seen != oldest);
        self.oldest.get_or_insert((oldest, now));
        let overdue = self
            .oldest
            .take_if(|(_, since)| now >= *since + STAND_IN_DELAY);
        overdue.is_some()
    }

    pub(super) fn stand_in(&mut self) {
        tracing::info!(
            "resident orders are overdue; this instance will write them without the lease"
        );
        self.is_standing_in = !planted("resident-never-stands-in");
    }

    /// Stops standing in, because another instance is writing the same orders.
    pub(super) fn stand_down(&mut self) {
        self.is_standing_in = false;
    }

    pub(super) async fn release_lease(&mut self) {
        self.tried_at = None;
        if let Some(lease) = self.lease.take() {
            // Ignore a failed release, because the lease expires by itself.
            let _ = lease.release().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use redlock::SimNode;

    use super::*;

    #[tokio::test]
    async fn an_order_is_overdue_only_if_it_stays_the_oldest() {
        let redlock = Redlock::builder().node(SimNode::new("node")).build();
        let mut election = SyncElection::new(redlock.unwrap());
        let [first, second] = ["1-0", "1-1"].map(|id| StreamId::parse(id).unwrap());
        let start = Instant::now();
        for (order, delays) in [(first, 0), (second, 1), (second, 1)] {
            assert!(!election.restart_timer_if_overdue(order, start + delays * STAND_IN_DELAY));
        }
        assert!(election.restart_timer_if_overdue(second, start + 2 * STAND_IN_DELAY));
    }
}
