//! Limits the number of connections: there are `STOCK_CLIENTS` regular slots, plus spare ones that
//! leave room for probes.
//!
//! Probes share the listener's accept queue with clients, so the listener must never stop
//! accepting. Instead, connections beyond `STOCK_CLIENTS` get a spare slot.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

use super::activity::Activity;

/// How many connections are allowed beyond `STOCK_CLIENTS`. They serve only probes, and reject all
/// other requests.
pub(super) const SPARE_SLOTS: usize = 128;

/// How long a spare connection has to send a probe before it can be evicted for a newer one.
const SPARE_GRACE_PERIOD: Duration = Duration::from_millis(50);

/// The pools of regular and spare connection slots.
#[derive(Debug)]
pub(super) struct ConnectionSlots {
    regular: Arc<Semaphore>,
    spare: Arc<Semaphore>,
    /// Wakes the oldest spare connection when a new connection finds no slot.
    slot_needed: Notify,
}

/// One connection's slot, which is freed when this value is dropped.
#[derive(Debug)]
pub(super) struct Slot {
    _permit: Option<OwnedSemaphorePermit>,
    pub(super) is_spare: bool,
}

impl ConnectionSlots {
    pub(super) fn new(clients: usize) -> Self {
        Self {
            regular: Arc::new(Semaphore::new(clients)),
            spare: Arc::new(Semaphore::new(SPARE_SLOTS)),
            slot_needed: Notify::new(),
        }
    }

    /// Takes a slot for a new connection, evicting a spare connection if none is free. Without
    /// eviction, clients that send nothing would leave probes stuck in the accept queue.
    pub(super) async fn take(&self) -> Slot {
        if self.regular.available_permits() + self.spare.available_permits() == 0 {
            self.slot_needed.notify_one();
        }
        // Prefer a regular slot to a spare one. Acquiring cannot fail, because these semaphores are
        // never closed.
        let (permit, is_spare) = tokio::select! {
            biased;
            permit = self.regular.clone().acquire_owned() => (permit, false),
            permit = self.spare.clone().acquire_owned() => (permit, true),
        };
        Slot {
            _permit: permit.ok(),
            is_spare,
        }
    }

    /// Takes a regular slot, if one is free.
    pub(super) fn try_take_regular(&self) -> Option<OwnedSemaphorePermit> {
        self.regular.clone().try_acquire_owned().ok()
    }

    /// Waits until this spare connection has to give up its slot to a newer one.
    pub(super) async fn wait_until_evicted(&self, activity: &Activity) {
        loop {
            tokio::time::sleep(SPARE_GRACE_PERIOD).await;
            self.slot_needed.notified().await;
            if !activity.is_probing() {
                return;
            }
            self.slot_needed.notify_one();
        }
    }
}
