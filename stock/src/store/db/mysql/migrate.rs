//! Migrates a MySQL or MariaDB database, and finishes any interrupted migration.
//!
//! These servers commit a schema change immediately, so it cannot share a transaction with its row
//! in the migrations table. Instead, the row is written first, marked as unfinished. A process that
//! finds such a row at startup runs the statement again. Statements are atomic, so an "already
//! exists" error means that the whole statement was applied.
//!
//! A named lock makes that process wait while the server is still running a dead client's
//! statement.

use std::time::Instant;

use sqlx::migrate::{Migrate as _, MigrateError, Migration};
use sqlx::mysql::MySqlConnection;
use sqlx::{AssertSqlSafe, Executor as _};

use super::status::{FAIL_IF_READ_ONLY, Role, ServerStatus};
use super::topology::rejects_named_locks;
use crate::store::StoreError;
use crate::store::db::migrations::{self, MigrationsSql, MigrationsTable, migrations_sql};
use crate::store::db::statement::Sql;
use crate::store::db::{DATABASE_RESPONSE_TIMEOUT, with_timeout};
use crate::store::error::mysql_error_number;

/// Named locks belong to the server, not to the database, and have at most 64 characters. So the
/// name contains a hash of the database's name. The hash is SHA-2, because MySQL 9 has no MD5.
const TRY_MIGRATION_LOCK: &str = "SELECT GET_LOCK(CONCAT('stock:', SHA2(DATABASE(), 224)), ?)";

/// How many seconds one attempt waits for the lock. It must be less than
/// [`DATABASE_RESPONSE_TIMEOUT`].
const MIGRATION_LOCK_ATTEMPT_SECS: u32 = 2;

/// Turns off MariaDB's statement time limit, which would otherwise abort the migration of a large
/// table.
const DISABLE_STATEMENT_TIMEOUT: &str = "SET autocommit = 1 /*M! , max_statement_time = 0 */";

const SELECT_MIGRATION: MigrationsSql =
    migrations_sql!("SELECT success, checksum FROM", "WHERE version = ?");

/// The checksum is sent as hex, because MySQL cannot list its sessions while one of them has raw
/// bytes in its statement.
const INSERT_UNFINISHED_MIGRATION: MigrationsSql = migrations_sql!(
    "INSERT INTO",
    "(version, description, success, checksum, execution_time)
    VALUES (?, ?, FALSE, UNHEX(?), -1)"
);

const MARK_MIGRATION_FINISHED: MigrationsSql = migrations_sql!(
    "UPDATE",
    "SET success = TRUE, execution_time = ? WHERE version = ?"
);

const DELETE_UNFINISHED_MIGRATION: MigrationsSql =
    migrations_sql!("DELETE FROM", "WHERE version = ? AND NOT success");

/// The errors for a name that is already taken: by a table, a column, an index, and a constraint
/// (one for MariaDB, one for MySQL).
const ALREADY_EXISTS_ERRORS: [u16; 5] = [1050, 1060, 1061, 1826, 3822];

/// Brings the tables up to date. Other instances wait until the caller has closed the connection.
pub(super) async fn run(connection: &mut MySqlConnection) -> Result<(), StoreError> {
    wait_for_migration_lock(connection).await?;
    // Unlike the write gate, the status also detects a member that has lost its group's majority,
    // where a write would hang.
    if with_timeout(DATABASE_RESPONSE_TIMEOUT, ServerStatus::read(connection))
        .await?
        .role
        == Role::ReadOnly
    {
        return Err(StoreError::read_only());
    }
    Ok(apply_all(connection).await?)
}

/// Takes the migration lock, waiting for as long as another session is migrating. A dead client's
/// session keeps the lock until its statement has ended.
async fn wait_for_migration_lock(connection: &mut MySqlConnection) -> Result<(), sqlx::Error> {
    if !try_migration_lock(connection).await? {
        tracing::warn!("another session is migrating the database; waiting for it to finish");
        while !try_migration_lock(connection).await? {}
    }
    Ok(())
}

async fn try_migration_lock(connection: &mut MySqlConnection) -> Result<bool, sqlx::Error> {
    let query =
        sqlx::query_scalar::<_, Option<i64>>(TRY_MIGRATION_LOCK).bind(MIGRATION_LOCK_ATTEMPT_SECS);
    match with_timeout(DATABASE_RESPONSE_TIMEOUT, query.fetch_one(connection)).await {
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
    let table = MigrationsTable::of_mysql(connection).await?;
    connection.ensure_migrations_table(table.name()).await?;
    for migration in &*migrations::MYSQL_MIGRATIONS {
        let find = sqlx::query_as::<_, (bool, Vec<u8>)>(table.sql(&SELECT_MIGRATION).mysql)
            .bind(migration.version);
        let Some((is_done, checksum)) = find.fetch_optional(&mut *connection).await? else {
            apply_new(connection, table, migration).await?;
            continue;
        };
        migrations::verify_checksum(migration, &checksum)?;
        if !is_done {
            resume_interrupted(connection, table, migration).await?;
        }
    }
    Ok(())
}

/// Runs a migration for the first time. If a name is already taken at this point, it belongs to
/// another program, so the migration fails.
async fn apply_new(
    connection: &mut MySqlConnection,
    table: MigrationsTable,
    migration: &Migration,
) -> Result<(), sqlx::Error> {
    let (version, name) = (migration.version, &*migration.description);
    connection.execute(FAIL_IF_READ_ONLY).await?;
    tracing::info!(version, name, "migrating the database");
    let row = sqlx::query(table.sql(&INSERT_UNFINISHED_MIGRATION).mysql)
        .bind(version)
        .bind(name)
        .bind(hex::encode(&migration.checksum));
    row.execute(&mut *connection).await?;
    let started = Instant::now();
    match execute_migration(connection, migration).await {
        Ok(()) => mark_finished(connection, table, migration, started).await,
        // The migration has failed. Delete the row that marks it as begun only if the server itself
        // has rejected the statement. After another error, such as a proxy losing the server, the
        // statement may still be running. The row must stay in that case, so that the next start
        // finishes the migration.
        Err(error) if is_server_rejection(&error) => {
            connection.execute("ROLLBACK").await?;
            let forget = sqlx::query(table.sql(&DELETE_UNFINISHED_MIGRATION).mysql).bind(version);
            forget.execute(connection).await?;
            Err(error)
        }
        Err(error) => Err(error),
    }
}

/// Finishes an interrupted migration. Its row is kept if this fails, because the first attempt may
/// have succeeded.
async fn resume_interrupted(
    connection: &mut MySqlConnection,
    table: MigrationsTable,
    migration: &Migration,
) -> Result<(), sqlx::Error> {
    let (version, name) = (migration.version, &*migration.description);
    connection.execute(FAIL_IF_READ_ONLY).await?;
    tracing::info!(version, name, "finishing an interrupted migration");
    let started = Instant::now();
    match execute_migration(connection, migration).await {
        Err(error)
            if !mysql_error_number(&error)
                .is_some_and(|number| ALREADY_EXISTS_ERRORS.contains(&number)) =>
        {
            Err(error)
        }
        _ => mark_finished(connection, table, migration, started).await,
    }
}

/// Runs the statement in a transaction, so that any rows that it writes are committed together with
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
    table: MigrationsTable,
    migration: &Migration,
    started: Instant,
) -> Result<(), sqlx::Error> {
    let nanoseconds = i64::try_from(started.elapsed().as_nanos()).unwrap_or(i64::MAX);
    let done = sqlx::query(table.sql(&MARK_MIGRATION_FINISHED).mysql)
        .bind(nanoseconds)
        .bind(migration.version);
    done.execute(&mut *connection).await?;
    connection.execute("COMMIT").await.map(drop)
}

/// Whether the server itself has rejected a statement. Error numbers in the 2000s and 9000s come
/// from clients and proxies instead.
fn is_server_rejection(error: &sqlx::Error) -> bool {
    mysql_error_number(error).is_some_and(|number| !matches!(number, 2000..3000 | 9000..10_000))
}
