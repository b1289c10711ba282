//! The leases of the commit loop: a table that decides, and tasks that ask the lock nodes.

mod held;
mod request;
mod table;

use std::sync::Arc;
use std::time::Instant;

use redlock::{Guard, Redlock};
use tokio::task::JoinSet;

use self::request::{LeaseResponse, request_lease};
pub(super) use self::table::Admission;
use self::table::LeaseTable;
use super::error::RepositoryError;
use crate::domain::operation::StockKey;
use crate::metrics::Meters;
use crate::store::Store;

/// The end of the request for the lease of a record.
pub(super) type Response = (StockKey, LeaseResponse);

/// Takes and releases leases.
pub(super) struct LeaseKeeper {
    pub(super) table: LeaseTable,
    store: Arc<Store>,
    /// Without a lock manager, no job asks for a lease.
    redlock: Option<Redlock>,
    requests: JoinSet<Response>,
}

impl LeaseKeeper {
    pub(super) fn new(store: Arc<Store>, redlock: Option<Redlock>, meters: Meters) -> Self {
        Self {
            table: LeaseTable::new(meters),
            store,
            redlock,
            requests: JoinSet::new(),
        }
    }

    pub(super) fn takes_leases(&self) -> bool {
        self.redlock.is_some()
    }

    /// Asks the lock nodes for the leases that the table wants.
    pub(super) fn send_requests(&mut self) {
        let Some(redlock) = &self.redlock else {
            return;
        };
        for wanted in self.table.take_wanted() {
            let store = self.store.clone();
            let redlock = redlock.clone();
            self.requests
                .spawn(async move { (wanted.key, request_lease(wanted, &store, &redlock).await) });
        }
    }

    /// Waits for the end of a request. `None` if there is none. Cancel-safe.
    pub(super) async fn next_response(&mut self) -> Option<Response> {
        self.requests.join_next().await?.ok()
    }

    /// The end of a request, if one has ended.
    pub(super) fn ready_response(&mut self) -> Option<Response> {
        self.requests.try_join_next()?.ok()
    }

    /// Notes the end of a request in the table. An error is for the jobs that need the lease.
    pub(super) fn accept(&mut self, (key, response): Response) -> Result<(), RepositoryError> {
        let now = Instant::now();
        match response {
            LeaseResponse::Granted(guard) => {
                let is_contended = guard.was_contended();
                self.table.grant(key, guard, is_contended, now);
                self.note_quorum(now);
            }
            LeaseResponse::WrittenBy(owner) => {
                self.table.found_writer(key, owner, now);
                self.note_quorum(now);
            }
            LeaseResponse::NoQuorum(error) => {
                self.table.refuse(key);
                if self.table.set_quorum(false, now) {
                    tracing::warn!(%error, "the lock nodes have no quorum; changes go on under row locks");
                }
            }
            LeaseResponse::Refused(error) => {
                self.table.refuse(key);
                if matches!(error, RepositoryError::LockContended { .. }) {
                    self.note_quorum(now);
                }
                return Err(error);
            }
        }
        Ok(())
    }

    fn note_quorum(&mut self, now: Instant) {
        if self.table.set_quorum(true, now) {
            tracing::info!("the lock nodes have a quorum again");
        }
    }

    /// Ends all requests, and releases all leases.
    pub(super) async fn release_all(&mut self) {
        self.requests.shutdown().await;
        let leases = self.table.take_all().into_iter();
        let releases: JoinSet<_> = leases.map(Guard::release).collect();
        releases.join_all().await;
    }
}
