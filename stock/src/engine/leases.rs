//! The record leases of the commit loop. A table decides which leases to request or release, and
//! background tasks send the requests to the lock nodes.

mod held;
mod request;
mod table;

use std::sync::Arc;
use std::time::Instant;

use redlock::{Guard, Redlock};
use tokio::task::JoinSet;

use self::request::LeaseRequester;
pub(super) use self::request::LeaseResponse;
pub(super) use self::table::Admission;
use self::table::LeaseTable;
use super::error::RepositoryError;
use crate::domain::operation::StockKey;
use crate::error_chain::chain;
use crate::metrics::RepositoryMetrics;
use crate::store::Store;

/// A record, and the result of the request for its lease.
pub(super) type KeyedLeaseResponse = (StockKey, LeaseResponse);

/// Takes and releases leases.
pub(super) struct LeaseKeeper {
    pub(super) table: LeaseTable,
    /// `None` if there is no lock manager, in which case no job asks for a lease.
    requester: Option<Arc<LeaseRequester>>,
    requests: JoinSet<KeyedLeaseResponse>,
}

impl LeaseKeeper {
    pub(super) fn new(
        store: Arc<Store>,
        redlock: Option<Redlock>,
        meters: RepositoryMetrics,
    ) -> Self {
        let requester = redlock.map(|redlock| LeaseRequester::new(store, redlock));
        Self {
            table: LeaseTable::new(meters),
            requester: requester.map(Arc::new),
            requests: JoinSet::new(),
        }
    }

    pub(super) fn takes_leases(&self) -> bool {
        self.requester.is_some()
    }

    /// Asks the lock nodes for the leases that the table wants.
    pub(super) fn request_wanted_leases(&mut self) {
        let Some(requester) = &self.requester else {
            return;
        };
        for wanted in self.table.take_wanted() {
            let requester = requester.clone();
            self.requests
                .spawn(async move { (wanted.key, requester.request(wanted).await) });
        }
    }

    /// Waits for the result of a lease request. Returns `None` if no request is in flight.
    /// Cancel-safe.
    pub(super) async fn next_response(&mut self) -> Option<KeyedLeaseResponse> {
        self.requests.join_next().await?.ok()
    }

    /// Returns the result of a finished lease request, without waiting.
    pub(super) fn try_next_response(&mut self) -> Option<KeyedLeaseResponse> {
        self.requests.try_join_next()?.ok()
    }

    /// Notes the result of a lease request in the table. Returns the response unless the lease was
    /// granted.
    pub(super) fn record_response(
        &mut self,
        key: StockKey,
        response: LeaseResponse,
    ) -> Option<LeaseResponse> {
        let now = Instant::now();
        match response {
            LeaseResponse::Granted(guard) => {
                let is_contended = guard.was_contended();
                self.table.store_granted(key, guard, is_contended, now);
                self.record_quorum_success(now);
                return None;
            }
            LeaseResponse::NoQuorum(ref error) => {
                if self.table.set_quorum(false, now) {
                    tracing::warn!(error = %chain(error), "the lock nodes have no quorum; changes will rely on row locks alone");
                }
            }
            LeaseResponse::HeldByInstance { .. }
            | LeaseResponse::Failed(RepositoryError::LockContended { .. }) => {
                self.record_quorum_success(now);
            }
            LeaseResponse::NoRecord | LeaseResponse::Failed(_) => {}
        }
        self.table.forget_request(key);
        Some(response)
    }

    fn record_quorum_success(&mut self, now: Instant) {
        if self.table.set_quorum(true, now) {
            tracing::info!("the lock nodes have a quorum again");
        }
    }

    /// Cancels the lease requests in flight, and releases all leases.
    pub(super) async fn release_all(&mut self) {
        self.requests.shutdown().await;
        let leases = self.table.take_all().into_iter();
        let releases: JoinSet<_> = leases.map(Guard::release).collect();
        releases.join_all().await;
    }
}
