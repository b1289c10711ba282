//! The queries of a consistency check. They share one read-only transaction, and each reads a
//! limited number of rows.
//!
//! They also work on older schemas, so a database can be checked before it is migrated.

use std::collections::HashMap;
use std::ops::RangeInclusive;

use super::tally::{Held, Levels, RawKey, RawRecord, RecordRow, RowContent, VersionedLevels};
use crate::store::db::pool::Pool;
use crate::store::db::row::{Row, damaged_column_error};
use crate::store::db::session::Session;
use crate::store::db::statement::{Sql, Statement};
use crate::store::{Page, Store, StoreError, skus};

const ROW_IDS_PER_PAGE: u64 = 2_000;

/// The migration that adds `stock_skus`.
const FIRST_SCHEMA_WITH_SKUS: u64 = 7;

/// The migration that adds the baselines of records.
const FIRST_SCHEMA_WITH_BASELINES: u64 = 18;

/// Raises the timeout, because the session sits idle while the output waits for a slow reader such
/// as `less`.
const BEGIN_SNAPSHOT: Sql = Sql {
    mysql: "SET wait_timeout = 600; SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ;
        START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY",
    sqlite: "BEGIN",
};

/// A table whose rows belong to records.
pub(super) struct ScannedTable {
    /// What progress reports call the table's rows.
    pub(super) what: &'static str,
    /// Selects a page of rows, given a range of row ids and a range of record ids. `+ 0` forces
    /// the database to use the primary key.
    page: Sql,
    /// Finds the next row id after a given one. Pruning and restores leave large gaps between ids.
    next: Sql,
    content: fn(&Row) -> Result<RowContent, StoreError>,
}

/// Describes the table of records, given the columns for their baselines.
macro_rules! records_table {
    ($baseline:literal) => {
        ScannedTable {
            what: "records",
            page: Sql::portable(concat!(
                "SELECT id AS stock_id, variant_id, warehouse_id, version, pruned_version,
                    stock, available_stock, locked_stock, reserved_stock, held_locked, held_reserved, ",
                $baseline,
                " FROM product_stocks WHERE id BETWEEN ? AND ? AND id + 0 BETWEEN ? AND ? ORDER BY id",
            )),
            next: Sql::portable("SELECT MIN(id) AS id FROM product_stocks WHERE id > ?"),
            content: parse_record,
        }
    };
}

const RECORDS_TABLE: ScannedTable =
    records_table!("baseline_version, baseline_available, baseline_locked, baseline_reserved");

const RECORDS_TABLE_WITHOUT_BASELINES: ScannedTable = records_table!("NULL AS baseline_version");

pub(super) const LOG_TABLE: ScannedTable = ScannedTable {
    what: "log entries",
    page: Sql::portable(
        "SELECT stock_id, variant_id, warehouse_id, version,
            before_available, before_locked, before_reserved, after_available, after_locked, after_reserved
        FROM product_stock_logs WHERE id BETWEEN ? AND ? AND stock_id + 0 BETWEEN ? AND ? ORDER BY id",
    ),
    next: Sql::portable("SELECT MIN(id) AS id FROM product_stock_logs WHERE id > ?"),
    content: parse_entry,
};

pub(super) const HOLDS_TABLE: ScannedTable = ScannedTable {
    what: "open holds",
    page: Sql::portable(
        "SELECT stock_id, variant_id, warehouse_id, locked, reserved
        FROM stock_holds WHERE id BETWEEN ? AND ? AND stock_id + 0 BETWEEN ? AND ? AND (locked <> 0 OR reserved <> 0)",
    ),
    next: Sql::portable("SELECT MIN(id) AS id FROM stock_holds WHERE id > ?"),
    content: |row| parse_held(row, ["locked", "reserved"]).map(RowContent::OpenHold),
};

const SELECT_PRODUCTS_OF_VARIANTS: Sql = Sql {
    mysql: "SELECT variant_id, MIN(product_id) AS lowest, MAX(product_id) AS highest
        FROM product_stocks FORCE INDEX (product_stocks_key)
        WHERE variant_id >= ? GROUP BY variant_id ORDER BY variant_id LIMIT 1000",
    sqlite: "SELECT variant_id, MIN(product_id) AS lowest, MAX(product_id) AS highest
        FROM product_stocks WHERE variant_id >= ? GROUP BY variant_id ORDER BY variant_id LIMIT 1000",
};

/// A variant, and its SKU if it has one.
#[derive(Debug)]
pub(crate) struct Variant {
    pub(crate) id: i64,
    pub(crate) sku: Option<String>,
}

/// A consistent snapshot of the database. Dropping it closes its connection, which ends the
/// transaction.
pub(super) struct Snapshot {
    session: Session,
    schema: u64,
}

impl Snapshot {
    /// Fails at once if one of the tables is missing.
    pub(super) async fn open(store: &Store, schema: u64) -> Result<Self, StoreError> {
        let begin = match store.reads {
            Pool::MySql(_) => BEGIN_SNAPSHOT.mysql,
            Pool::Sqlite(..) => BEGIN_SNAPSHOT.sqlite,
        };
        let mut session = store.reads.acquire_session().await?;
        session.fetch_raw(begin.to_owned()).await?;
        let mut snapshot = Self { session, schema };
        for table in [&RECORDS_TABLE, &LOG_TABLE, &HOLDS_TABLE] {
            snapshot.next_row_id(table, 0).await?;
        }
        snapshot.read_variants(&[0]).await?;
        Ok(snapshot)
    }

    pub(super) fn records_table(&self) -> &'static ScannedTable {
        if self.schema >= FIRST_SCHEMA_WITH_BASELINES {
            &RECORDS_TABLE
        } else {
            &RECORDS_TABLE_WITHOUT_BASELINES
        }
    }

    /// Reads a page of the rows that belong to `records`, starting at row id `start`. A page can be
    /// empty even though more pages follow.
    pub(super) async fn read_page(
        &mut self,
        table: &'static ScannedTable,
        start: u64,
        records: RangeInclusive<u64>,
    ) -> Result<Page<RecordRow>, StoreError> {
        let last = start + ROW_IDS_PER_PAGE - 1;
        let values = [start, last, *records.start(), *records.end()].map(Into::into);
        let rows = self
            .session
            .fetch_all(Statement::new(&table.page, values))
            .await?;
        let parsed = rows.iter().map(|row| parse_row(table, row));
        Ok(Page {
            items: parsed.collect::<Result<_, _>>()?,
            next: self.next_row_id(table, last).await?,
        })
    }

    async fn next_row_id(
        &mut self,
        table: &'static ScannedTable,
        id: u64,
    ) -> Result<Option<u64>, StoreError> {
        let statement = Statement::new(&table.next, [id.into()]);
        self.session
            .fetch_one(statement)
            .await?
            .optional_unsigned("id")
    }

    /// Scans a page of variants, starting at `start`. Returns each variant that has several
    /// products, with its lowest and highest product id.
    pub(super) async fn variants_with_several_products(
        &mut self,
        start: u64,
    ) -> Result<Page<(i64, [i64; 2])>, StoreError> {
        let statement = Statement::new(&SELECT_PRODUCTS_OF_VARIANTS, [start.into()]);
        let mut items = Vec::new();
        let mut next = None;
        for row in self.session.fetch_all(statement).await? {
            let [id, lowest, highest] = parse_numbers(&row, ["variant_id", "lowest", "highest"])?;
            if lowest != highest {
                items.push((id, [lowest, highest]));
            }
            next = id.checked_add(1).map(i64::unsigned_abs);
        }
        Ok(Page { items, next })
    }

    /// Returns these variants in the same order.
    pub(super) async fn read_variants(&mut self, ids: &[i64]) -> Result<Vec<Variant>, StoreError> {
        let mut found = HashMap::new();
        if self.schema >= FIRST_SCHEMA_WITH_SKUS && !ids.is_empty() {
            let valid_ids = ids.iter().filter_map(|id| u64::try_from(*id).ok());
            let statement = skus::select_by_variants(valid_ids);
            for row in self.session.fetch_all(statement).await? {
                let [id] = parse_numbers(&row, ["variant_id"])?;
                found.insert(id, row.string("sku")?);
            }
        }
        let variant = |&id| Variant {
            id,
            sku: found.get(&id).cloned(),
        };
        Ok(ids.iter().map(variant).collect())
    }
}

fn parse_row(table: &ScannedTable, row: &Row) -> Result<RecordRow, StoreError> {
    let [variant_id, warehouse_id] = parse_numbers(row, ["variant_id", "warehouse_id"])?;
    Ok(RecordRow {
        stock_id: row.unsigned("stock_id")?,
        key: RawKey {
            variant_id,
            warehouse_id,
        },
        content: (table.content)(row)?,
    })
}

fn parse_record(row: &Row) -> Result<RowContent, StoreError> {
    let [stock, version, pruned_version] =
        parse_numbers(row, ["stock", "version", "pruned_version"])?;
    let levels = parse_levels(row, ["available_stock", "locked_stock", "reserved_stock"])?;
    Ok(RowContent::Record(RawRecord {
        stock,
        state: VersionedLevels { version, levels },
        pruned_version,
        baseline: parse_baseline(row)?,
        held: parse_held(row, ["held_locked", "held_reserved"])?,
    }))
}

fn parse_baseline(row: &Row) -> Result<Option<VersionedLevels>, StoreError> {
    let Some(version) = row.optional_signed("baseline_version")? else {
        return Ok(None);
    };
    let levels = parse_levels(
        row,
        ["baseline_available", "baseline_locked", "baseline_reserved"],
    )?;
    Ok(Some(VersionedLevels { version, levels }))
}

fn parse_entry(row: &Row) -> Result<RowContent, StoreError> {
    let [version] = parse_numbers(row, ["version"])?;
    let before = parse_levels(
        row,
        ["before_available", "before_locked", "before_reserved"],
    )?;
    let levels = parse_levels(row, ["after_available", "after_locked", "after_reserved"])?;
    let after = VersionedLevels { version, levels };
    Ok(RowContent::Entry { before, after })
}

fn parse_levels(row: &Row, columns: [&str; 3]) -> Result<Levels, StoreError> {
    let [available, locked, reserved] = parse_numbers(row, columns)?;
    Ok(Levels {
        available,
        locked,
        reserved,
    })
}

fn parse_held(row: &Row, columns: [&str; 2]) -> Result<Held, StoreError> {
    let [locked, reserved] = parse_numbers(row, columns)?;
    Ok(Held { locked, reserved })
}

fn parse_numbers<const N: usize>(row: &Row, columns: [&str; N]) -> Result<[i64; N], StoreError> {
    let mut numbers = [0; N];
    for (number, column) in numbers.iter_mut().zip(columns) {
        *number = row
            .optional_signed(column)?
            .ok_or_else(|| damaged_column_error(column, &"NULL"))?;
    }
    Ok(numbers)
}
