//! One transaction. Each table adds its own methods.

use std::time::SystemTime;

use super::StoreError;
use super::conflict::ConflictCause;
use super::db::row::Row;
use super::db::session::Session;
use super::db::statement::Statement;
use crate::error_chain::chain;

/// A transaction that writes. It is rolled back if it is dropped.
///
/// All arguments are sorted by record, so two transactions cannot deadlock.
#[derive(Debug)]
pub struct Transaction {
    pub(super) session: Session,
    /// The database's time, if it was read after the rows were locked. Expiry times count from it.
    pub(super) clock: Option<SystemTime>,
}

impl Transaction {
    pub(super) fn new(session: Session) -> Self {
        let clock = None;
        Self { session, clock }
    }

    /// Commits the transaction. After [`StoreError::Unknown`], its changes may or may not have been
    /// written. After any other error, nothing was written.
    pub async fn commit(self) -> Result<(), StoreError> {
        self.commit_after_checks(&[]).await
    }

    /// Like [`commit`](Self::commit), but first runs `checks` in the same round trip. A check
    /// signals failure with a duplicate key error.
    pub(super) async fn commit_after_checks(
        self,
        checks: &[Statement<'_>],
    ) -> Result<(), StoreError> {
        let committed = self.session.run_and_commit(checks).await;
        committed.map_err(|error| match error {
            StoreError::Conflict(_) | StoreError::ReadOnly(_) | StoreError::Full(_) => error,
            error if error.is_unique_violation() => ConflictCause::RowChanged.into(),
            // The database user lacks a privilege. COMMIT needs none, so one of `checks` was
            // denied, and the server has skipped the COMMIT after it. So report a definite failure,
            // not an unknown outcome.
            error if error.is_missing_privilege() => error,
            error => StoreError::Unknown(Box::new(error)),
        })
    }

    /// Rolls the transaction back, and waits for that to finish so that no lock outlives the call.
    /// If the database does not respond, this stops waiting, and the database rolls back by itself
    /// later.
    pub async fn rollback(self) {
        // Only log a failure, because the connection is then closed, which also rolls the
        // transaction back.
        if let Err(error) = self.session.rollback().await {
            tracing::debug!(error = %chain(&error), "failed to roll back a transaction; closing its connection instead");
        }
    }

    /// Runs a query, and converts each row of the result with `read`.
    pub(super) async fn query_rows<T>(
        &mut self,
        statement: Statement<'_>,
        read: fn(&Row) -> Result<T, StoreError>,
    ) -> Result<Vec<T>, StoreError> {
        let rows = self.session.fetch_all(statement).await?;
        rows.iter().map(read).collect()
    }

    /// Executes statements in one round trip, up to the first that fails.
    pub(super) async fn execute_all(
        &mut self,
        statements: impl IntoIterator<Item = Statement<'_>>,
    ) -> Result<(), StoreError> {
        let statements = Vec::from_iter(statements);
        self.session.run(&statements).await.map(drop)
    }
}
