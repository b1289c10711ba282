//! The reads that only an import needs. Each covers a batch of rows, or a page of the shop.

use std::collections::HashMap;

use super::parse_record;
use crate::domain::operation::{Id, Operation, StockKey};
use crate::domain::record::StockRecord;
use crate::domain::sku::Sku;
use crate::store::db::row::Row;
use crate::store::db::statement::{Hex, Sql, Statement, unhex};
use crate::store::{Page, Store, StoreError, skus};

/// How many rows a scan of the shop reads at a time.
const ROWS_PER_SCAN: u64 = 5_000;

/// How many of a record's newest entries are searched for the last change of its stock.
const MAX_ENTRIES_SINCE_STOCK_CHANGE: u64 = 100;

/// Reads both SKU tables in one statement, so that a concurrent rename cannot hide a SKU.
const SELECT_RECORDS_OF_SKUS: Sql = Sql {
    mysql: concat!("SELECT position, COALESCE(p.variant_id, f.variant_id) AS bound, ", record_columns!(public), "
        FROM JSON_TABLE(?, '$[*]' COLUMNS (position BIGINT PATH '$[2]',
            wanted VARCHAR(256) CHARACTER SET ascii PATH '$[0]', w BIGINT PATH '$[1]')) AS listed
        LEFT JOIN stock_skus AS p FORCE INDEX (PRIMARY) ON p.sku = ", unhex!(utf8, "wanted"), "
        LEFT JOIN stock_former_skus AS f FORCE INDEX (PRIMARY) ON p.sku IS NULL AND f.sku = ", unhex!(utf8, "wanted"), "
        LEFT JOIN product_stocks AS s FORCE INDEX (product_stocks_key)
            ON s.variant_id = COALESCE(p.variant_id, f.variant_id) AND s.warehouse_id = w
        WHERE p.sku IS NOT NULL OR f.sku IS NOT NULL"),
    sqlite: concat!("SELECT k.value ->> 2 AS position, COALESCE(p.variant_id, f.variant_id) AS bound, ", record_columns!(public), "
        FROM json_each(?) AS k
        LEFT JOIN stock_skus AS p ON p.sku = ", unhex!(sqlite, "k.value ->> 0"), "
        LEFT JOIN stock_former_skus AS f ON p.sku IS NULL AND f.sku = ", unhex!(sqlite, "k.value ->> 0"), "
        LEFT JOIN product_stocks AS s
            ON s.variant_id = COALESCE(p.variant_id, f.variant_id) AND s.warehouse_id = k.value ->> 1
        WHERE p.sku IS NOT NULL OR f.sku IS NOT NULL"),
};

/// Takes pairs of a record's id and the oldest version to look at.
const SELECT_LAST_STOCK_CHANGES: Sql = Sql {
    mysql: "SELECT stock_id, version, action, before_stock
        FROM JSON_TABLE(?, '$[*]' COLUMNS (record BIGINT PATH '$[0]', oldest BIGINT PATH '$[1]')) AS k
        STRAIGHT_JOIN product_stock_logs FORCE INDEX (PRIMARY) ON id = (
            SELECT id FROM product_stock_logs FORCE INDEX (product_stock_logs_version)
            WHERE stock_id = k.record AND (version = 0 OR before_stock <> after_stock OR version < k.oldest)
            ORDER BY version DESC LIMIT 1)
        WHERE version >= k.oldest",
    sqlite: "SELECT stock_id, version, action, before_stock
        FROM json_each(?) AS k CROSS JOIN product_stock_logs AS l ON l.id = (
            SELECT id FROM product_stock_logs
            WHERE stock_id = k.value ->> 0 AND version >= k.value ->> 1 AND (version = 0 OR before_stock <> after_stock)
            ORDER BY version DESC LIMIT 1)",
};

const SELECT_STOCKED_RECORDS: Sql = Sql::portable(
    "SELECT id, variant_id, warehouse_id FROM product_stocks
    WHERE id > ? AND available_stock > 0 ORDER BY id LIMIT ?",
);

const SELECT_SKUS: Sql =
    Sql::portable("SELECT sku FROM stock_skus WHERE sku > ? ORDER BY sku LIMIT ?");

const SELECT_WAREHOUSES: Sql =
    Sql::portable("SELECT DISTINCT warehouse_id FROM product_stocks ORDER BY warehouse_id LIMIT ?");

/// What a SKU names in a warehouse.
#[derive(Debug)]
pub(crate) struct SkuInWarehouse<'a> {
    pub(crate) sku: &'a Sku,
    pub(crate) key: StockKey,
    /// `None` if the variant has no record in the warehouse.
    pub(crate) record: Option<StockRecord>,
}

/// What has last changed a record's stock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StockChange {
    Creation,
    Reset { from: u64 },
    Other,
}

impl Store {
    /// Looks up current or former SKUs, each in a warehouse. Leaves out the unknown ones.
    pub(crate) async fn look_up_skus<'a>(
        &self,
        mut wanted: Vec<(&'a Sku, Id)>,
    ) -> Result<Vec<SkuInWarehouse<'a>>, StoreError> {
        if wanted.is_empty() {
            return Ok(Vec::new());
        }
        // Neighbours in the index are then read together.
        wanted.sort_unstable();
        wanted.dedup();
        let rows = wanted.iter().enumerate();
        let rows = rows.map(|(position, (sku, id))| (Hex(sku.as_str()), id.get(), position));
        let statement = Statement::new(&SELECT_RECORDS_OF_SKUS, []).bind_rows_as_json(rows);
        let read = |row: &Row| {
            let position = usize::try_from(row.unsigned("position")?).ok();
            let asked = position.and_then(|position| wanted.get(position));
            let &(sku, warehouse_id) = asked.ok_or(sqlx::Error::RowNotFound)?;
            let has_record = row.optional_signed("id")?.is_some();
            Ok(SkuInWarehouse {
                sku,
                key: StockKey {
                    variant_id: row.id("bound")?,
                    warehouse_id,
                },
                record: has_record.then(|| parse_record(row)).transpose()?,
            })
        };
        self.query_rows(statement, read).await
    }

    /// Returns what has last changed the stock of these records, by record id. Leaves out a record
    /// if that change was pruned, or is not among its newest entries.
    pub(crate) async fn last_stock_changes(
        &self,
        records: &[StockRecord],
    ) -> Result<HashMap<u64, StockChange>, StoreError> {
        if records.is_empty() {
            return Ok(HashMap::new());
        }
        let rows = records.iter().map(|record| {
            let oldest = (record.version + 1).saturating_sub(MAX_ENTRIES_SINCE_STOCK_CHANGE);
            [record.id, oldest]
        });
        let statement = Statement::new(&SELECT_LAST_STOCK_CHANGES, []).bind_rows_as_json(rows);
        let changes = self.query_rows(statement, parse_stock_change).await?;
        Ok(changes.into_iter().collect())
    }

    /// Returns a page of the records that have available units, oldest first. The first cursor is
    /// 0.
    pub(crate) async fn stocked_records(&self, cursor: u64) -> Result<Page<StockKey>, StoreError> {
        let values = [cursor, ROWS_PER_SCAN].map(Into::into);
        let read = |row: &Row| Ok((row.row_id()?, row.key()?));
        let found = self.query_rows(Statement::new(&SELECT_STOCKED_RECORDS, values), read);
        let (ids, items): (Vec<_>, _) = found.await?.into_iter().unzip();
        let is_full = ids.len() as u64 == ROWS_PER_SCAN;
        let next = ids.last().copied().filter(|_| is_full);
        Ok(Page { items, next })
    }

    /// Returns the next current SKUs in their order, or none if `after` is the last one.
    pub(crate) async fn current_skus(&self, after: Option<&Sku>) -> Result<Vec<Sku>, StoreError> {
        let after = after.map_or("", Sku::as_str);
        let statement = Statement::new(&SELECT_SKUS, [after.into()]).bind(ROWS_PER_SCAN);
        let found = self.query_rows(statement, skus::parse_sku).await?;
        Ok(found.into_iter().flatten().collect())
    }

    /// Returns the first warehouses that have records.
    pub(crate) async fn first_warehouses(&self, limit: u64) -> Result<Vec<Id>, StoreError> {
        let statement = Statement::new(&SELECT_WAREHOUSES, [limit.into()]);
        self.query_rows(statement, |row| row.id("warehouse_id"))
            .await
    }
}

fn parse_stock_change(row: &Row) -> Result<(u64, StockChange), StoreError> {
    let change = if row.unsigned("version")? == 0 {
        StockChange::Creation
    } else if row.string("action")? == Operation::Reset.name() {
        let from = row.unsigned("before_stock")?;
        StockChange::Reset { from }
    } else {
        StockChange::Other
    };
    Ok((row.unsigned("stock_id")?, change))
}
