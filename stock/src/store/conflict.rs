//! Conflicts that this program detects itself, rather than ones that the database reports.

use std::sync::Arc;

use super::error::StoreError;

/// The source of a [`StoreError::Conflict`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ConflictCause {
    #[error("another writer has changed a row since it was read")]
    RowChanged,
    #[error("a row that existed a moment ago is missing")]
    RowMissing,
    #[error("other writers are holding locks on the request's rows")]
    RowsLocked,
    #[error("the request timed out waiting for its lease or its row locks")]
    NotStartedInTime,
    #[error("another writer has created one of the records or SKUs, or has taken one of the ids")]
    CreatedMeanwhile,
    #[error("a lease ended before the commit")]
    LeaseLost,
    #[error("the connection broke during the commit, and the transaction was rolled back")]
    CommitLost,
    #[error("a resident record is being loaded or released")]
    ResidenceChanged,
    #[error("another request with this id may still be running")]
    IdInUse,
}

impl From<ConflictCause> for StoreError {
    fn from(cause: ConflictCause) -> Self {
        // `Conflict` can only carry an sqlx error, so wrap the text in one. Use `InvalidArgument`,
        // because only that variant displays its text unchanged.
        let source = sqlx::Error::InvalidArgument(cause.to_string());
        Self::Conflict(Some(Arc::new(source)))
    }
}
