//! Migrates a SQLite file. Each migration commits together with its row in `_sqlx_migrations`, so
//! an interrupted one leaves no trace.

use sqlx::Connection as _;
use sqlx::migrate::Migration;
use sqlx::sqlite::{SqliteConnection, SqlitePool};

use super::BEGIN_IMMEDIATE;
use crate::store::StoreError;
use crate::store::db::migrations;

/// Runs the migrations starting at `first`. If `first` is `None`, only verifies the checksums of
/// those that have already run.
pub(in crate::store) async fn migrate(
    writer: &SqlitePool,
    first: Option<u64>,
) -> Result<(), StoreError> {
    let mut connection = writer.acquire().await?;
    let migrated = apply_all(&mut connection, first).await;
    if migrated.is_err() {
        // Keep the connection out of the pool, because the failed migration may have left a
        // transaction open.
        connection.close_on_drop();
    }
    migrated
}

async fn apply_all(
    connection: &mut SqliteConnection,
    first: Option<u64>,
) -> Result<(), StoreError> {
    let Some(first) = first else {
        // Call `run_direct` instead of `run`, because the compiler cannot prove that the future of
        // `run` is `Send`.
        let compared = migrations::SQLITE.run_direct(None, connection, false);
        return Ok(compared.await?);
    };
    for migration in migrations::SQLITE.migrations.as_ref() {
        if migration.version.cast_unsigned() < first {
            continue;
        }
        // Retry for as long as the file is locked. Each attempt waits some seconds, but another
        // process may need longer to migrate a large table.
        while let Err(error) = apply_one(connection, migration).await {
            if !matches!(error, StoreError::Conflict(_)) {
                return Err(error);
            }
            tracing::warn!("another process is writing to the database; waiting to migrate it");
        }
    }
    Ok(())
}

/// Does nothing if another process has run the migration meanwhile.
async fn apply_one(
    connection: &mut SqliteConnection,
    migration: &Migration,
) -> Result<(), StoreError> {
    let mut transaction = connection.begin_with(BEGIN_IMMEDIATE).await?;
    migrations::pause_at_failpoint("before", migration).await;
    migrations::SQLITE
        .run_direct(Some(migration.version), &mut *transaction, false)
        .await?;
    migrations::pause_at_failpoint("during", migration).await;
    transaction.commit().await?;
    migrations::pause_at_failpoint("after", migration).await;
    Ok(())
}
