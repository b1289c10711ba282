//! The result of a job.

use super::error::RepositoryError;
use crate::domain::operation::StockKey;
use crate::domain::record::StockRecord;
use crate::domain::request::OrderId;
use crate::domain::unit_of_work::{FullAnswer, Rejected, Rejection};
use crate::store::conflict::Cause;

/// The records after a job was applied, or the reason why it failed.
pub(crate) type JobResult = Result<FullAnswer, JobError>;

/// Why a job failed. Other crates see a [`RepositoryError`] instead and cannot name this type, so
/// it is free to gain variants.
#[derive(Debug, Clone)]
pub enum JobError {
    /// The stock does not allow the request.
    Rejected {
        /// The cause.
        rejection: Rejection,
        /// The index of the rejected change, if a single change has caused the rejection.
        line: Option<usize>,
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
    pub(crate) fn rejected(rejected: Rejected, records: Vec<StockRecord>) -> Self {
        match rejected.rejection {
            Rejection::OrderChanged { order_id, keys } => Self::NeedsRows { order_id, keys },
            rejection => Self::Rejected {
                rejection,
                line: rejected.line,
                records,
            },
        }
    }

    /// Converts this error into the one that other crates see.
    pub(crate) fn into_error(self) -> RepositoryError {
        match self {
            Self::Rejected { rejection, .. } => rejection.into(),
            Self::NeedsRows { order_id, keys } => Rejection::OrderChanged { order_id, keys }.into(),
            Self::OtherFence(_) => Cause::RowChanged.into(),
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
