//! A request on its way to the database, and the result that comes back.

use std::sync::Arc;
use std::time::Instant;

use super::error::RepositoryError;
use super::waits::Waits;
use crate::domain::operation::StockKey;
use crate::domain::record::StockRecord;
use crate::domain::request::{OrderId, Request, ResidentAccess};
use crate::domain::unit_of_work::rejection::LineShortage;
use crate::domain::unit_of_work::{Answer, Rejection, RejectionWithLine};
use crate::store::conflict::ConflictCause;

/// A request plus the context that each layer needs to run it.
#[derive(Debug, Clone)]
pub struct Job {
    /// What to apply.
    pub request: Arc<Request>,
    /// The records whose rows the job locks: sorted, without duplicates.
    pub(crate) keys: Vec<StockKey>,
    pub(crate) arrived: Instant,
    /// The record whose lease the job needs. `None` for a job that relies on row locks alone.
    pub(crate) lease: Option<StockKey>,
    /// Set if another instance has sent the job.
    pub(crate) forwarded: Option<ForwardingConditions>,
    pub(crate) waits: Waits,
}

/// The conditions under which a forwarded job may commit. If a condition fails, the job goes back
/// to its sender.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ForwardingConditions {
    /// The value that the forwarding fence must have at the commit.
    pub(crate) fence: u64,
    /// The transaction must begin before this time.
    pub(crate) deadline: Instant,
}

impl Job {
    /// Creates a job, and decides whether it asks for a lease. A change to a single record asks for
    /// that record's lease. Baskets rely on row locks instead. Changes to resident records take no
    /// lease either, so that a killed instance does not delay the others.
    pub(crate) fn new(request: Request) -> Self {
        let keys = request.keys();
        let lease = match keys[..] {
            [key] if request.resident_access == ResidentAccess::Denied => Some(key),
            _ => None,
        };
        let request = Arc::new(request);
        let waits = Waits::current();
        waits.set_request(&request);
        waits.set_record(keys.first().copied());
        Self {
            request,
            keys,
            arrived: Instant::now(),
            lease,
            forwarded: None,
            waits,
        }
    }

    /// Estimates how many changes the job adds to a transaction. For a whole order, the exact
    /// number depends on holds that are not read yet.
    pub(crate) fn estimated_changes(&self) -> usize {
        let lines = self.request.changes.len() + self.request.lines().len();
        lines.max(self.keys.len())
    }
}

/// The records after a job was applied, or the reason why it failed.
pub type JobResult = Result<Answer, JobError>;

/// Why a job failed, with the details that the layers above need to retry it or update a cache.
#[derive(Debug, Clone)]
pub enum JobError {
    /// The stock does not allow the request.
    Rejected {
        /// The cause.
        rejection: Rejection,
        /// The index of the rejected change, if a single change has caused the rejection.
        line: Option<usize>,
        /// If that change is a short line of an order's lock: the later lines that are short too.
        further_shortages: Box<[LineShortage]>,
        /// The committed records of the job, at least as new as the rejection. Empty if they are
        /// not known.
        records: Vec<StockRecord>,
    },
    /// A request for a whole order must be retried with the rows of these records locked as well.
    NeedsRows {
        /// The order.
        order_id: OrderId,
        /// The records of its holds.
        keys: Vec<StockKey>,
    },
    /// A forwarded job was not applied, because it named a different value of the forwarding fence.
    /// Contains the current value.
    OtherFence(u64),
    /// The request is invalid, or a server has failed.
    Error(RepositoryError),
}

impl JobError {
    /// Converts a rejection into a job error. `records` are the job's records at the time of the
    /// rejection.
    pub(crate) fn rejected(rejected: RejectionWithLine, records: Vec<StockRecord>) -> Self {
        match rejected.rejection {
            Rejection::OrderChanged { order_id, keys } => Self::NeedsRows { order_id, keys },
            rejection => Self::Rejected {
                rejection,
                line: rejected.line,
                further_shortages: rejected.further_shortages,
                records,
            },
        }
    }

    /// Drops the details.
    pub(crate) fn into_repository_error(self) -> RepositoryError {
        match self {
            Self::Rejected { rejection, .. } => rejection.into(),
            Self::NeedsRows { order_id, keys } => Rejection::OrderChanged { order_id, keys }.into(),
            Self::OtherFence(_) => ConflictCause::RowChanged.into(),
            Self::Error(error) => error,
        }
    }
}

impl<E: Into<RepositoryError>> From<E> for JobError {
    fn from(error: E) -> Self {
        match error.into() {
            RepositoryError::Rejected(rejection) => Self::rejected(rejection.into(), Vec::new()),
            error => Self::Error(error),
        }
    }
}
