//! Recognises servers, clusters and proxies that are not supported.

use std::collections::HashMap;

use sqlx::mysql::{MySqlConnection, MySqlDatabaseError, MySqlRow};
use sqlx::{Executor as _, Row as _};

use super::server::parse_version;

/// ProxySQL intercepts exactly this query, and replies with its own name.
const SELECT_VERSION_COMMENT: &str = "select @@version_comment limit 1";

const SHOW_CLUSTER_VARIABLES: &str = "SHOW VARIABLES WHERE Variable_name IN
    ('pxc_strict_mode', 'group_replication_single_primary_mode', 'wsrep_on', 'auto_increment_increment')";

/// What a server says about itself.
#[derive(Debug)]
pub(super) struct Topology {
    pub(super) version: String,
    comment: String,
    variables: HashMap<String, String>,
}

impl Topology {
    pub(super) async fn read(connection: &mut MySqlConnection) -> Result<Self, sqlx::Error> {
        let version = connection.fetch_one("SELECT VERSION()").await?;
        let comment = connection.fetch_one(SELECT_VERSION_COMMENT).await?;
        Ok(Self {
            version: version.try_get(0)?,
            comment: comment.try_get_unchecked(0).unwrap_or_default(),
            variables: parse_variables(&connection.fetch_all(SHOW_CLUSTER_VARIABLES).await?)?,
        })
    }

    /// Each reason why the server is not supported, and what to do.
    pub(super) fn unsupported_setup_warnings(&self) -> Vec<&'static str> {
        let says = |word| self.version.contains(word) || self.comment.contains(word);
        let is = |name, value| self.variables.get(name).is_some_and(|found| found == value);
        let cases = [
            (
                is("wsrep_on", "ON") && !is("auto_increment_increment", "1"),
                "Galera's auto-increment steps delay the change feed by a minute; write to one node, and set wsrep_auto_increment_control = OFF",
            ),
            (
                parse_version(&self.version) < (8, 0, 16),
                "MySQL before 8.0.16 ignores CHECK constraints, so the tables accept impossible levels; upgrade MySQL",
            ),
            (
                self.variables.contains_key("pxc_strict_mode"),
                "Percona XtraDB Cluster may reject named locks; run `stock migrate` before the instances start",
            ),
            (
                is("group_replication_single_primary_mode", "OFF"),
                "with several primaries in Group Replication, a request can miss an earlier one; use one primary",
            ),
            (
                says("ProxySQL"),
                "ProxySQL can send the statements of one session to several servers; connect to the primary",
            ),
            (
                says("TiDB") || says("Vitess"),
                "TiDB and Vitess do not lock and number rows as InnoDB does; use MySQL or MariaDB",
            ),
        ];
        let found = cases.into_iter().filter(|(applies, _)| *applies);
        found.map(|(_, warning)| warning).collect()
    }
}

/// The rows of `SHOW VARIABLES`, by name.
pub(super) fn parse_variables(rows: &[MySqlRow]) -> Result<HashMap<String, String>, sqlx::Error> {
    let pair = |row: &MySqlRow| Ok((row.try_get_unchecked(0)?, row.try_get_unchecked(1)?));
    rows.iter().map(pair).collect()
}

/// Whether the error comes from a cluster that does not support `GET_LOCK`, as with Percona and
/// some MariaDB versions.
pub(super) fn rejects_named_locks(error: &sqlx::Error) -> bool {
    let reported = error
        .as_database_error()
        .and_then(|reported| reported.try_downcast_ref::<MySqlDatabaseError>());
    reported.is_some_and(|error| {
        matches!(error.number(), 1105 | 1235) && error.message().contains("GET_LOCK")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warnings(version: &str, comment: &str, variables: &[(&str, &str)]) -> String {
        let variables = variables
            .iter()
            .map(|&(name, value)| (name.into(), value.into()));
        let topology = Topology {
            version: version.into(),
            comment: comment.into(),
            variables: variables.collect(),
        };
        topology.unsupported_setup_warnings().join("\n")
    }

    #[test]
    fn only_unsupported_mysql_servers_clusters_and_proxies_get_a_warning() {
        let mode = "group_replication_single_primary_mode";
        assert_eq!(warnings("8.0.16", "MySQL", &[(mode, "ON")]), "");
        assert_eq!(warnings("5.5.5-10.6.0-MariaDB", "Debian", &[]), "");
        let galera = |step| [("wsrep_on", "ON"), ("auto_increment_increment", step)];
        assert_eq!(warnings("10.11.6-MariaDB", "", &galera("1")), "");
        assert!(warnings("10.11.6-MariaDB", "", &galera("3")).contains("change feed"));
        assert!(warnings("8.0.15", "", &[]).contains("CHECK"));
        assert!(warnings("8.4.0", "", &[(mode, "OFF")]).contains("one primary"));
        assert!(warnings("8.4.0", "", &[("pxc_strict_mode", "ENFORCING")]).contains("Percona"));
        assert!(warnings("8.4.0", "(ProxySQL)", &[]).contains("ProxySQL"));
        assert!(warnings("8.0.30-Vitess", "", &[]).contains("Vitess"));
    }
}
