//! Copies a SQLite file into an empty database on MySQL or MariaDB.
//!
//! Rows keep their ids, so request ids, holds and feed cursors stay valid. A mark in the target
//! prevents any instance from starting there until the target has been compared with the source.

mod source;
mod tables;
mod target;

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::Path;

use anyhow::{Context as _, ensure};
use futures_util::TryStreamExt as _;

use self::source::Source;
use self::tables::{Cells, CopiedTable};
use self::target::Target;
use super::Store;
use super::db::statement::{Sql, Statement};

/// How many rows are written, read or deleted at once.
const ROWS_PER_BATCH: usize = 1_000;

/// Removes any rows left by an instance that ran on the target while it was still empty.
const DELETE_FEED_STATE: Sql = Sql::portable("DELETE FROM stock_feed");

const INSERT_FEED_STATE: Sql = Sql::portable(
    "INSERT INTO stock_feed (name, numbers, checked, removed) VALUES ('head', ?, '0', 0), ('pruned', ?, ?, ?)",
);

/// Counts the deleted log entries, given that one entry was written for each version of a record,
/// starting at 0.
const COUNT_REMOVED_ENTRIES: &str =
    "SELECT MAX(0, (SELECT COALESCE(SUM(version + 1), 0) FROM product_stocks)
    - (SELECT COUNT(*) FROM product_stock_logs))";

/// What a copy reports while it runs.
#[derive(Debug, Clone, Copy)]
pub(crate) enum CopyProgress<'a> {
    /// The rows of an earlier, unfinished copy are being deleted.
    Clearing,
    /// Copying is about to start, for a total of `rows` rows.
    Copying { rows: u64 },
    /// The comparison is about to start, for a total of `rows` rows.
    Comparing { rows: u64 },
    /// Another `rows` rows were copied or compared.
    Advanced { rows: u64 },
    /// A whole table was copied.
    Copied { table: &'a str, rows: u64 },
}

/// A checksum of a set of rows. It ignores their order, because databases sort strings differently.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct RowsDigest {
    rows: u64,
    sum_of_hashes: u64,
}

impl RowsDigest {
    fn add(&mut self, rows: &[Cells]) {
        for row in rows {
            let mut hasher = DefaultHasher::new();
            row.hash(&mut hasher);
            self.sum_of_hashes = self.sum_of_hashes.wrapping_add(hasher.finish());
            self.rows += 1;
        }
    }
}

/// Copies the file into `store`, which must be on a server. Returns the number of rows.
pub(crate) async fn copy(
    file: &Path,
    store: &Store,
    report: &mut impl FnMut(CopyProgress<'_>),
) -> anyhow::Result<u64> {
    let tables = tables::tables_to_copy().await?;
    let source = Source::open(file).await?;
    let target = Target::open(store).await?;
    if target.take_over_copy_mark().await? {
        report(CopyProgress::Clearing);
        target.delete_unfinished_copy(&tables).await?;
    }
    target.create_tables_and_copy_mark(&tables).await?;
    let copied = copy_and_verify(&tables, source, &target, report).await;
    let rows =
        copied.context("the copy did not finish, so no instance will start on the target")?;
    target.remove_copy_mark().await?;
    Ok(rows)
}

/// Copies all tables and compares the result. The target must already be marked as unfinished.
async fn copy_and_verify(
    tables: &[CopiedTable],
    mut source: Source,
    target: &Target<'_>,
    report: &mut impl FnMut(CopyProgress<'_>),
) -> anyhow::Result<u64> {
    let rows = source.count_rows(tables).await?;
    report(CopyProgress::Copying { rows });
    let mut digests = Vec::new();
    for table in tables {
        let copied = copy_table(table, &mut source, target, report).await;
        digests.push(copied.with_context(|| table.name.clone())?);
    }
    copy_feed_state(&mut source, target).await?;
    report(CopyProgress::Comparing { rows });
    for (table, written) in tables.iter().zip(digests) {
        let compared = verify_copied_table(table, written, target, report).await;
        compared.with_context(|| table.name.clone())?;
    }
    source.close_and_ensure_unchanged().await?;
    Ok(rows)
}

async fn copy_table(
    table: &CopiedTable,
    source: &mut Source,
    target: &Target<'_>,
    report: &mut impl FnMut(CopyProgress<'_>),
) -> anyhow::Result<RowsDigest> {
    let last_row_id = source.highest_assigned_row_id(&table.name).await?;
    let mut digest = RowsDigest::default();
    let mut batches = source::read_batches(&mut source.reader, table);
    while let Some(batch) = batches.try_next().await? {
        source.detector.ensure_unchanged().await?;
        target.insert(table, &batch).await?;
        digest.add(&batch);
        let rows = batch.len() as u64;
        report(CopyProgress::Advanced { rows });
    }
    if last_row_id > 0 {
        target.set_auto_increment_above(table, last_row_id).await?;
    }
    report(CopyProgress::Copied {
        table: &table.name,
        rows: digest.rows,
    });
    Ok(digest)
}

/// Reads a table back, and fails unless it has exactly the rows that the source had.
async fn verify_copied_table(
    table: &CopiedTable,
    written: RowsDigest,
    target: &Target<'_>,
    report: &mut impl FnMut(CopyProgress<'_>),
) -> anyhow::Result<()> {
    let mut found = RowsDigest::default();
    let mut batch = target.rows_after(table, None).await?;
    while let Some(last) = batch.last() {
        found.add(&batch);
        let rows = batch.len() as u64;
        report(CopyProgress::Advanced { rows });
        batch = target.rows_after(table, Some(last)).await?;
    }
    ensure!(
        found == written,
        "the {} rows of the target differ from the {} rows of the source; stop all programs that write to the target",
        found.rows,
        written.rows
    );
    Ok(())
}

/// Carries over the state of the change feed, which SQLite derives from the log but a server
/// stores.
///
/// A cursor from the source stays valid if the copied log has every entry after it. All other
/// cursors get 410.
async fn copy_feed_state(source: &mut Source, target: &Target<'_>) -> anyhow::Result<()> {
    let newest = source.highest_assigned_row_id("product_stock_logs").await?;
    let pruned = source
        .query_number(&last_missing_id_sql(newest))
        .await?
        .to_string();
    let removed = source.query_number(COUNT_REMOVED_ENTRIES).await?;
    let head = newest.to_string();
    let store = Statement::new(&INSERT_FEED_STATE, [head.as_str().into()])
        .bind(pruned.as_str())
        .bind(pruned.as_str())
        .bind(removed);
    target
        .write_if_mark_is_ours(&[Statement::new(&DELETE_FEED_STATE, []), store])
        .await
}

/// Builds a query for the highest log id up to `newest` that has no entry, or 0 if there is none.
fn last_missing_id_sql(newest: u64) -> String {
    format!(
        "SELECT IIF(EXISTS (SELECT 1 FROM product_stock_logs WHERE id = {newest}),
            (SELECT id - 1 FROM product_stock_logs AS l
                WHERE NOT EXISTS (SELECT 1 FROM product_stock_logs WHERE id = l.id - 1) ORDER BY id DESC LIMIT 1),
            {newest})"
    )
}
