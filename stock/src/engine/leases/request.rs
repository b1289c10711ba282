//! Asks the lock nodes for a lease.

use std::sync::Arc;
use std::time::{Duration, Instant};

use redlock::{Guard, LockError, Redlock};

use super::table::WantedLease;
use crate::domain::operation::StockKey;
use crate::domain::unit_of_work::Rejection;
use crate::engine::error::RepositoryError;
use crate::engine::job::WRITER;
use crate::store::Store;

/// How long a request waits for the lease.
const WAIT: Duration = Duration::from_secs(1);

/// How long a request without a quorum is tried once more. A single slow round is no outage.
const SECOND_WAIT: Duration = Duration::from_millis(200);

/// The pause before the first question who holds a lease.
const FIRST_PAUSE: Duration = Duration::from_millis(3);

/// The pause doubles up to this time.
const LONGEST_PAUSE: Duration = Duration::from_millis(100);

/// The end of a request for a lease.
pub(in crate::engine) enum LeaseResponse {
    Granted(Guard),
    /// Another instance has it under this owner, and takes forwarded requests.
    WrittenBy(Arc<str>),
    NoQuorum(LockError),
    /// Another process keeps the lease, the record does not exist, or the database has failed.
    Refused(RepositoryError),
}

/// Requests a lease, after the release of the one before it.
pub(super) async fn request_lease(
    mut wanted: WantedLease,
    store: &Store,
    redlock: &Redlock,
) -> LeaseResponse {
    let key = wanted.key;
    if let Some(previous) = wanted.previous.take() {
        // The response to the release tells the lock manager which processes wait, so that it lets them go first.
        let _ = previous.release().await;
    } else {
        // Checked first, so that no lock is taken for a record that does not exist.
        match store.read(key).await {
            Ok(Some(_)) => {}
            Ok(None) => return LeaseResponse::Refused(Rejection::NotFound { key }.into()),
            Err(error) => return LeaseResponse::Refused(error.into()),
        }
        // Most leases are free, and then the instance need not ask for a writer.
        if wanted.writer.is_some()
            && let Ok(guard) = attempt(&wanted, redlock, Duration::ZERO).await
        {
            return LeaseResponse::Granted(guard);
        }
    }
    let Some(own) = &wanted.writer else {
        return lock(&wanted, redlock).await;
    };
    tokio::select! {
        biased;
        response = lock(&wanted, redlock) => response,
        owner = other_writer(key, own, redlock) => LeaseResponse::WrittenBy(owner),
    }
}

async fn lock(wanted: &WantedLease, redlock: &Redlock) -> LeaseResponse {
    let key = wanted.key;
    let lease = match attempt(wanted, redlock, WAIT).await {
        Err(error) if !error.is_contended() => attempt(wanted, redlock, SECOND_WAIT).await,
        lease => lease,
    };
    let cause = lease.map_err(|error| match error {
        LockError::TimedOut { last, .. } => *last,
        error => error,
    });
    match cause {
        Ok(guard) => LeaseResponse::Granted(guard),
        Err(LockError::Contended { retry_after, .. }) => {
            LeaseResponse::Refused(RepositoryError::LockContended { key, retry_after })
        }
        Err(error) => LeaseResponse::NoQuorum(error),
    }
}

async fn attempt(
    wanted: &WantedLease,
    redlock: &Redlock,
    longest: Duration,
) -> Result<Guard, LockError> {
    let wait = wanted.until.saturating_duration_since(Instant::now());
    let mut request = redlock.lock(wanted.key.lock_key()).wait(wait.min(longest));
    if let Some(writer) = &wanted.writer {
        request = request.owner(&**writer);
    }
    request.fence_floor(wanted.fence_floor).await
}

/// Waits until another instance has the lease as a writer. Returns its owner.
async fn other_writer(key: StockKey, own: &str, redlock: &Redlock) -> Arc<str> {
    let mut pause = FIRST_PAUSE;
    loop {
        tokio::time::sleep(pause).await;
        // Unlike an inspection, a watch does not wait for a node that hangs.
        let state = redlock.watch(key.lock_key()).changed().await;
        match state.owner() {
            Some(owner) if owner.starts_with(WRITER) && owner != own => return owner.into(),
            _ => pause = LONGEST_PAUSE.min(2 * pause),
        }
    }
}
