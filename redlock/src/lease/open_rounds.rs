//! Tracks a manager's renewals that are still waiting for responses.
//!
//! Retrying while an earlier round is still open finds nodes that have come back, and asks for
//! spare connections. But it also adds load to nodes that are merely slow, so such retries are
//! rate-limited, no matter how many leases are due.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use super::Lease;
use crate::clock::Moment;
use crate::protocol::renewal::retry_pause;

#[derive(Default)]
pub(super) struct RenewalsInFlight {
    /// The number of open rounds, by the id of their lease.
    counts: HashMap<u64, usize>,
    /// When a retry last started while an earlier round of its lease was still open.
    overlapped_at: Option<Moment>,
}

impl RenewalsInFlight {
    /// Counts a new renewal of `lease` as in flight. Returns `false` if the renewal must be
    /// skipped.
    pub(super) fn try_start(&mut self, lease: &Lease, now: Moment) -> bool {
        let count = self.counts.entry(lease.inner.id).or_default();
        if *count > 0 {
            let spacing = retry_pause(lease.inner.state.lock().ttl) / 4;
            if self.overlapped_at.is_some_and(|at| now.since(at) < spacing) {
                return false;
            }
            self.overlapped_at = Some(now);
        }
        *count += 1;
        true
    }

    pub(super) fn finish(&mut self, lease: &Lease) {
        if let Entry::Occupied(mut count) = self.counts.entry(lease.inner.id) {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
    }
}
