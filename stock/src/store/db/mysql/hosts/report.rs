//! Reads what the choice of a host depends on: its role, whether it replicates, and which changes
//! it has.

use sqlx::mysql::{MySqlConnection, MySqlRow};
use sqlx::{AssertSqlSafe, Executor as _, Row as _};

use crate::domain::request::RequestId;
use crate::store::db::commits::EntryId;
use crate::store::db::mysql::status::{Role, ServerStatus};
use crate::store::db::mysql::topology::parse_variables;
use crate::timing::select_within;

/// On MariaDB, counts the threads that apply replicated changes, which keep running while the
/// primary is down. On MySQL, returns no row.
const SHOW_MARIADB_REPLICATION_APPLIERS: &str = "SHOW GLOBAL STATUS LIKE 'Slaves_running'";

/// Finds MySQL's running replication appliers. This needs an optional grant.
const SELECT_MYSQL_REPLICATION_APPLIERS: &str =
    "SELECT 1 FROM performance_schema.replication_applier_status WHERE SERVICE_STATE = 'ON'";

/// Identifies the running server process. A UUID ends with a random number that the server picks
/// after each start, followed by the machine's hardware address.
const SELECT_SERVER_PROCESS_IDENTITY: &str = "SELECT RIGHT(UUID(), 17)";

/// Each read of the log has a time limit, so that a host with a locked table does not count as
/// silent.
const SELECT_ENTRY_IDS: &str = concat!(
    select_within!(short),
    "stock_id, version, request_id FROM product_stock_logs"
);

const SELECT_RECORD_IDS: &str = concat!(select_within!(short), "id FROM product_stocks");

/// The response of a host to a check.
#[derive(Debug, Clone)]
pub(super) struct HostReport {
    pub(super) status: ServerStatus,
    /// See [`SELECT_SERVER_PROCESS_IDENTITY`]. `None` for a Galera node.
    pub(super) process: Option<String>,
    pub(super) replication: Replication,
    /// `None` if the log was not read, or cannot be read now.
    pub(super) log: Option<LogReport>,
}

/// Hosts with the same origin have the same changes, so they can take writes side by side. They are
/// nodes of one Galera cluster, or two addresses of one running server.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct WriteOrigin {
    pub(super) name: String,
    process: Option<String>,
}

/// Whether a host that takes writes also applies the changes of another server.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Replication {
    Running,
    Stopped,
    /// The database user cannot see the replication state, the host takes no writes, or it is a
    /// Galera node.
    #[default]
    Unknown,
}

/// What a host has in its log.
#[derive(Debug, Clone, Default)]
pub(super) struct LogReport {
    pub(super) newest: Option<EntryId>,
    /// The wanted entries that the host either has or has pruned, stopping at the first one that
    /// it lacks.
    pub(super) found: Vec<EntryId>,
    /// Whether it lacks a wanted entry.
    pub(super) is_incomplete: bool,
}

impl HostReport {
    /// Reads everything except the log.
    pub(super) async fn read_without_log(
        connection: &mut MySqlConnection,
    ) -> Result<Self, sqlx::Error> {
        let status = ServerStatus::read(connection).await?;
        let process = if status.is_galera {
            None
        } else {
            Some(
                connection
                    .fetch_one(SELECT_SERVER_PROCESS_IDENTITY)
                    .await?
                    .try_get_unchecked(0)?,
            )
        };
        let replication = if status.role == Role::Writer && !status.is_galera {
            none_if_rejected(read_replication(connection, &status).await)?
        } else {
            None
        };
        Ok(Self {
            status,
            process,
            replication: replication.unwrap_or_default(),
            log: None,
        })
    }

    pub(super) fn origin(&self) -> WriteOrigin {
        WriteOrigin {
            name: self.status.name.clone(),
            process: self.process.clone(),
        }
    }

    /// Reads the newest log entry, and looks for the `wanted` ones.
    ///
    /// NOTE: read the log after the status. Only then is the newest entry of a primary that has
    /// turned read-only certain to be its last.
    pub(super) async fn read_log(
        &mut self,
        connection: &mut MySqlConnection,
        wanted: &[EntryId],
    ) -> Result<(), sqlx::Error> {
        // A `SELECT` on Galera waits for the other nodes, which all have the same changes anyway.
        if !self.status.is_galera || !wanted.is_empty() {
            self.log = none_if_rejected(LogReport::read(connection, wanted).await)?;
        }
        Ok(())
    }
}

async fn read_replication(
    connection: &mut MySqlConnection,
    status: &ServerStatus,
) -> Result<Replication, sqlx::Error> {
    // A member of a group always applies the group's changes. It takes writes because it was
    // elected.
    if status.group.is_some() {
        return Ok(Replication::Stopped);
    }
    let counts = parse_variables(
        &connection
            .fetch_all(SHOW_MARIADB_REPLICATION_APPLIERS)
            .await?,
    )?;
    let is_running = match counts.values().next() {
        Some(appliers) => appliers != "0",
        None => !connection
            .fetch_all(SELECT_MYSQL_REPLICATION_APPLIERS)
            .await?
            .is_empty(),
    };
    Ok(if is_running {
        Replication::Running
    } else {
        Replication::Stopped
    })
}

impl LogReport {
    async fn read(
        connection: &mut MySqlConnection,
        wanted: &[EntryId],
    ) -> Result<Self, sqlx::Error> {
        let newest = select_entry_ids(connection, "ORDER BY id DESC LIMIT 1")
            .await?
            .pop();
        let found = find_entries_until_first_missing(connection, wanted).await?;
        Ok(Self {
            newest,
            is_incomplete: found.len() < wanted.len(),
            found,
        })
    }
}

/// Returns [`LogReport::found`]. The search stops at the first missing entry, because each missing
/// entry costs an extra query.
async fn find_entries_until_first_missing(
    connection: &mut MySqlConnection,
    wanted: &[EntryId],
) -> Result<Vec<EntryId>, sqlx::Error> {
    if wanted.is_empty() {
        return Ok(Vec::new());
    }
    let is_wanted = |entry: &EntryId| {
        format!(
            "(stock_id = {} AND version = {})",
            entry.stock_id, entry.version
        )
    };
    let conditions = Vec::from_iter(wanted.iter().map(is_wanted)).join(" OR ");
    let logged = select_entry_ids(connection, &format!("WHERE {conditions}")).await?;
    let mut found = Vec::new();
    for entry in wanted {
        let mut logged = logged.iter();
        let same_version =
            logged.find(|other| (other.stock_id, other.version) == (entry.stock_id, entry.version));
        let is_found = match same_version {
            Some(logged) => logged == entry,
            None => was_pruned(connection, entry).await?,
        };
        if !is_found {
            break;
        }
        found.push(entry.clone());
    }
    Ok(found)
}

async fn was_pruned(
    connection: &mut MySqlConnection,
    entry: &EntryId,
) -> Result<bool, sqlx::Error> {
    let (id, version) = (entry.stock_id, entry.version);
    let text = format!("{SELECT_RECORD_IDS} WHERE id = {id} AND pruned_version >= {version}");
    Ok(!connection.fetch_all(AssertSqlSafe(text)).await?.is_empty())
}

async fn select_entry_ids(
    connection: &mut MySqlConnection,
    rest: &str,
) -> Result<Vec<EntryId>, sqlx::Error> {
    let text = format!("{SELECT_ENTRY_IDS} {rest}");
    let rows = connection.fetch_all(AssertSqlSafe(text)).await?;
    rows.iter().map(parse_entry_id).collect()
}

fn parse_entry_id(row: &MySqlRow) -> Result<EntryId, sqlx::Error> {
    Ok(EntryId {
        stock_id: row.try_get_unchecked(0)?,
        version: row.try_get_unchecked(1)?,
        request_id: RequestId::new_unchecked(row.try_get_unchecked(2)?),
    })
}

/// Returns `None` if the server has responded with an error, such as a missing grant or a time
/// limit.
fn none_if_rejected<T>(result: Result<T, sqlx::Error>) -> Result<Option<T>, sqlx::Error> {
    match result {
        Err(sqlx::Error::Database(_)) => Ok(None),
        result => result.map(Some),
    }
}
