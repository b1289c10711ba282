//! Fits the number of clients to the limit of open files.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::slots::SPARE;
use crate::settings::Settings;

/// The files for the runtime, SQLite, the shared Redis and the lookup of names.
const OTHER_FILES: usize = 128;

/// The files for each lock node: locks, checks, and new connections beside broken ones.
const FOR_EACH_NODE: usize = 4;

/// So many clients are admitted under any limit.
const FEWEST_CLIENTS: usize = 16;

/// Raises the limit of open files if it is too low. Returns how many clients fit, and warns if
/// these are fewer than `STOCK_CLIENTS`.
pub(in crate::service) fn clients_that_fit(settings: &Settings) -> usize {
    let nodes = settings.nodes().map_or(0, |nodes| nodes.len());
    let reserved =
        OTHER_FILES + SPARE + settings.database_connections as usize + FOR_EACH_NODE * nodes;
    let needed = settings.clients.saturating_add(reserved);
    let files = usize::try_from(raise_limit(needed as u64)).unwrap_or(usize::MAX);
    let clients = files.saturating_sub(reserved).max(FEWEST_CLIENTS);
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

/// Returns the limit that applies afterwards.
fn raise_limit(needed: u64) -> u64 {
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
