//! The requirements for a server, and warnings about its settings.

use sqlx::mysql::MySqlPool;
use sqlx::{Connection as _, Row as _};

use crate::store::StoreError;
use crate::store::db::{DATABASE_RESPONSE_TIMEOUT, with_timeout};

/// The oldest servers that can skip locked rows and unpack JSON, as named in error messages.
const SUPPORTED_VERSIONS_TEXT: &str = "MySQL 8.0.13 or MariaDB 10.6, or later";
const MIN_MYSQL_VERSION: (u32, u32, u32) = (8, 0, 13);
const MIN_MARIADB_VERSION: (u32, u32, u32) = (10, 6, 0);

/// Reads the settings that control when InnoDB's log, and the binary log if there is one, are
/// flushed to disk.
const SELECT_DURABILITY_SETTINGS: &str = "SELECT CAST(@@innodb_flush_log_at_trx_commit AS SIGNED), CAST(@@log_bin AS SIGNED), \
     CAST(@@sync_binlog AS SIGNED)";

/// Rejects a server whose `VERSION()` is too old. Other products, such as TiDB, also report a MySQL
/// version there.
pub(super) fn check_version(found: &str) -> Result<(), StoreError> {
    let needed = if found.contains("MariaDB") {
        MIN_MARIADB_VERSION
    } else {
        MIN_MYSQL_VERSION
    };
    if parse_version(found) >= needed {
        return Ok(());
    }
    let is_other_product = found.contains("TiDB") || found.contains("Vitess");
    let found = found.chars().take(60).collect();
    let needed = SUPPORTED_VERSIONS_TEXT;
    if is_other_product {
        return Err(StoreError::Unsupported { found, needed });
    }
    Err(StoreError::TooOld { found, needed })
}

/// The major, minor and patch number of a version.
pub(super) fn parse_version(version: &str) -> (u32, u32, u32) {
    // Strip the prefix `5.5.5-`, which some MariaDB servers add for the sake of old replicas.
    let numbers = version.trim_prefix("5.5.5-");
    let mut numbers = numbers.split(|character: char| !character.is_ascii_digit());
    let mut next = || {
        numbers
            .next()
            .and_then(|number| number.parse().ok())
            .unwrap_or(0)
    };
    (next(), next(), next())
}

/// Builds the error for a `binlog_format` under which the server would reject every write.
pub(super) fn binlog_format_error(error: &sqlx::Error) -> sqlx::Error {
    let reason = format!(
        "binlog_format is STATEMENT, so InnoDB would reject all writes; set it to ROW or MIXED on \
         the server, or let the database user change it for its own sessions ({error})"
    );
    sqlx::Error::Configuration(reason.into())
}

/// The settings under which the server may lose commits in a crash.
pub(in crate::store) async fn durability_warnings(
    pool: &MySqlPool,
) -> Result<Vec<String>, StoreError> {
    // Detach the connection from the pool, because the pool would ping it without a time limit on
    // its return.
    let mut connection = pool.acquire().await?.detach();
    let row = with_timeout(
        DATABASE_RESPONSE_TIMEOUT,
        sqlx::query(SELECT_DURABILITY_SETTINGS).fetch_one(&mut connection),
    )
    .await?;
    connection.close().await?;
    Ok(warnings_for_flush_settings(
        row.try_get(0)?,
        row.try_get::<i64, _>(1)? != 0,
        row.try_get(2)?,
    ))
}

fn warnings_for_flush_settings(flush_log: i64, log_bin: bool, sync_binlog: i64) -> Vec<String> {
    let mut warnings = Vec::new();
    // With `innodb_flush_log_at_trx_commit` = 1, each commit is synced to disk. Accept MariaDB's
    // value 3 too, which does the same with one extra sync.
    if !matches!(flush_log, 1 | 3) {
        warnings.push(format!(
            "innodb_flush_log_at_trx_commit is {flush_log}, but durable commits need 1"
        ));
    }
    // Warn if the binary log is not synced at each commit. After a crash, the server rolls back
    // transactions that this log lacks.
    if log_bin && sync_binlog != 1 {
        warnings.push(format!(
            "sync_binlog is {sync_binlog}, but durable commits need 1"
        ));
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_supported_mysql_and_mariadb_versions_are_accepted() {
        for good in [
            "8.0.13",
            "8.4.0-commercial",
            "9.7.4-2",
            "10.6.0-MariaDB",
            "5.5.5-10.11.6-MariaDB-log",
            "11.8.2-MariaDB",
        ] {
            assert!(check_version(good).is_ok(), "{good}");
        }
        for old in [
            "5.7.44",
            "8.0.12",
            "10.5.28-MariaDB",
            "5.5.5-10.3.39-MariaDB-1",
            "",
        ] {
            let error = check_version(old).unwrap_err();
            assert_eq!(error.code(), "store_too_old");
            assert!(error.to_string().contains("MariaDB 10.6"), "{error}");
        }
    }

    #[test]
    fn mysql_flush_settings_that_can_lose_commits_get_a_warning() {
        assert!(warnings_for_flush_settings(1, true, 1).is_empty());
        assert!(
            warnings_for_flush_settings(3, false, 0).is_empty(),
            "without a binary log its setting does not matter"
        );
        assert_eq!(
            warnings_for_flush_settings(2, false, 0),
            ["innodb_flush_log_at_trx_commit is 2, but durable commits need 1"]
        );
        assert_eq!(warnings_for_flush_settings(0, true, 100).len(), 2);
    }
}
