//! How long the store waits for the database.

use std::io;
use std::time::Duration;

pub(super) use crate::timing::DATABASE_TIMEOUT;

/// How long to wait for a ping before replacing the connection.
pub(super) const PING_TIMEOUT: Duration = Duration::from_secs(2);

/// Waits up to `limit` for the response. A timeout is reported as an I/O error, like a broken
/// connection.
pub(super) async fn with_timeout<T>(
    limit: Duration,
    response: impl Future<Output = Result<T, sqlx::Error>>,
) -> Result<T, sqlx::Error> {
    match tokio::time::timeout(limit, response).await {
        Ok(response) => response,
        Err(_) => Err(io::Error::new(
            io::ErrorKind::TimedOut,
            format!("no response within {limit:?}"),
        )
        .into()),
    }
}
