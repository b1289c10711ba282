//! The slots for connections: `STOCK_CLIENTS` for clients, and spare ones that keep room for
//! probes.
//!
//! Probes wait in the same queue of the listener as clients. So the listener never stops accepting,
//! and connections beyond `STOCK_CLIENTS` get the spare slots.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

use super::activity::Activity;

/// How many connections there may be beyond `STOCK_CLIENTS`. They only serve probes, and reject
/// other requests.
pub(super) const SPARE_SLOTS: usize = 128;

/// How long a spare connection has to send a probe, before it may be closed for a newer one.
const SPARE_GRACE_PERIOD: Duration = Duration::from_millis(50);

/// All slots.
#[derive(Debug)]
pub(super) struct ConnectionSlots {
    regular: Arc<Semaphore>,
    spare: Arc<Semaphore>,
    /// Wakes the oldest spare connection when a new connection finds no slot.
    slot_needed: Notify,
}

/// A slot. It is free again when this value is dropped.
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

    /// Takes a slot for a new connection. If there is none, a spare connection must go. Otherwise
    /// silent clients would keep probes waiting in the queue of the listener.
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

    /// Returns when a spare connection must give its slot to a newer one.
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
