//! Migrates a MySQL or MariaDB database, and finishes a migration that was cut off.
//!
//! These servers commit a change of a table at once, so the change and its row in
//! `_sqlx_migrations` cannot be one transaction. The row is written first, as unfinished. A start
//! that finds such a row runs the statement again. A statement is atomic, so the response "exists
//! already" means that all of it was done.
//!
//! A named lock keeps that start waiting while the server still runs the statement of a dead
//! client.

use std::time::Instant;

use sqlx::migrate::{Migrate as _, MigrateError, Migration};
use sqlx::mysql::{MySqlConnection, MySqlDatabaseError};
use sqlx::{AssertSqlSafe, Executor as _};

use super::status::{Role, ServerStatus, WRITE_GATE};
use super::topology::rejects_named_locks;
use crate::store::StoreError;
use crate::store::db::migrations;
use crate::store::db::timeout::{DATABASE_TIMEOUT, with_timeout};

/// Named locks belong to the server, not to the database, and have at most 64 characters. MySQL 9
/// has no MD5.
const TRY_MIGRATION_LOCK: &str = "SELECT GET_LOCK(CONCAT('stock:', SHA2(DATABASE(), 224)), ?)";

/// How many seconds one attempt waits for the lock. It must be less than [`DATABASE_TIMEOUT`].
const LOCK_TIMEOUT_SECS: u32 = 2;

/// MariaDB's limit for statements would also end the change of a large table.
const DISABLE_STATEMENT_TIMEOUT: &str = "SET autocommit = 1 /*M! , max_statement_time = 0 */";

const SELECT_MIGRATION: &str = "SELECT success, checksum FROM _sqlx_migrations WHERE version = ?";

/// The checksum travels as text. MySQL cannot list its sessions while one has other bytes in its
/// statement.
const INSERT_UNFINISHED_MIGRATION: &str =
    "INSERT INTO _sqlx_migrations (version, description, success, checksum, execution_time)
    VALUES (?, ?, FALSE, UNHEX(?), -1)";

const MARK_MIGRATION_FINISHED: &str =
    "UPDATE _sqlx_migrations SET success = TRUE, execution_time = ? WHERE version = ?";

const DELETE_UNFINISHED_MIGRATION: &str =
    "DELETE FROM _sqlx_migrations WHERE version = ? AND NOT success";

/// The errors for a table, a column, an index and a constraint (in MariaDB, in MySQL) whose name is
/// taken.
const ALREADY_EXISTS_ERRORS: [u16; 5] = [1050, 1060, 1061, 1826, 3822];

/// Brings the tables up to date. Other instances wait until the caller has closed the connection.
pub(super) async fn run(connection: &mut MySqlConnection) -> Result<(), StoreError> {
    lock(connection).await?;
    // Unlike the write gate, the status also detects a member that has lost its group's majority,
    // where a write would hang.
    if with_timeout(DATABASE_TIMEOUT, ServerStatus::read(connection))
        .await?
        .role
        == Role::ReadOnly
    {
        return Err(StoreError::read_only());
    }
    Ok(apply_all(connection).await?)
}

/// Waits as long as another session migrates. The session of a dead client keeps the lock until its
/// statement has ended.
async fn lock(connection: &mut MySqlConnection) -> Result<(), sqlx::Error> {
    if !try_lock(connection).await? {
        tracing::warn!("another session is migrating the database; waiting for it to finish");
        while !try_lock(connection).await? {}
    }
    Ok(())
}

async fn try_lock(connection: &mut MySqlConnection) -> Result<bool, sqlx::Error> {
    let query = sqlx::query_scalar::<_, Option<i64>>(TRY_MIGRATION_LOCK).bind(LOCK_TIMEOUT_SECS);
    match with_timeout(DATABASE_TIMEOUT, query.fetch_one(connection)).await {
        Err(error) if rejects_named_locks(&error) => {
            tracing::warn!(
                "the database server does not support named locks; make sure that only one \
                 instance migrates at a time"
            );
            Ok(true)
        }
        granted => Ok(granted? == Some(1)),
    }
}

async fn apply_all(connection: &mut MySqlConnection) -> Result<(), MigrateError> {
    connection.execute(DISABLE_STATEMENT_TIMEOUT).await?;
    connection
        .ensure_migrations_table("_sqlx_migrations")
        .await?;
    for migration in migrations::MYSQL.migrations.as_ref() {
        let find = sqlx::query_as::<_, (bool, Vec<u8>)>(SELECT_MIGRATION).bind(migration.version);
        match find.fetch_optional(&mut *connection).await? {
            Some((_, checksum)) if checksum != *migration.checksum => {
                return Err(MigrateError::VersionMismatch(migration.version));
            }
            Some((true, _)) => {}
            Some((false, _)) => resume_interrupted(connection, migration).await?,
            None => apply_new(connection, migration).await?,
        }
    }
    Ok(())
}

/// Runs a migration for the first time. If a name is taken now, it belongs to another program, and
/// that is an error.
async fn apply_new(
    connection: &mut MySqlConnection,
    migration: &Migration,
) -> Result<(), sqlx::Error> {
    let (version, name) = (migration.version, &*migration.description);
    connection.execute(WRITE_GATE).await?;
    tracing::info!(version, name, "migrating the database");
    let row = sqlx::query(INSERT_UNFINISHED_MIGRATION)
        .bind(version)
        .bind(name);
    let digits = migration.checksum.iter().map(|byte| format!("{byte:02x}"));
    let row = row.bind(digits.collect::<String>());
    row.execute(&mut *connection).await?;
    let started = Instant::now();
    match execute_migration(connection, migration).await {
        Ok(()) => mark_finished(connection, migration, started).await,
        // The migration has failed. Delete the row that marks it as begun only if the server itself
        // has rejected the statement. After another error, such as a proxy losing the server, the
        // statement may still be running. The row must stay in that case, so that the next start
        // finishes the migration.
        Err(error) if is_server_rejection(&error) => {
            connection.execute("ROLLBACK").await?;
            let forget = sqlx::query(DELETE_UNFINISHED_MIGRATION).bind(version);
            forget.execute(connection).await?;
            Err(error)
        }
        Err(error) => Err(error),
    }
}

/// Finishes a migration that was cut off. After an error its row stays, because the first attempt
/// may have succeeded.
async fn resume_interrupted(
    connection: &mut MySqlConnection,
    migration: &Migration,
) -> Result<(), sqlx::Error> {
    let (version, name) = (migration.version, &*migration.description);
    connection.execute(WRITE_GATE).await?;
    tracing::info!(version, name, "finishing an interrupted migration");
    let started = Instant::now();
    match execute_migration(connection, migration).await {
        Err(error)
            if !error_number(&error)
                .is_some_and(|number| ALREADY_EXISTS_ERRORS.contains(&number)) =>
        {
            Err(error)
        }
        _ => mark_finished(connection, migration, started).await,
    }
}

/// Runs the statement in a transaction. So rows that it writes are committed together with
/// [`MARK_MIGRATION_FINISHED`].
async fn execute_migration(
    connection: &mut MySqlConnection,
    migration: &Migration,
) -> Result<(), sqlx::Error> {
    migrations::pause_at_failpoint("before", migration).await;
    let mut text = format!("BEGIN; {}", migration.sql.as_str());
    if migrations::is_failpoint_planted("during", migration) {
        // Make the statement wait for a lock that the test holds, so that the test can kill this
        // process while the server has the statement.
        let gate = format!("CONCAT(DATABASE(), ':{}')", migration.version);
        text = format!("DO GET_LOCK({gate}, 600); {text}");
    }
    connection.execute(AssertSqlSafe(text)).await?;
    migrations::pause_at_failpoint("after", migration).await;
    Ok(())
}

async fn mark_finished(
    connection: &mut MySqlConnection,
    migration: &Migration,
    started: Instant,
) -> Result<(), sqlx::Error> {
    let nanoseconds = i64::try_from(started.elapsed().as_nanos()).unwrap_or(i64::MAX);
    let done = sqlx::query(MARK_MIGRATION_FINISHED)
        .bind(nanoseconds)
        .bind(migration.version);
    done.execute(&mut *connection).await?;
    connection.execute("COMMIT").await.map(drop)
}

/// Whether the server itself has rejected a statement. Clients and proxies use the numbers from
/// 2000 and from 9000.
fn is_server_rejection(error: &sqlx::Error) -> bool {
    error_number(error).is_some_and(|number| !matches!(number, 2000..3000 | 9000..10_000))
}

fn error_number(error: &sqlx::Error) -> Option<u16> {
    let reported = error.as_database_error()?;
    Some(reported.try_downcast_ref::<MySqlDatabaseError>()?.number())
}
