//! Compares every record with its log and its holds, using a single snapshot. The check locks no
//! rows and writes nothing.
//!
//! Each table is read in the order of its primary key, and each row is added to the tally of its
//! record. Reading record by record instead would cost a disk access for each entry, once the log
//! is larger than the database's memory.

mod snapshot;
mod tally;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use anyhow::ensure;

use self::snapshot::{HOLDS_TABLE, LOG_TABLE, ScannedTable, Snapshot};
use self::tally::{RecordRow, RecordTally};
use super::{MAX_PAGE, Store, StoreError};

pub(crate) use self::snapshot::Variant;
pub(crate) use self::tally::Difference;

/// How many records one pass over the tables compares. Their tallies take about 50 MB.
const MAX_RECORDS_PER_PASS: usize = 200_000;

/// What a check reports while it runs.
#[derive(Debug)]
pub(crate) enum CheckEvent {
    /// A pass has read `records` records, and expects about `entries` log entries for them.
    Comparing { records: u64, entries: u64 },
    /// Another `rows` rows of a table were read.
    Read { what: &'static str, rows: u64 },
    /// A record is not consistent.
    Differs {
        variant: Variant,
        warehouse_id: i64,
        differences: Vec<Difference>,
    },
    /// A variant's records belong to different products, two of which are in `ids`.
    SeveralProducts { variant: Variant, ids: [i64; 2] },
}

/// What a check has read, and how many records differ.
#[derive(Debug, Default)]
pub(crate) struct CheckSummary {
    pub(crate) records: u64,
    pub(crate) entries: u64,
    pub(crate) open_holds: u64,
    pub(crate) differing: u64,
    /// The records without differences whose levels could not be compared with anything.
    pub(crate) uncompared: u64,
}

/// Checks the tables of this version or of an older one. Stops if `report` fails.
pub(crate) async fn check(
    store: &Store,
    report: impl FnMut(CheckEvent) -> anyhow::Result<()>,
) -> anyhow::Result<CheckSummary> {
    check_in_passes(store, MAX_RECORDS_PER_PASS, report).await
}

async fn check_in_passes(
    store: &Store,
    records_per_pass: usize,
    report: impl FnMut(CheckEvent) -> anyhow::Result<()>,
) -> anyhow::Result<CheckSummary> {
    let schema = store.schema_version().await?;
    ensure!(schema > 0, "the database has no stock tables");
    let snapshot = match Snapshot::open(store, schema).await {
        // Report a missing table without the usual advice to migrate, because a migration does not
        // bring a lost table back.
        Err(StoreError::MissingTable(cause)) => anyhow::bail!("a table is missing: {cause}"),
        opened => opened?,
    };
    let mut check = Checker {
        snapshot,
        summary: CheckSummary::default(),
        report,
    };
    let mut next = Some(TallyWindow::new(records_per_pass));
    while let Some(mut window) = next {
        check.fill_window(&mut window).await?;
        check.report_differences(&window).await?;
        next = window.into_next();
    }
    check.report_variants_with_several_products().await?;
    Ok(check.summary)
}

struct Checker<R> {
    snapshot: Snapshot,
    summary: CheckSummary,
    report: R,
}

impl<R: FnMut(CheckEvent) -> anyhow::Result<()>> Checker<R> {
    async fn fill_window(&mut self, window: &mut TallyWindow) -> anyhow::Result<()> {
        self.scan_table(self.snapshot.records_table(), window)
            .await?;
        let expected = window.tallies().map(RecordTally::estimated_entry_count);
        (self.report)(CheckEvent::Comparing {
            records: window.tallies().count() as u64,
            entries: expected.fold(0, u64::saturating_add),
        })?;
        self.scan_table(&LOG_TABLE, window).await?;
        self.scan_table(&HOLDS_TABLE, window).await
    }

    async fn scan_table(
        &mut self,
        table: &'static ScannedTable,
        window: &mut TallyWindow,
    ) -> anyhow::Result<()> {
        let mut next = Some(0);
        while let Some(start) = next {
            let page = self
                .snapshot
                .read_page(table, start, window.record_id_range())
                .await?;
            let rows = page.items.len() as u64;
            for row in page.items {
                window.add_if_in_range(row);
            }
            let what = table.what;
            (self.report)(CheckEvent::Read { what, rows })?;
            next = page.next;
        }
        Ok(())
    }

    async fn report_differences(&mut self, window: &TallyWindow) -> anyhow::Result<()> {
        let mut differing = Vec::new();
        for tally in window.tallies() {
            self.summary.records += 1;
            self.summary.entries += tally.entries;
            self.summary.open_holds += tally.open_holds;
            if !tally.differences().is_empty() {
                self.summary.differing += 1;
                differing.push(tally);
            } else if !tally.can_compare_levels() {
                self.summary.uncompared += 1;
            }
        }
        for tallies in differing.chunks(MAX_PAGE as usize) {
            let ids = Vec::from_iter(tallies.iter().map(|tally| tally.key.variant_id));
            for (tally, variant) in tallies.iter().zip(self.snapshot.read_variants(&ids).await?) {
                (self.report)(CheckEvent::Differs {
                    variant,
                    warehouse_id: tally.key.warehouse_id,
                    differences: tally.differences(),
                })?;
            }
        }
        Ok(())
    }

    async fn report_variants_with_several_products(&mut self) -> anyhow::Result<()> {
        let mut next = Some(0);
        while let Some(start) = next {
            let page = self.snapshot.variants_with_several_products(start).await?;
            let (variant_ids, products): (Vec<_>, Vec<_>) = page.items.into_iter().unzip();
            let variants = self.snapshot.read_variants(&variant_ids).await?;
            for (variant, ids) in variants.into_iter().zip(products) {
                (self.report)(CheckEvent::SeveralProducts { variant, ids })?;
            }
            next = page.next;
        }
        Ok(())
    }
}

/// The records that one pass over the tables compares. Limiting their number limits the memory that
/// a check uses.
///
/// This holds the tallies for a range of record ids. The range starts out unbounded, and shrinks
/// whenever it holds too many records.
#[derive(Debug)]
struct TallyWindow {
    capacity: usize,
    first: u64,
    /// The first record id that is left for the next pass.
    end: Option<u64>,
    /// The tallies are boxed, because a map that is filled in key order leaves half of its slots
    /// empty.
    tallies: BTreeMap<u64, Box<RecordTally>>,
}

impl TallyWindow {
    fn new(capacity: usize) -> Self {
        Self {
            capacity,
            first: 0,
            end: None,
            tallies: BTreeMap::new(),
        }
    }

    /// The empty window of the next pass. `None` after the last pass.
    fn into_next(self) -> Option<Self> {
        Some(Self {
            first: self.end?,
            ..Self::new(self.capacity)
        })
    }

    fn record_id_range(&self) -> RangeInclusive<u64> {
        self.first..=self.end.map_or(u64::MAX, |end| end - 1)
    }

    /// Ignores a row whose record belongs to another pass.
    fn add_if_in_range(&mut self, row: RecordRow) {
        if !self.record_id_range().contains(&row.stock_id) {
            return;
        }
        let new = || Box::new(RecordTally::new(row.key));
        self.tallies
            .entry(row.stock_id)
            .or_insert_with(new)
            .add(row);
        if self.tallies.len() > self.capacity {
            self.end = self.tallies.pop_last().map(|(stock_id, _)| stock_id);
        }
    }

    fn tallies(&self) -> impl Iterator<Item = &RecordTally> {
        self.tallies.values().map(Box::as_ref)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::operation::{Quantity, StockKey};
    use crate::store::db::statement::{Sql, Statement};

    #[tokio::test]
    async fn the_consistency_check_gives_the_same_result_in_any_number_of_passes() {
        const DELETE: Sql = Sql::portable("DELETE FROM product_stocks WHERE id IN (1, 4, 7)");
        let folder = tempfile::tempdir().unwrap();
        let url = format!("sqlite:{}/stock.db", folder.path().display());
        let store = crate::store::open(&url.parse().unwrap()).await.unwrap();
        store.migrate().await.unwrap();
        for variant in 1..=7 {
            let key = StockKey::new(variant, 0).unwrap();
            let units = Quantity::new(5).unwrap();
            store.create(key.variant_id, key, units).await.unwrap();
        }
        store
            .execute_in_transaction(Statement::new(&DELETE, []))
            .await
            .unwrap();
        for records_per_pass in 1..=8 {
            let mut passes = 0;
            let mut named = Vec::new();
            let summary = check_in_passes(&store, records_per_pass, |event| {
                match event {
                    CheckEvent::Comparing { .. } => passes += 1,
                    CheckEvent::Differs { variant, .. } => named.push(variant.id),
                    _ => {}
                }
                Ok(())
            });
            let summary = summary.await.unwrap();
            assert_eq!((summary.records, summary.entries), (7, 7));
            assert_eq!(named, [1, 4, 7]);
            assert_eq!(passes, 7_usize.div_ceil(records_per_pass));
        }
    }
}
