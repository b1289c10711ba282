//! How long the store waits for the database.

use std::io;
use std::time::Duration;

pub(super) use crate::timing::DATABASE_TIMEOUT;

/// How long a ping is awaited. Then the connection is replaced.
pub(super) const PING_TIMEOUT: Duration = Duration::from_secs(2);

/// The response, if it comes within `limit`. Otherwise an error like that of a broken connection.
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
