//! Copies a SQLite file into an empty database on MySQL or MariaDB.
//!
//! Rows keep their ids, so request ids, holds and feed cursors stay valid. A mark in the target
//! prevents any instance from starting there until the target has been compared with the source.

mod feed;
mod rows;
mod source;
mod tables;
mod target;

use std::path::Path;

use anyhow::{Context as _, ensure};
use futures_util::TryStreamExt as _;

use self::rows::RowsDigest;
use self::source::Source;
use self::tables::CopiedTable;
use self::target::Target;
use super::Store;

/// How many rows are written, read or deleted at once.
const ROWS_PER_BATCH: usize = 1_000;

/// What a copy reports while it runs.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Progress<'a> {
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

/// Copies the file into `store`, which must be on a server. Returns the number of rows.
pub(crate) async fn copy(
    file: &Path,
    store: &Store,
    report: &mut impl FnMut(Progress<'_>),
) -> anyhow::Result<u64> {
    let tables = tables::tables_to_copy().await?;
    let source = Source::open(file).await?;
    let target = Target::new(store);
    if target.take_over().await? {
        report(Progress::Clearing);
        target.delete_unfinished_copy(&tables).await?;
    }
    target.prepare(&tables).await?;
    let copied = copy_and_verify(&tables, source, &target, report).await;
    let rows =
        copied.context("the copy did not finish, so no instance will start on the target")?;
    target.finish().await?;
    Ok(rows)
}

/// Copies all tables and compares the result. The target must already be marked as unfinished.
async fn copy_and_verify(
    tables: &[CopiedTable],
    mut source: Source,
    target: &Target<'_>,
    report: &mut impl FnMut(Progress<'_>),
) -> anyhow::Result<u64> {
    let rows = source.count_rows(tables).await?;
    report(Progress::Copying { rows });
    let mut digests = Vec::new();
    for table in tables {
        let copied = copy_table(table, &mut source, target, report).await;
        digests.push(copied.with_context(|| table.name.clone())?);
    }
    feed::copy_feed_state(&mut source, target).await?;
    report(Progress::Comparing { rows });
    for (table, written) in tables.iter().zip(digests) {
        let compared = compare_table(table, written, target, report).await;
        compared.with_context(|| table.name.clone())?;
    }
    source.close().await?;
    Ok(rows)
}

async fn copy_table(
    table: &CopiedTable,
    source: &mut Source,
    target: &Target<'_>,
    report: &mut impl FnMut(Progress<'_>),
) -> anyhow::Result<RowsDigest> {
    let last_row_id = source.last_row_id(&table.name).await?;
    let mut digest = RowsDigest::default();
    let mut batches = source::read_batches(&mut source.reader, table);
    while let Some(batch) = batches.try_next().await? {
        source.detector.ensure_unchanged().await?;
        target.insert(table, &batch).await?;
        digest.add(&batch);
        let rows = batch.len() as u64;
        report(Progress::Advanced { rows });
    }
    if last_row_id > 0 {
        target.set_auto_increment_above(table, last_row_id).await?;
    }
    report(Progress::Copied {
        table: &table.name,
        rows: digest.rows,
    });
    Ok(digest)
}

/// Reads a table back, and fails unless it has exactly the rows that the source had.
async fn compare_table(
    table: &CopiedTable,
    written: RowsDigest,
    target: &Target<'_>,
    report: &mut impl FnMut(Progress<'_>),
) -> anyhow::Result<()> {
    let mut found = RowsDigest::default();
    let mut batch = target.rows_after(table, None).await?;
    while let Some(last) = batch.last() {
        found.add(&batch);
        let rows = batch.len() as u64;
        report(Progress::Advanced { rows });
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
