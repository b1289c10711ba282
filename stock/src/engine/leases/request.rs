//! Requests for leases.

use std::time::{Duration, Instant};

use redlock::{Guard, LockError, Redlock};

use super::table::WantedLease;
use crate::domain::operation::StockKey;
use crate::domain::unit_of_work::Rejection;
use crate::engine::error::RepositoryError;
use crate::store::Store;

/// How long one attempt takes at most. If the lock nodes have no quorum in two attempts, the requests for the record fail.
const ATTEMPT: Duration = Duration::from_secs(1);

/// The end of a request for a lease.
pub(in crate::engine) struct LeaseResponse {
    pub(in crate::engine) key: StockKey,
    pub(in crate::engine) lease: Result<Guard, RepositoryError>,
}

/// Requests a lease, after the release of the one before it.
pub(super) async fn request_lease(
    wanted: WantedLease,
    store: &Store,
    redlock: &Redlock,
) -> LeaseResponse {
    let key = wanted.key;
    let lease = lock(wanted, store, redlock).await;
    LeaseResponse { key, lease }
}

async fn lock(
    wanted: WantedLease,
    store: &Store,
    redlock: &Redlock,
) -> Result<Guard, RepositoryError> {
    let WantedLease {
        key,
        fence_floor,
        until,
        previous,
    } = wanted;
    if let Some(previous) = previous {
        // The answer to the release tells the lock manager which processes wait, so that it lets them go first.
        let _ = previous.release().await;
    } else if store.read(key).await?.is_none() {
        // Checked first, so that no lock is taken for a record that does not exist.
        return Err(Rejection::NotFound { key }.into());
    }
    let attempt = async || {
        let wait = until.saturating_duration_since(Instant::now()).min(ATTEMPT);
        redlock
            .lock(key.lock_key())
            .wait(wait)
            .fence_floor(fence_floor)
            .await
    };
    let lease = match attempt().await {
        Err(error) if !error.is_contended() => attempt().await,
        lease => lease,
    };
    lease
        .map_err(|error| match error {
            LockError::TimedOut { last, .. } => *last,
            error => error,
        })
        .map_err(|error| match error {
            LockError::Contended { retry_after, .. } => {
                RepositoryError::LockContended { key, retry_after }
            }
            source => RepositoryError::LocksUnavailable { source },
        })
}
