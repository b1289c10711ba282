//! The outcome of a COMMIT whose answer was lost.

use std::time::Duration;

use super::batch::pause;
use crate::domain::log::LogEntry;
use crate::domain::record::RowWrite;
use crate::store::{Store, StoreError};

/// Time limit for finding the outcome. After that it is unknown.
const PATIENCE: Duration = Duration::from_secs(5);

/// Returns whether the transaction that wrote these entries was committed. `None` if the database does not answer in
/// time.
///
/// All entries were written together, so one of them is enough. The next one is tried if another writer has its row.
pub(super) async fn find_commit(store: &Store, entries: &[LogEntry]) -> Option<bool> {
    tracing::warn!(entries = entries.len(), "the answer to a commit was lost; checking the change log");
    let found = async {
        for (attempt, entry) in (1..).zip(entries.iter().cycle()) {
            match is_logged(store, entry).await {
                Ok(is_logged) => return Some(is_logged),
                Err(error) => tracing::debug!(%error, attempt, "the outcome is not known yet"),
            }
            pause(attempt).await;
        }
        None
    };
    tokio::time::timeout(PATIENCE, found).await.ok().flatten()
}

/// Returns whether this entry is in the log.
///
/// The lost transaction had written all its rows before COMMIT was sent. MySQL and MariaDB keep these rows locked until
/// the transaction has ended, and release them only after others can see what was committed. A killed server locks them
/// again until it has decided. So a transaction that has locked one of the rows sees the outcome. SQLite has a single
/// lock for the whole file.
async fn is_logged(store: &Store, entry: &LogEntry) -> Result<bool, StoreError> {
    let mut transaction = store.begin().await?;
    let rows = transaction.lock_rows(&[entry.key]).await?;
    let found = transaction.find_requests(std::slice::from_ref(&entry.request_id)).await?;
    // The lost commit may be visible a moment before it is on disk. A commit of our own reaches the disk later.
    let touched: Vec<_> = rows.iter().map(|row| RowWrite::new(row, *row)).collect();
    transaction.write(&touched).await?;
    transaction.commit().await?;
    Ok(found.contains(entry))
}
