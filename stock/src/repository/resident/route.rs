//! Decides where a request is applied: in Redis, or in the database.

use crate::domain::hold::HoldState;
use crate::domain::hold_row::HoldRow;
use crate::domain::note::Note;
use crate::domain::operation::Operation;
use crate::domain::request::{Change, MAX_ORDER_RECORDS, OrderKind, Request};
use crate::store::{Store, StoreError};

/// Where a request is applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Route {
    /// Redis takes the units, and the stream carries the request to the database.
    Redis,
    /// The request runs in the database once its records' pending orders are written. The records
    /// stay resident.
    Database,
    /// The request runs in the database once its records have been moved out of Redis.
    ReleaseFirst,
    /// The request's id is already in the log, so the database replays the response and changes
    /// nothing.
    Replay,
}

impl Route {
    pub(super) async fn choose(request: &Request, store: &Store) -> Result<Self, StoreError> {
        let Some(order) = &request.order else {
            return Ok(Self::for_changes(request));
        };
        Ok(match &order.kind {
            OrderKind::Lock { customer: None } => match Self::for_changes(request) {
                Self::Redis => Self::for_order_lock(request, store).await?,
                route => route,
            },
            OrderKind::Move { lines, .. } if lines.is_empty() && order.note == Note::default() => {
                Self::Database
            }
            _ => Self::ReleaseFirst,
        })
    }

    fn for_changes(request: &Request) -> Self {
        // Let Redis decide a change only if it locks units and has neither an expected version nor
        // a note. Redis does not know a record's next version while orders wait to be written, and
        // its queue of orders stores no notes.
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
            Self::ReleaseFirst
        } else {
            Self::Database
        }
    }

    /// Routes the lock of a whole order. The stream stores such a lock as a plain basket, so a lock
    /// that must do more than a basket has to run in the database.
    async fn for_order_lock(request: &Request, store: &Store) -> Result<Self, StoreError> {
        let holds = store.holds_for_request(request).await?;
        if holds.is_empty() {
            return Ok(Self::Redis);
        }
        // The order already has holds, so this request may be a retry of the lock that created
        // them. Look up its id in the database's log, because Redis does not know the id of a lock
        // that was applied in the database.
        let id = std::slice::from_ref(&request.request_id);
        if !store.find_requests(id).await?.is_empty() {
            return Ok(Self::Replay);
        }
        let open = holds.iter().filter(|row| row.hold.state == HoldState::Open);
        let may_be_too_large = open.count() + request.changes.len() > MAX_ORDER_RECORDS;
        let needs_database = |row: &HoldRow| {
            let has_expired = row.hold.lapsed || row.hold.state == HoldState::Expired;
            has_expired || row.has_lost_or_replaced_units() || row.customer.is_some()
        };
        if may_be_too_large || holds.iter().any(needs_database) {
            return Ok(Self::ReleaseFirst);
        }
        Ok(Self::Redis)
    }
}
