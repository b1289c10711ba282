//! Decides where a request is carried out: in Redis, or in the database.

use crate::domain::hold::HoldState;
use crate::domain::hold_row::HoldRow;
use crate::domain::operation::Operation;
use crate::domain::request::{Change, MAX_ORDER_RECORDS, Request};
use crate::store::{Store, StoreError};

/// Where a request is carried out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Route {
    /// Redis takes the units, and the stream carries the request to the database.
    Redis,
    /// In the database, after the orders of its records were written. They stay resident.
    Database,
    /// In the database, after the residence of its records has ended.
    Released,
    /// The log has its id, so the database answers it and changes nothing.
    Logged,
}

impl Route {
    pub(super) async fn of(request: &Request, store: &Store) -> Result<Self, StoreError> {
        let route = Self::of_changes(request);
        if route == Self::Redis && request.order.is_some() {
            return Self::of_whole_lock(request, store).await;
        }
        Ok(route)
    }

    fn of_changes(request: &Request) -> Self {
        if request.customer().is_some() || !request.lines().is_empty() || request.supersedes() {
            return Self::Released;
        }
        if let Some(step) = request.step() {
            let is_noted = step.reason.is_some() || step.reference.is_some();
            return if is_noted || step.operation == Operation::Lock {
                Self::Released
            } else {
                Self::Database
            };
        }
        // Redis does not know the version of a record that has pending orders, and the stream has no place for notes.
        let fits_the_stream = |change: &Change| {
            change.operation == Operation::Lock
                && change.version.is_none()
                && change.note().is_none()
        };
        let ends_residence = |change: &Change| {
            matches!(change.operation, Operation::Lock | Operation::Reset)
                || change.note().is_some()
        };
        if request.changes.iter().all(fits_the_stream) {
            Self::Redis
        } else if request.changes.iter().any(ends_residence) {
            Self::Released
        } else {
            Self::Database
        }
    }

    /// The stream carries the lock of a whole order as a basket. So a lock that does more needs the database.
    async fn of_whole_lock(request: &Request, store: &Store) -> Result<Self, StoreError> {
        let holds = store.holds_for(request).await?;
        if holds.is_empty() {
            return Ok(Self::Redis);
        }
        // Redis does not know the id of a lock that needed the database.
        let id = std::slice::from_ref(&request.request_id);
        if !store.find_requests(id).await?.is_empty() {
            return Ok(Self::Logged);
        }
        let open = holds.iter().filter(|row| row.hold.state == HoldState::Open);
        let may_be_too_large = open.count() + request.changes.len() > MAX_ORDER_RECORDS;
        let needs_database = |row: &HoldRow| {
            let has_expired = row.hold.lapsed || row.hold.state == HoldState::Expired;
            has_expired || row.has_losses() || row.customer.is_some()
        };
        if may_be_too_large || holds.iter().any(needs_database) {
            return Ok(Self::Released);
        }
        Ok(Self::Redis)
    }
}
