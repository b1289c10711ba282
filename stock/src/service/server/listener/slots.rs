//! Limits the number of connections: there are `STOCK_CLIENTS` regular slots, plus spare ones that
//! leave room for probes.
//!
//! Probes share the listener's accept queue with clients, so the listener must never stop
//! accepting. Instead, connections beyond `STOCK_CLIENTS` get a spare slot.
//!
//! Each connection needs a file descriptor, so a low open file limit reduces the regular slots.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

use super::activity::Activity;
use crate::settings::Settings;

/// How many connections are allowed beyond `STOCK_CLIENTS`. They serve only probes, and reject all
/// other requests.
const SPARE_SLOTS_FOR_PROBES: usize = 128;

/// How long a spare connection has to send a probe before it can be evicted for a newer one.
const SPARE_EVICTION_GRACE_PERIOD: Duration = Duration::from_millis(50);

/// File descriptors set aside for the runtime, SQLite, the shared Redis and DNS lookups.
const RESERVED_OPEN_FILES: usize = 128;

/// File descriptors set aside for each lock node: for locks, for health checks, and for new
/// connections opened while broken ones still exist.
const OPEN_FILES_PER_NODE: usize = 4;

/// At least this many clients are admitted, however low the open file limit is.
const MIN_CLIENTS_DESPITE_FILE_LIMIT: usize = 16;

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
            spare: Arc::new(Semaphore::new(SPARE_SLOTS_FOR_PROBES)),
            slot_needed: Notify::new(),
        }
    }

    /// Takes a slot for a new connection, evicting a spare connection if none is free. Without
    /// eviction, clients that send nothing would leave probes stuck in the accept queue.
    pub(super) async fn take_or_evict_spare(&self) -> Slot {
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
            tokio::time::sleep(SPARE_EVICTION_GRACE_PERIOD).await;
            self.slot_needed.notified().await;
            if !activity.has_probe_in_flight() {
                return;
            }
            self.slot_needed.notify_one();
        }
    }
}

/// Raises the open file limit as far as possible. Returns how many clients fit within the limit,
/// and warns if that is fewer than `STOCK_CLIENTS`.
pub(in crate::service) fn fit_clients_to_file_limit(settings: &Settings) -> usize {
    let nodes = settings.nodes().map_or(0, |nodes| nodes.len());
    let reserved = RESERVED_OPEN_FILES
        + SPARE_SLOTS_FOR_PROBES
        + settings.database_connections as usize
        + OPEN_FILES_PER_NODE * nodes;
    let needed = settings.clients.saturating_add(reserved);
    let files = rlimit::increase_nofile_limit(u64::MAX).unwrap_or(needed as u64);
    let files = usize::try_from(files).unwrap_or(usize::MAX);
    let clients = files
        .saturating_sub(reserved)
        .max(MIN_CLIENTS_DESPITE_FILE_LIMIT);
    if files < needed {
        tracing::warn!(
            files,
            needed,
            clients = clients.min(settings.clients),
            "the open file limit is too low for STOCK_CLIENTS; raise the hard limit, or lower \
             STOCK_CLIENTS"
        );
    }
    clients.min(settings.clients)
}
