//! Fits the number of clients to the limit of open files.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::slots::SPARE_SLOTS;
use crate::settings::Settings;

/// File descriptors set aside for the runtime, SQLite, the shared Redis and DNS lookups.
const RESERVED_OPEN_FILES: usize = 128;

/// File descriptors set aside for each lock node: for locks, for health checks, and for new
/// connections opened while broken ones still exist.
const OPEN_FILES_PER_NODE: usize = 4;

/// At least this many clients are admitted, however low the open file limit is.
const MIN_CLIENTS: usize = 16;

/// Raises the open file limit if it is too low. Returns how many clients fit within the limit, and
/// warns if that is fewer than `STOCK_CLIENTS`.
pub(in crate::service) fn fit_clients_to_file_limit(settings: &Settings) -> usize {
    let nodes = settings.nodes().map_or(0, |nodes| nodes.len());
    let reserved = RESERVED_OPEN_FILES
        + SPARE_SLOTS
        + settings.database_connections as usize
        + OPEN_FILES_PER_NODE * nodes;
    let needed = settings.clients.saturating_add(reserved);
    let files = usize::try_from(raise_open_file_limit(needed as u64)).unwrap_or(usize::MAX);
    let clients = files.saturating_sub(reserved).max(MIN_CLIENTS);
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

/// Tries to raise the soft limit if it is below `needed`, and returns the limit now in effect.
fn raise_open_file_limit(needed: u64) -> u64 {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let current = current.unwrap_or(u64::MAX);
    if current >= needed {
        return current;
    }
    // Raise the soft limit only to `needed` if there is no hard limit, because macOS rejects an
    // unlimited soft limit.
    let raised = maximum.unwrap_or(needed);
    let limit = Rlimit {
        current: Some(raised),
        maximum,
    };
    setrlimit(Resource::Nofile, limit).map_or(current, |()| raised)
}
