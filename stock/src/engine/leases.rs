//! The leases of the commit loop: a table that decides, and tasks that ask the lock nodes.

mod request;
mod table;

use std::sync::Arc;

use redlock::{Guard, Redlock};
use tokio::task::JoinSet;

pub(super) use self::request::LeaseResponse;
use self::request::request_lease;
use self::table::LeaseTable;
use crate::metrics::Meters;
use crate::store::Store;

/// Takes and releases leases.
pub(super) struct LeaseKeeper {
    pub(super) table: LeaseTable,
    store: Arc<Store>,
    redlock: Redlock,
    requests: JoinSet<LeaseResponse>,
}

impl LeaseKeeper {
    pub(super) fn new(store: Arc<Store>, redlock: Redlock, meters: Meters) -> Self {
        Self {
            table: LeaseTable::new(meters),
            store,
            redlock,
            requests: JoinSet::new(),
        }
    }

    /// Asks the lock nodes for the leases that the table wants.
    pub(super) fn send_requests(&mut self) {
        for wanted in self.table.take_wanted() {
            let store = self.store.clone();
            let redlock = self.redlock.clone();
            self.requests
                .spawn(async move { request_lease(wanted, &store, &redlock).await });
        }
    }

    /// Waits for the end of a request. `None` if there is none. Cancel-safe.
    pub(super) async fn next_response(&mut self) -> Option<LeaseResponse> {
        self.requests.join_next().await?.ok()
    }

    /// The end of a request, if one has ended.
    pub(super) fn ready_response(&mut self) -> Option<LeaseResponse> {
        self.requests.try_join_next()?.ok()
    }

    /// Ends all requests, and releases all leases.
    pub(super) async fn release_all(&mut self) {
        self.requests.shutdown().await;
        let leases = self.table.take_all().into_iter();
        let releases: JoinSet<_> = leases.map(Guard::release).collect();
        releases.join_all().await;
    }
}
