//! The database that a copy is written to, and the mark of an unfinished copy.
//!
//! The mark is a row in the migrations table, so that every instance refuses to start on the
//! database. It records which run owns it. Every write first locks the row and checks the owner, so
//! a run that has been taken over can no longer change anything.

use anyhow::{Context as _, ensure};

use super::ROWS_PER_BATCH;
use super::tables::{Cells, CopiedTable, leak_sql};
use crate::store::db::migrations::{MigrationsSql, MigrationsTable, migrations_sql};
use crate::store::db::mysql::FAIL_IF_READ_ONLY;
use crate::store::db::statement::{Sql, Statement};
use crate::store::schema::COPY_MARK_VERSION;
use crate::store::{Store, StoreError};

const INSERT_COPY_MARK: MigrationsSql = migrations_sql!(
    "INSERT INTO",
    "(version, description, success, checksum, execution_time)
    VALUES (?, 'breaking: `stock copy` is unfinished', FALSE, '', ?)"
);

const TAKE_OVER_COPY_MARK: MigrationsSql =
    migrations_sql!("UPDATE", "SET execution_time = ? WHERE version = ?");

const LOCK_COPY_MARK: MigrationsSql = migrations_sql!(
    "SELECT version FROM",
    "WHERE version = ? AND execution_time = ? FOR UPDATE"
);

const DELETE_COPY_MARK: MigrationsSql = migrations_sql!("DELETE FROM", "WHERE version = ?");

#[derive(Debug)]
pub(super) struct Target<'a> {
    store: &'a Store,
    migrations: MigrationsTable,
    /// A random number that names this run.
    run: u64,
}

impl<'a> Target<'a> {
    pub(super) async fn open(store: &'a Store) -> Result<Self, StoreError> {
        Ok(Self {
            store,
            migrations: store.migrations_table().await?,
            run: rand::random::<u64>() >> 1,
        })
    }

    /// Takes ownership of an unfinished copy's mark. Returns false if there is no mark.
    pub(super) async fn take_over_copy_mark(&self) -> Result<bool, StoreError> {
        let statement = Statement::new(
            self.migrations.sql(&TAKE_OVER_COPY_MARK),
            [self.run.into(), COPY_MARK_VERSION.into()],
        );
        Ok(default_if_table_missing(self.store.execute_in_transaction(statement).await)? > 0)
    }

    /// Deletes the rows of an unfinished copy, and then its mark. This uses `DELETE`, because
    /// `TRUNCATE` needs a privilege that the service's user lacks.
    pub(super) async fn delete_unfinished_copy(
        &self,
        tables: &[CopiedTable],
    ) -> anyhow::Result<()> {
        for table in tables {
            let delete = leak_sql(format!(
                "DELETE FROM `{}` LIMIT {ROWS_PER_BATCH}",
                table.name
            ));
            // Delete in batches until the table is empty, and check before the first delete too.
            // The table may be missing if an older version of this program began the copy.
            // `has_rows` returns false for a missing table, whereas DELETE would fail.
            while self.has_rows(table).await? {
                self.write_if_mark_is_ours(&[Statement::new(delete, [])])
                    .await?;
            }
        }
        self.remove_copy_mark().await
    }

    /// Creates the tables and the mark. Changes nothing if the database is not empty.
    pub(super) async fn create_tables_and_copy_mark(
        &self,
        tables: &[CopiedTable],
    ) -> anyhow::Result<()> {
        for table in tables {
            ensure!(
                !self.has_rows(table).await?,
                "the target is not empty: its table {} has rows. Set DATABASE_URL to a new database",
                table.name
            );
        }
        self.store.migrate().await?;
        let mark = Statement::new(
            self.migrations.sql(&INSERT_COPY_MARK),
            [COPY_MARK_VERSION.into(), self.run.into()],
        );
        let marked = self.store.execute_in_transaction(mark).await;
        marked.context("cannot mark the copy as unfinished")?;
        Ok(())
    }

    /// Removes the mark, so that instances can start.
    pub(super) async fn remove_copy_mark(&self) -> anyhow::Result<()> {
        let unmark = Statement::new(
            self.migrations.sql(&DELETE_COPY_MARK),
            [COPY_MARK_VERSION.into()],
        );
        self.write_if_mark_is_ours(&[unmark]).await
    }

    pub(super) async fn insert(&self, table: &CopiedTable, rows: &[Cells]) -> anyhow::Result<()> {
        self.write_if_mark_is_ours(&table.insert_statements(rows))
            .await
    }

    /// Makes the table assign ids above `last`. Otherwise it could reuse the ids of pruned rows.
    pub(super) async fn set_auto_increment_above(
        &self,
        table: &CopiedTable,
        last: u64,
    ) -> Result<(), StoreError> {
        let text = format!("ALTER TABLE `{}` AUTO_INCREMENT = {}", table.name, last + 1);
        let mut session = self.store.reads.acquire_session().await?;
        session
            .fetch_raw(format!("{FAIL_IF_READ_ONLY};{text}"))
            .await?;
        session.return_to_pool();
        Ok(())
    }

    /// Reads the next page after the row `after`, or the first page.
    pub(super) async fn rows_after(
        &self,
        table: &CopiedTable,
        after: Option<&Cells>,
    ) -> Result<Vec<Cells>, StoreError> {
        let mut session = self.store.reads.acquire_session().await?;
        let rows = session
            .fetch_all(table.target_page_statement(after))
            .await?;
        session.return_to_pool();
        rows.iter().map(|row| table.parse_row(row)).collect()
    }

    /// Runs statements in a transaction, if this run still has the mark.
    pub(super) async fn write_if_mark_is_ours(
        &self,
        statements: &[Statement<'_>],
    ) -> anyhow::Result<()> {
        let mut transaction = self.store.begin().await?;
        let lock = Statement::new(
            self.migrations.sql(&LOCK_COPY_MARK),
            [COPY_MARK_VERSION.into(), self.run.into()],
        );
        let marks = transaction.query_rows(lock, |_| Ok(())).await?;
        ensure!(
            !marks.is_empty(),
            "another `stock copy` has taken over the target"
        );
        // Send one statement at a time. Encoding all of them first can take so long that the server
        // closes the session as idle.
        for statement in statements.chunks(1) {
            transaction.session.run(statement).await?;
        }
        Ok(transaction.commit().await?)
    }

    async fn has_rows(&self, table: &CopiedTable) -> Result<bool, StoreError> {
        let text = format!("SELECT 1 FROM `{}` LIMIT 1", table.name);
        let mut session = self.store.reads.acquire_session().await?;
        let rows = default_if_table_missing(session.fetch_raw(text).await)?;
        session.return_to_pool();
        Ok(!rows.is_empty())
    }
}

/// Treats a missing table as an empty one.
fn default_if_table_missing<T: Default>(result: Result<T, StoreError>) -> Result<T, StoreError> {
    match result {
        Err(StoreError::MissingTable(_)) => Ok(T::default()),
        result => result,
    }
}
