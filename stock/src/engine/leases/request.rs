//! Asks the lock nodes for the lease of a record.
//!
//! An instance, whether it belongs to the service or to a program with `Inventory`, waits only for
//! holders that are not instances. If another instance holds the lease, the job runs without it and
//! relies on row locks.

use std::sync::Arc;
use std::time::{Duration, Instant};

use quick_cache::sync::Cache;
use redlock::{Guard, LockError, Redlock};

use super::table::WantedLease;
use crate::domain::operation::StockKey;
use crate::engine::error::RepositoryError;
use crate::store::{Store, StoreError};

/// Instances start the owner name of their record leases with this prefix.
const INSTANCE_OWNER_PREFIX: &str = "stock-instance/";

/// How long a request waits for the lease.
const LEASE_WAIT_TIMEOUT: Duration = Duration::from_secs(1);

/// How long the retry of a lease request waits, after the first try found no quorum. A single slow
/// round is not an outage.
const NO_QUORUM_RETRY_TIMEOUT: Duration = Duration::from_millis(200);

/// The pause before a waiting instance first asks who holds the lease.
const MIN_HOLDER_POLL_INTERVAL: Duration = Duration::from_millis(3);

/// The pause between checks of the holder doubles until it reaches this limit.
const MAX_HOLDER_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The capacity of the cache of records that are known to exist.
const MAX_CACHED_EXISTING_RECORDS: usize = 100_000;

/// The result of a request for a lease.
pub(in crate::engine) enum LeaseResponse {
    Granted(Guard),
    /// Another instance held the lease at some moment after `asked_at`. Jobs that had
    /// arrived by `asked_at` run without the lease.
    HeldByInstance {
        asked_at: Instant,
    },
    /// The record does not exist. No lease was requested, because each lock name leaves a counter
    /// on the lock nodes.
    NoRecord,
    NoQuorum(LockError),
    /// Another process keeps the lease, or the database has failed.
    Failed(RepositoryError),
}

/// Sends lease requests. The tasks of all requests share one requester.
pub(super) struct LeaseRequester {
    store: Arc<Store>,
    redlock: Redlock,
    /// The records that are known to exist. Records are never deleted, so an entry never becomes
    /// stale.
    existing: Cache<StockKey, ()>,
}

impl LeaseRequester {
    pub(super) fn new(store: Arc<Store>, redlock: Redlock) -> Self {
        Self {
            store,
            redlock,
            existing: Cache::new(MAX_CACHED_EXISTING_RECORDS),
        }
    }

    /// Releases the record's previous lease, if there is one, and requests a new lease.
    pub(super) async fn request(&self, mut wanted: WantedLease) -> LeaseResponse {
        match self.record_exists(wanted.key).await {
            Ok(true) => {}
            Ok(false) => return LeaseResponse::NoRecord,
            Err(error) => return LeaseResponse::Failed(error.into()),
        }
        let previous = wanted.previous.take();
        let is_first = previous.is_none();
        if let Some(previous) = previous {
            // Wait for the release of the previous lease. Its response tells the lock manager which
            // other processes wait, so that the manager lets them go first.
            let _ = previous.release().await;
        }
        if is_first && let Some(response) = self.try_acquire_without_waiting(&wanted).await {
            return response;
        }
        tokio::select! {
            biased;
            response = self.wait_for_lease(&wanted) => response,
            asked_at = self.wait_until_held_by_instance(wanted.key) => LeaseResponse::HeldByInstance { asked_at },
        }
    }

    async fn record_exists(&self, key: StockKey) -> Result<bool, StoreError> {
        if self.existing.get(&key).is_some() {
            return Ok(true);
        }
        let exists = Box::pin(self.store.has_record(key)).await?;
        if exists {
            self.existing.insert(key, ());
        }
        Ok(exists)
    }

    /// Tries to acquire the lease without waiting. Returns `None` if this instance has to wait for
    /// the lease.
    async fn try_acquire_without_waiting(&self, wanted: &WantedLease) -> Option<LeaseResponse> {
        let asked_at = Instant::now();
        match self.lock(wanted, Duration::ZERO).await {
            Ok(guard) => Some(LeaseResponse::Granted(guard)),
            Err(LockError::Contended { holder, .. }) if is_instance_owner(holder.as_deref()) => {
                Some(LeaseResponse::HeldByInstance { asked_at })
            }
            Err(_) => None,
        }
    }

    async fn wait_for_lease(&self, wanted: &WantedLease) -> LeaseResponse {
        let key = wanted.key;
        let lease = match self.lock(wanted, LEASE_WAIT_TIMEOUT).await {
            Err(error) if !error.is_contended() => self.lock(wanted, NO_QUORUM_RETRY_TIMEOUT).await,
            lease => lease,
        };
        match lease {
            Ok(guard) => LeaseResponse::Granted(guard),
            Err(LockError::Contended { retry_after, .. }) => {
                LeaseResponse::Failed(RepositoryError::LockContended { key, retry_after })
            }
            Err(error) => LeaseResponse::NoQuorum(error),
        }
    }

    /// Acquires the lease, waiting at most `max_wait`. After a timeout, returns the error of the
    /// last attempt.
    async fn lock(&self, wanted: &WantedLease, max_wait: Duration) -> Result<Guard, LockError> {
        let wait = wanted.deadline.saturating_duration_since(Instant::now());
        let owner = format!("{INSTANCE_OWNER_PREFIX}{}", std::process::id());
        let request = self.redlock.lock(wanted.key.lock_key()).owner(owner);
        let request = request.wait(wait.min(max_wait));
        let locked = request.fence_floor(wanted.fence_floor).await;
        locked.map_err(|error| match error {
            LockError::TimedOut { last, .. } => *last,
            error => error,
        })
    }

    /// Polls until an instance has the lease. Returns the time at which the last poll began.
    async fn wait_until_held_by_instance(&self, key: StockKey) -> Instant {
        let mut pause = MIN_HOLDER_POLL_INTERVAL;
        loop {
            tokio::time::sleep(pause).await;
            let asked_at = Instant::now();
            // Read the lock's state with `watch`, because `inspect` would wait for a node that
            // hangs.
            let state = self.redlock.watch(key.lock_key()).changed().await;
            if is_instance_owner(state.owner()) {
                return asked_at;
            }
            pause = MAX_HOLDER_POLL_INTERVAL.min(2 * pause);
        }
    }
}

fn is_instance_owner(owner: Option<&str>) -> bool {
    owner.is_some_and(|owner| owner.starts_with(INSTANCE_OWNER_PREFIX))
}
