//! A lock that the database server holds for one connection.

use sqlx::Connection as _;
use sqlx::mysql::MySqlConnection;

use crate::error_chain::chain;

/// A lock that only one instance can hold at a time: see `Store::expiry_lock`. It is
/// released when its connection closes, including on drop.
#[derive(Debug)]
pub struct DatabaseLock(pub(in crate::store) Option<MySqlConnection>);

impl DatabaseLock {
    /// Releases the lock.
    pub async fn release(self) {
        if let Some(connection) = self.0
            && let Err(error) = connection.close().await
        {
            tracing::debug!(error = %chain(&error), "cannot close the connection that holds a database lock");
        }
    }
}
