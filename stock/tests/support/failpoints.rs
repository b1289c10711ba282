//! Points in the repositories at which a test can act, or pause a process.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

pub(crate) use redlock::internals::failpoints::plant;
#[cfg(feature = "server-tests")]
pub(crate) use redlock::internals::failpoints::remove;
use redlock::internals::failpoints::set;

/// The lease is granted, and the row has not been read.
pub(crate) const BEFORE_CLAIM: &str = "redlocked-before-claim";

/// The row was read, and another batch is about to use the same lease.
pub(crate) const NEXT_BATCH: &str = "redlocked-next-batch";

/// The rows are written and locked, and the lease has not been checked.
pub(crate) const WRITTEN: &str = "redlocked-written";

/// The rows are written and locked, and the lease was still valid.
pub(crate) const BEFORE_COMMIT: &str = "redlocked-before-commit";

/// Rows have been read for a new lease.
pub(crate) const CLAIMED: &str = "redlocked-claimed";

/// The rows are written and locked, without a lease.
pub(crate) const ROW_LOCK_WRITTEN: &str = "row-lock-written";

/// Calls `act` whenever this point is reached.
pub(crate) fn always_at(moment: &str, act: impl Fn() + Send + Sync + 'static) {
    set(moment, move || {
        act();
        false
    });
}

/// Calls `act` when this point is first reached. Returns whether it has been called.
pub(crate) fn once_at(moment: &str, act: impl Fn() + Send + Sync + 'static) -> Arc<AtomicBool> {
    let (come, flag) = (Arc::new(AtomicBool::new(false)), AtomicBool::new(false));
    let told = come.clone();
    always_at(moment, move || {
        if !flag.swap(true, Ordering::SeqCst) {
            act();
            told.store(true, Ordering::SeqCst);
        }
    });
    come
}

/// Plants a bug for the next time that its point is reached.
pub(crate) fn plant_once(bug: &str) {
    let is_first = AtomicBool::new(true);
    set(bug, move || is_first.swap(false, Ordering::SeqCst));
}
