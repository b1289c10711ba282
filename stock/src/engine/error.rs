//! The errors of repositories, grouped by what the caller can do about them.

use std::time::Duration;

use redis::RedisError;

use crate::domain::code::Code;
use crate::domain::operation::StockKey;
use crate::domain::request::{InvalidRequest, RequestId};
use crate::domain::unit_of_work::Rejection;
use crate::store::StoreError;
use crate::store::conflict::ConflictCause;

/// Why a request failed.
///
/// Nothing has changed, except perhaps after [`OutcomeUnknown`](Self::OutcomeUnknown) and
/// [`ResidentUnknown`](Self::ResidentUnknown). The same request, retried under its id, is applied
/// once.
#[derive(Debug, Clone, thiserror::Error)]
#[allow(missing_docs, reason = "the messages say it")]
pub enum RepositoryError {
    #[error(transparent)]
    Invalid(#[from] InvalidRequest),
    #[error(transparent)]
    Rejected(#[from] Rejection),
    #[error("the Redis server for resident records is unavailable")]
    ResidentUnavailable { source: RedisError },
    #[error("the outcome of request {request_id} is unknown: the response from Redis was lost")]
    ResidentUnknown {
        request_id: RequestId,
        source: RedisError,
    },
    /// Another program holds the record's lock. `retry_after` is the longest remaining time of the
    /// present lease.
    #[error("another program holds the lock on {key}")]
    LockContended {
        key: StockKey,
        retry_after: Duration,
    },
    #[error("the lease on {key} ended before the commit")]
    LeaseLost { key: StockKey },
    /// A newer lease has written the record, and the request could not get a lease with a larger
    /// fencing token.
    #[error("the lease on {key} has token {fence}, but the record has the larger token {stored}")]
    StaleFence {
        key: StockKey,
        fence: u64,
        stored: u64,
    },
    /// The queue is full, or the repository is closed.
    #[error("too many requests are already waiting")]
    Overloaded,
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("the outcome of request {request_id} is unknown: the response to the commit was lost")]
    OutcomeUnknown {
        request_id: RequestId,
        source: StoreError,
    },
}

impl From<ConflictCause> for RepositoryError {
    fn from(cause: ConflictCause) -> Self {
        Self::Store(cause.into())
    }
}

impl RepositoryError {
    /// The id of the request, if its outcome is unknown.
    pub(crate) fn request_id(&self) -> Option<&RequestId> {
        match self {
            Self::OutcomeUnknown { request_id, .. } | Self::ResidentUnknown { request_id, .. } => {
                Some(request_id)
            }
            _ => None,
        }
    }

    /// The code of this error.
    #[must_use]
    pub fn code(&self) -> Code {
        match self {
            Self::Invalid(error) => error.code(),
            Self::Rejected(error) => error.code(),
            Self::ResidentUnavailable { .. } => Code::ResidentUnavailable,
            Self::LockContended { .. } => Code::LockContended,
            Self::LeaseLost { .. } => Code::LeaseLost,
            Self::StaleFence { .. } => Code::StaleFence,
            Self::Overloaded => Code::Overloaded,
            Self::Store(error) => error.code(),
            Self::OutcomeUnknown { .. } | Self::ResidentUnknown { .. } => Code::OutcomeUnknown,
        }
    }
}
