//! The sender's side of the forwarding fence, which keeps an unresponsive writer from committing a
//! forwarded request late.
//!
//! The fence is a counter in the database. A forwarded request carries its value, and commits only
//! if the counter still has that value. A request without a response is *in doubt*: the sender
//! raises the counter, and then runs it locally.
//!
//! For example, the writer freezes while handling an order for a sold-out item. After a second the
//! sender rejects the order itself. Then a delivery arrives, and the writer wakes up. Without the
//! fence it would now commit the rejected order.

use std::sync::atomic::{AtomicU64, Ordering};

use redlock::internals::Mutex;

use crate::failpoint::planted;
use crate::store::{Store, StoreError};

/// How many times to try raising the fence. Retries are needed because an attempt can conflict with
/// the commits of another Galera node.
const MAX_RAISE_ATTEMPTS: u32 = 5;

/// The sender's view of the fence in the database.
#[derive(Debug, Default)]
pub(super) struct Fence {
    /// The latest value that a writer has reported. If it is outdated, the writer hands the
    /// request back to the sender.
    value: AtomicU64,
    /// The largest fence value that a request in doubt carries. `None` once the fence has been
    /// raised above that value.
    in_doubt: Mutex<Option<u64>>,
}

impl Fence {
    /// The value for the next forwarded request.
    pub(super) fn value(&self) -> u64 {
        self.value.load(Ordering::Relaxed)
    }

    pub(super) fn set_value(&self, value: u64) {
        self.value.store(value, Ordering::Relaxed);
    }

    /// Records that a request with this fence value got no response, and so may still be committed.
    pub(super) fn mark_in_doubt(&self, value: u64) {
        if !planted("forwarding-fence-skipped") {
            let mut in_doubt = self.in_doubt.lock();
            *in_doubt = in_doubt.max(Some(value));
        }
    }

    /// Raises the fence in the database if a request is in doubt, so that the writer can no longer
    /// commit that request.
    pub(super) async fn raise_if_in_doubt(&self, store: &Store) -> Result<(), StoreError> {
        let Some(value) = *self.in_doubt.lock() else {
            return Ok(());
        };
        let mut attempts = 1;
        while let Err(error) = Box::pin(store.raise_forwarding_fence_above(value)).await {
            if attempts == MAX_RAISE_ATTEMPTS || !matches!(error, StoreError::Conflict(_)) {
                return Err(error);
            }
            attempts += 1;
        }
        self.in_doubt.lock().take_if(|largest| *largest <= value);
        Ok(())
    }
}

// These tests live inside the crate because they use private items. They need a database server.
#[cfg(all(test, feature = "server-tests"))]
mod tests {
    mod servers;
}
