//! Finds out when the numbers that writers have taken are visible as rows of the log.
//!
//! An `INSERT` takes its numbers first, and adds its rows a moment later. So a gap without rows is
//! known to be unused only once every statement that was running when a larger number committed has
//! ended.

use std::collections::HashSet;
use std::time::Duration;

use crate::error_chain::chain;
use crate::store::StoreError;
use crate::store::db::session::Session;
use crate::store::db::statement::{Sql, Statement};

/// How long to wait for inserts by other database users, which the process list shows only with the
/// `PROCESS` privilege.
const OTHER_USERS_INSERT_GRACE_PERIOD: Duration = Duration::from_millis(100);

/// How many times to read the process list before leaving the gaps for the next call.
const MAX_PROCESS_LIST_POLLS: u32 = 10;

/// The pause between two reads of the process list.
const PROCESS_LIST_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Each server has only some of these variables.
const SHOW_ROLE_VARIABLES: &str = "SHOW VARIABLES WHERE Variable_name IN
    ('read_only', 'innodb_read_only', 'wsrep_on', 'group_replication_single_primary_mode')";

/// The sessions that may be adding log entries, or whose statement cannot be seen at the moment.
/// The backslashes keep the pattern from matching this statement. The server's own threads are left
/// out: an idle replication thread shows no statement for as long as it runs.
const SELECT_INSERTING_SESSIONS: &str = r"SELECT CAST(ID AS SIGNED) AS id, CAST(INFO AS CHAR) AS text, CAST(DATABASE() AS CHAR) AS here
    FROM information_schema.PROCESSLIST
    WHERE (DB IS NULL OR DB = DATABASE()) AND USER NOT IN ('system user', 'event_scheduler')
        AND (INFO LIKE '%INSERT%product\_stock\_logs%' OR (INFO IS NULL AND COMMAND IN ('Query', 'Execute', 'Busy')))";

/// Finds the first entry at or after an id, and whether it is more than a minute old.
const SELECT_ENTRY_AGE: Sql = Sql::portable(
    "SELECT id, created_at < UTC_TIMESTAMP(6) - INTERVAL 1 MINUTE AS is_old
    FROM product_stock_logs WHERE id >= ? ORDER BY id LIMIT 1",
);

/// Where the transactions that write to the log run, relative to this server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ServerRole {
    /// All of them run on this server.
    Primary,
    /// Some may run on other nodes, and are invisible until they commit.
    ClusterNode,
    /// They may run on another server, whose commits can arrive arbitrarily late.
    ReadOnly,
}

/// Returns a number below which every entry that will ever commit has already been inserted into
/// the log. The result is either 0 or between `first` and `newest`. The entry `newest` must have
/// been committed before the call.
pub(super) async fn inserts_finished_up_to(
    session: &mut Session,
    first: u64,
    newest: u64,
) -> Result<u64, StoreError> {
    match read_role(session).await? {
        // A replica cannot see which inserts still run on the primary, so return 0, which promises
        // nothing. Instances that use the primary find out which log ids stay unused, and store
        // that in the database.
        ServerRole::ReadOnly => Ok(0),
        ServerRole::ClusterNode => find_minute_old_entry(session, first, newest).await,
        ServerRole::Primary => match wait_briefly_for_log_inserts(session).await {
            Ok(true) => Ok(newest),
            Ok(false) => Ok(0),
            Err(error @ (StoreError::Other(_) | StoreError::MissingTable(_))) => {
                tracing::debug!(error = %chain(&error), "cannot read the process list");
                find_minute_old_entry(session, first, newest).await
            }
            Err(error) => Err(error),
        },
    }
}

/// Binary-searches between `first` and `last` for a late entry that is more than a minute old, and
/// returns its number, or 0. Transactions take less than a minute, so those with smaller numbers
/// have ended.
pub(super) async fn find_minute_old_entry(
    session: &mut Session,
    mut first: u64,
    mut last: u64,
) -> Result<u64, StoreError> {
    let mut old = 0;
    while first <= last {
        let middle = first.midpoint(last);
        let found = session
            .fetch_all(Statement::new(&SELECT_ENTRY_AGE, [middle.into()]))
            .await?;
        match found.first() {
            Some(row) if row.unsigned("is_old")? != 0 && row.row_id()? <= last => {
                old = row.row_id()?;
                first = old + 1;
            }
            _ => last = middle - 1,
        }
    }
    Ok(old)
}

async fn read_role(session: &mut Session) -> Result<ServerRole, StoreError> {
    let mut role = ServerRole::Primary;
    for row in session.fetch_raw(SHOW_ROLE_VARIABLES.to_owned()).await? {
        let is_on = row.string("Value")? != "OFF";
        match (row.string("Variable_name")?.as_str(), is_on) {
            ("read_only" | "innodb_read_only", true) => return Ok(ServerRole::ReadOnly),
            ("wsrep_on", true) | ("group_replication_single_primary_mode", false) => {
                role = ServerRole::ClusterNode;
            }
            _ => {}
        }
    }
    Ok(role)
}

/// Waits a moment for the statements that are adding log entries. Returns whether all of them have
/// ended.
async fn wait_briefly_for_log_inserts(session: &mut Session) -> Result<bool, StoreError> {
    tokio::time::sleep(OTHER_USERS_INSERT_GRACE_PERIOD).await;
    let mut running = inserting_sessions(session).await?;
    for _ in 1..MAX_PROCESS_LIST_POLLS {
        if running.is_empty() {
            break;
        }
        tokio::time::sleep(PROCESS_LIST_POLL_INTERVAL).await;
        running = &running & &inserting_sessions(session).await?;
    }
    Ok(running.is_empty())
}

async fn inserting_sessions(session: &mut Session) -> Result<HashSet<u64>, StoreError> {
    let mut writers = HashSet::new();
    for row in session
        .fetch_raw(SELECT_INSERTING_SESSIONS.to_owned())
        .await?
    {
        let database = row.string("here")?;
        let text = row.optional_string("text")?;
        if text.is_none_or(|text| inserts_into_log(&text, &database)) {
            writers.insert(row.row_id()?);
        }
    }
    Ok(writers)
}

/// Whether the log is the target of an `INSERT` in this text, and not only its source.
fn inserts_into_log(text: &str, database: &str) -> bool {
    const LOG_TABLE: &str = "product_stock_logs";
    let text = text.to_lowercase().replace(['`', '"'], "");
    let with_database = format!("{}.{LOG_TABLE}", database.to_lowercase());
    let is_separator = |letter: char| letter.is_whitespace() || "();,/".contains(letter);
    let mut is_target = false;
    for word in text.split(is_separator) {
        match word {
            "insert" => is_target = true,
            "select" | "table" | "value" | "values" | "with" => is_target = false,
            _ if is_target && (word == LOG_TABLE || word == with_database) => return true,
            _ => {}
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_feed_counts_only_inserts_into_the_log_table_as_log_writers() {
        for writer in [
            "INSERT INTO product_stock_logs (stock_id) VALUES (1)",
            "insert ignore `Shop`.`product_stock_logs`(id) select 1",
            "INSERT /* import */product_stock_logs\nSET id = 1",
            "INSERT INTO stock_holds VALUES (1);INSERT INTO product_stock_logs VALUES (1)",
        ] {
            assert!(inserts_into_log(writer, "shop"), "{writer}");
        }
        for reader in [
            "INSERT INTO archive SELECT * FROM product_stock_logs",
            "INSERT INTO archive (SELECT id FROM `product_stock_logs`)",
            "INSERT INTO product_stock_logs_2025 TABLE product_stock_logs",
            "INSERT INTO archive.product_stock_logs SELECT * FROM shop.product_stock_logs",
        ] {
            assert!(!inserts_into_log(reader, "shop"), "{reader}");
        }
    }
}
