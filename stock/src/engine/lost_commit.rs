//! Finds out whether a COMMIT succeeded after its response was lost.

use std::time::Duration;

use crate::domain::log::LogEntry;
use crate::domain::operation::StockKey;
use crate::domain::record::RowWrite;
use crate::error_chain::chain;
use crate::store::{Store, StoreError};

/// How long to keep searching the log before reporting the outcome as unknown.
const LOG_SEARCH_TIMEOUT: Duration = Duration::from_secs(5);

/// The pause before the second search of the log. It grows with each search.
const INITIAL_LOG_SEARCH_RETRY_DELAY: Duration = Duration::from_millis(5);

/// Returns whether the transaction that wrote these entries was committed. `None` if the database
/// does not respond in time.
///
/// `entries` must be sorted by record and version. Each attempt locks the row of one entry. If
/// another transaction keeps that row locked, the next attempt takes the next entry.
pub(super) async fn check_if_committed(
    store: &Store,
    entries: &[LogEntry],
    commit_error: &StoreError,
) -> Option<bool> {
    // Compare without the notes. They are free text, and if the database returned one in another
    // form, a committed transaction would look as if it had been rolled back.
    let entries = entries.iter().cloned().map(LogEntry::without_notes);
    let entries: Vec<_> = entries.collect();
    tracing::warn!(
        error = %chain(commit_error),
        entries = entries.len(),
        "the response to a commit was lost; looking for its entries in the change log"
    );
    let found = async {
        for (attempt, entry) in (1..).zip(entries.iter().cycle()) {
            match are_all_logged(store, &entries, entry.key).await {
                Ok(are_logged) => return Some(are_logged),
                Err(error) => {
                    tracing::debug!(error = %chain(&error), attempt, "cannot tell yet whether the commit succeeded");
                }
            }
            tokio::time::sleep(INITIAL_LOG_SEARCH_RETRY_DELAY * attempt.min(10)).await;
        }
        None
    };
    tokio::time::timeout(LOG_SEARCH_TIMEOUT, found)
        .await
        .ok()
        .flatten()
}

/// Returns whether all entries are in the log. Finding one is not enough, because after a rollback
/// another instance may have applied that entry's request and written the same entry.
///
/// The lost transaction had written all its rows before COMMIT was sent. MySQL and MariaDB keep
/// these rows locked until the transaction has ended, and release them only after others can see
/// what was committed. A server that was killed locks them again on restart, until it has committed
/// or rolled back the transaction. So any transaction that manages to lock one of the rows sees the
/// outcome. SQLite has a single lock for the whole file.
async fn are_all_logged(
    store: &Store,
    entries: &[LogEntry],
    key: StockKey,
) -> Result<bool, StoreError> {
    let mut transaction = store.begin().await?;
    let rows = transaction.lock_rows(&[key]).await?;
    let firsts = entries.iter().filter(|entry| entry.position == 0);
    let ids: Vec<_> = firsts.map(|entry| entry.request_id.clone()).collect();
    let found = transaction.find_requests(&ids).await?.into_iter();
    let mut found: Vec<_> = found.map(LogEntry::without_notes).collect();
    found.sort_unstable_by_key(|entry| (entry.key, entry.version));
    // Rewrite the row unchanged and commit, before trusting the log entries that were found. The
    // earlier COMMIT, whose response was lost, can be visible before it is on disk. Commits reach
    // the disk in order, so when this commit returns, the earlier one is durable too.
    let touched: Vec<_> = rows.iter().map(|row| RowWrite::new(row, *row)).collect();
    transaction.write(&touched).await?;
    transaction.commit().await?;
    Ok(found == entries)
}
