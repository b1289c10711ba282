//! Lets only one reader in the process ask for a new claim at a time. Readers that do not wait in a
//! queue, such as those from `try_lock_shared`, can then join that claim.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;

use super::Keys;
use crate::mutex::Mutex;

/// The readers that are currently asking for a new claim, at most one per resource.
#[derive(Default)]
pub(crate) struct FirstReaders {
    /// Each channel is closed when its attempt is over.
    attempts: Mutex<HashMap<Keys, watch::Sender<()>>>,
}

/// Other readers wait until this value is dropped.
pub(crate) struct FirstReaderGuard<'a> {
    all: &'a FirstReaders,
    keys: &'a Keys,
}

impl FirstReaders {
    /// Makes the caller the first reader of `keys`. If another reader got there first, waits for
    /// its attempt to end and returns `None`. The wait is capped at `limit`, because the other
    /// reader's future may no longer be polled.
    pub(crate) async fn become_first_or_wait<'a>(
        &'a self,
        keys: &'a Keys,
        limit: Duration,
    ) -> Option<FirstReaderGuard<'a>> {
        let mut other = match self.attempts.lock().entry(Arc::clone(keys)) {
            Entry::Occupied(other) => other.get().subscribe(),
            Entry::Vacant(own) => {
                own.insert(watch::Sender::new(()));
                return Some(FirstReaderGuard { all: self, keys });
            }
        };
        let _ = tokio::time::timeout(limit, other.changed()).await;
        None
    }
}

impl Drop for FirstReaderGuard<'_> {
    fn drop(&mut self) {
        let channel = self.all.attempts.lock().remove(self.keys);
        // Drop the channel outside the mutex, because dropping it wakes other tasks.
        drop(channel);
    }
}
