//! The databases themselves: servers, sessions, statements, URLs, migrations and backups.

pub(crate) mod backup;
pub(super) mod commits;
mod literals;
pub(super) mod lock;
pub(super) mod migrations;
pub(super) mod mysql;
pub(crate) mod options;
pub(super) mod pool;
pub(super) mod row;
pub(super) mod session;
pub(super) mod sqlite;
pub(super) mod statement;
pub(crate) mod url;

use std::io;
use std::time::Duration;

use crate::timing::DATABASE_RESPONSE_TIMEOUT;

/// How long to wait for a ping before replacing the connection.
const PING_TIMEOUT: Duration = Duration::from_secs(2);

/// Waits up to `limit` for the response. A timeout is reported as an I/O error, like a broken
/// connection.
async fn with_timeout<T>(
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
