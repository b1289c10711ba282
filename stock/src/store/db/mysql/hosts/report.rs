//! Reads what the choice of a host depends on: its role, and which server process it is.

use sqlx::mysql::MySqlConnection;
use sqlx::{Executor as _, Row as _};

use crate::store::db::mysql::status::ServerStatus;

/// Identifies the running server process. A UUID ends with a random number that the server picks
/// after each start, followed by the machine's hardware address.
const SELECT_SERVER_PROCESS_IDENTITY: &str = "SELECT RIGHT(UUID(), 17)";

/// The response of a host to a check.
#[derive(Debug, Clone)]
pub(super) struct HostReport {
    pub(super) status: ServerStatus,
    /// See [`SELECT_SERVER_PROCESS_IDENTITY`]. `None` for a Galera node.
    pub(super) process: Option<String>,
}

impl HostReport {
    /// NOTE: this must read none of the shop's tables. A backup's lock would hold such a read, and
    /// so does a group's new primary until it has applied its backlog.
    pub(super) async fn read(connection: &mut MySqlConnection) -> Result<Self, sqlx::Error> {
        let status = ServerStatus::read(connection).await?;
        let process = if status.is_galera {
            None
        } else {
            let row = connection.fetch_one(SELECT_SERVER_PROCESS_IDENTITY).await?;
            Some(row.try_get_unchecked(0)?)
        };
        Ok(Self { status, process })
    }

    /// Whether both reports come from one server process, or from nodes of one Galera cluster. Such
    /// hosts have the same changes, so they can take writes side by side.
    pub(super) fn has_same_origin(&self, other: &Self) -> bool {
        self.status.name == other.status.name && self.process == other.process
    }
}
