//! Who a server is, and whether it takes writes.

use std::collections::HashMap;

use sqlx::mysql::MySqlConnection;
use sqlx::{Executor as _, Row as _};

use super::topology::parse_variables;

/// A statement that fails on a read-only server, which then skips the statements sent after it. It
/// is needed because `read_only` does not apply to an administrator, whose write to a replica can
/// break replication.
///
/// `SIGNAL` needs a stored program to be conditional, so the statement overflows the largest
/// integer instead, and `StoreError` recognizes that error. The variable is a number or a word,
/// depending on the version.
pub(in crate::store) const FAIL_IF_READ_ONLY: &str =
    "SELECT ~0 + (CONCAT(@@read_only) NOT IN ('0', 'OFF'))";

/// Each server has only some of these variables. Unlike `SELECT`, `SHOW` does not wait for other
/// nodes of Galera.
const SHOW_STATUS_VARIABLES: &str = "SHOW VARIABLES WHERE Variable_name IN
    ('read_only', 'innodb_read_only', 'wsrep_on', 'server_uuid', 'hostname', 'port', 'server_id',
    'group_replication_group_name')";

const SHOW_GALERA_STATUS: &str = "SHOW STATUS WHERE Variable_name IN
    ('wsrep_cluster_state_uuid', 'wsrep_cluster_status', 'wsrep_local_state_comment', 'wsrep_ready')";

const SELECT_GROUP_MEMBER_STATES: &str =
    "SELECT MEMBER_STATE FROM performance_schema.replication_group_members";

/// What a server says about itself at one moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ServerStatus {
    pub(super) role: Role,
    /// The name of the server, or of its Galera cluster. It survives a restart, but a copy of the
    /// server's disk can have it too.
    pub(super) name: String,
    /// The name of the server's group, if it uses Group Replication.
    pub(super) group: Option<String>,
    /// Whether the server is writable, and reaches most of its group. The name alone does not show
    /// that it has joined, and the list needs a grant.
    pub(super) is_in_group: bool,
    pub(super) is_galera: bool,
    /// Whether the server is a Galera node that is sending its state to another node, or catching
    /// up after such a transfer. Its sessions wait for changes that it has not applied yet, so its
    /// results are correct but may be slow.
    pub(super) is_donor: bool,
}

/// What a server can be used for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Writer,
    ReadOnly,
    /// A Galera node that is joining, or is cut off from the majority.
    NotSynced,
}

impl ServerStatus {
    pub(super) async fn read(connection: &mut MySqlConnection) -> Result<Self, sqlx::Error> {
        let mut found = parse_variables(&connection.fetch_all(SHOW_STATUS_VARIABLES).await?)?;
        let is_galera = found.get("wsrep_on").is_some_and(|value| value == "ON");
        if is_galera {
            found.extend(parse_variables(
                &connection.fetch_all(SHOW_GALERA_STATUS).await?,
            )?);
        }
        let value = |name: &str| found.get(name).map(String::as_str);
        let is_on = |name: &str| value(name).is_some_and(|value| value != "OFF");
        let group = value("group_replication_group_name").filter(|name| !name.is_empty());
        let state = value("wsrep_local_state_comment");
        let is_donor = matches!(state, Some("Donor/Desynced" | "Joined")) && is_on("wsrep_ready");
        let is_in_service = value("wsrep_cluster_status") == Some("Primary")
            && (state == Some("Synced") || is_donor);
        let is_set_read_only = is_on("read_only") || is_on("innodb_read_only");
        let has_majority = match group {
            Some(_) if !is_set_read_only => has_replication_group_majority(connection).await?,
            _ => None,
        };
        let is_read_only = is_set_read_only || has_majority == Some(false);
        let role = if is_galera && !is_in_service {
            Role::NotSynced
        } else if is_read_only {
            Role::ReadOnly
        } else {
            Role::Writer
        };
        let cluster = value("wsrep_cluster_state_uuid").map(str::to_owned);
        Ok(Self {
            role,
            name: cluster.unwrap_or_else(|| server_name(&found)),
            group: group.map(str::to_owned),
            is_in_group: has_majority == Some(true),
            is_galera,
            is_donor,
        })
    }
}

/// Derives a server's name from its variables. Only MySQL has a UUID. Otherwise the name includes
/// the port and the server id, because cloned machines can share a host name.
pub(super) fn server_name(variables: &HashMap<String, String>) -> String {
    let value = |name: &str| variables.get(name).map_or("", String::as_str);
    match value("server_uuid") {
        "" => format!(
            "{}:{}#{}",
            value("hostname"),
            value("port"),
            value("server_id")
        ),
        uuid => uuid.to_owned(),
    }
}

/// Whether a member has joined its group, and reaches most of it. Returns `None` if the database
/// user is not allowed to list the members.
async fn has_replication_group_majority(
    connection: &mut MySqlConnection,
) -> Result<Option<bool>, sqlx::Error> {
    let members = match connection.fetch_all(SELECT_GROUP_MEMBER_STATES).await {
        Err(sqlx::Error::Database(_)) => return Ok(None),
        members => members?,
    };
    let mut reachable = 0;
    for member in &members {
        let state: String = member.try_get_unchecked(0)?;
        reachable += usize::from(state == "ONLINE" || state == "RECOVERING");
    }
    Ok((!members.is_empty()).then_some(2 * reachable > members.len()))
}
