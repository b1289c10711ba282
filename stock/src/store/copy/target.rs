//! The database that a copy is written to, and the mark of an unfinished copy.
//!
//! The mark is a row among the migrations, so released versions do not start on it either. It names
//! the run that owns it. Each write first checks that under the row's lock, so a run that was taken
//! over changes nothing any more.

use anyhow::{Context as _, ensure};

use super::BATCH;
use super::rows::Cells;
use super::tables::{Table, kept};
use crate::store::db::mysql::WRITE_GATE;
use crate::store::db::statement::{Sql, Statement};
use crate::store::schema::COPY_MARK;
use crate::store::{Store, StoreError};

const MARK: Sql = Sql::same(
    "INSERT INTO _sqlx_migrations (version, description, success, checksum, execution_time)
    VALUES (?, 'breaking: `stock copy` is unfinished', FALSE, '', ?)",
);

const TAKE_OVER: Sql =
    Sql::same("UPDATE _sqlx_migrations SET execution_time = ? WHERE version = ?");

const LOCK_MARK: Sql = Sql::same(
    "SELECT version FROM _sqlx_migrations WHERE version = ? AND execution_time = ? FOR UPDATE",
);

const UNMARK: Sql = Sql::same("DELETE FROM _sqlx_migrations WHERE version = ?");

#[derive(Debug)]
pub(super) struct Target<'a> {
    store: &'a Store,
    /// A random number that names this run.
    run: u64,
}

impl<'a> Target<'a> {
    pub(super) fn new(store: &'a Store) -> Self {
        let run = rand::random::<u64>() >> 1;
        Self { store, run }
    }

    /// Takes the mark of an unfinished copy. False if there is none.
    pub(super) async fn take_over(&self) -> Result<bool, StoreError> {
        let statement = Statement::new(&TAKE_OVER, [self.run.into(), COPY_MARK.into()]);
        Ok(unless_missing(self.store.execute(statement).await)? > 0)
    }

    /// Deletes the rows of an unfinished copy, and then its mark. `TRUNCATE` needs a right that the
    /// service's user lacks.
    pub(super) async fn undo(&self, tables: &[Table]) -> anyhow::Result<()> {
        for table in tables {
            let delete = kept(format!("DELETE FROM `{}` LIMIT {BATCH}", table.name));
            // Delete in batches until the table is empty, and check before the first delete too.
            // The table may be missing if an older version of this program began the copy.
            // `has_rows` returns false for a missing table, whereas DELETE would fail.
            while self.has_rows(table).await? {
                self.write(&[Statement::new(delete, [])]).await?;
            }
        }
        self.finish().await
    }

    /// Creates the tables and the mark. Changes nothing if the database is not empty.
    pub(super) async fn begin(&self, tables: &[Table]) -> anyhow::Result<()> {
        for table in tables {
            ensure!(
                !self.has_rows(table).await?,
                "the target is not empty: its table {} has rows. Set DATABASE_URL to a new database",
                table.name
            );
        }
        self.store.migrate().await?;
        let mark = Statement::new(&MARK, [COPY_MARK.into(), self.run.into()]);
        let marked = self.store.execute(mark).await;
        marked.context("cannot mark the copy as unfinished")?;
        Ok(())
    }

    /// Removes the mark, so that instances can start.
    pub(super) async fn finish(&self) -> anyhow::Result<()> {
        let unmark = Statement::new(&UNMARK, [COPY_MARK.into()]);
        self.write(&[unmark]).await
    }

    pub(super) async fn insert(&self, table: &Table, rows: &[Cells]) -> anyhow::Result<()> {
        self.write(&table.inserts(rows)).await
    }

    /// Gives new rows larger numbers than this one. Otherwise those of pruned rows could be used
    /// again.
    pub(super) async fn number_after(&self, table: &Table, last: u64) -> Result<(), StoreError> {
        let text = format!("ALTER TABLE `{}` AUTO_INCREMENT = {}", table.name, last + 1);
        let mut session = self.store.reads.session().await?;
        session.text(format!("{WRITE_GATE};{text}")).await?;
        session.back();
        Ok(())
    }

    /// The next rows after this one, or the first rows.
    pub(super) async fn rows_after(
        &self,
        table: &Table,
        after: Option<&Cells>,
    ) -> Result<Vec<Cells>, StoreError> {
        let mut session = self.store.reads.session().await?;
        let rows = session.all(table.page(after)).await?;
        session.back();
        rows.iter().map(|row| table.cells(row)).collect()
    }

    /// Runs statements in a transaction, if this run still has the mark.
    pub(super) async fn write(&self, statements: &[Statement<'_>]) -> anyhow::Result<()> {
        let mut transaction = self.store.begin().await?;
        let lock = Statement::new(&LOCK_MARK, [COPY_MARK.into(), self.run.into()]);
        let marks = transaction.find(lock, |_| Ok(())).await?;
        ensure!(
            !marks.is_empty(),
            "another `stock copy` has taken over the target"
        );
        // Send one statement at a time. Encoding all of them first can take so long that the server
        // ends the silent session.
        for statement in statements.chunks(1) {
            transaction.session.run(statement).await?;
        }
        Ok(transaction.commit().await?)
    }

    async fn has_rows(&self, table: &Table) -> Result<bool, StoreError> {
        let text = format!("SELECT 1 FROM `{}` LIMIT 1", table.name);
        let mut session = self.store.reads.session().await?;
        let rows = unless_missing(session.text(text).await)?;
        session.back();
        Ok(!rows.is_empty())
    }
}

/// Takes a missing table for an empty one.
fn unless_missing<T: Default>(result: Result<T, StoreError>) -> Result<T, StoreError> {
    match result {
        Err(StoreError::MissingTable(_)) => Ok(T::default()),
        result => result,
    }
}
