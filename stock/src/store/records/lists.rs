//! Pages of records.
//!
//! A statement with a filter names its indexes. Otherwise a database may prefer the primary key,
//! because it matches the list's order, and read the whole table. A NULL warehouse matches all
//! warehouses.

use std::ops::Range;
use std::time::Instant;

use super::{parse_record, parse_stock_row};
use crate::domain::operation::Id;
use crate::domain::record::{StockRecord, StockRow};
use crate::domain::sku::WithSku;
use crate::store::db::row::Row;
use crate::store::db::statement::{Sql, Statement};
use crate::store::{Filter, Page, PageSize, Store, StoreError, skus};

/// Builds a query for records with their SKUs, given the SQL that follows the column list.
macro_rules! select_with_skus {
    ($both:literal) => {
        select_with_skus!($both, $both)
    };
    ($mysql:literal, $sqlite:literal) => {
        Sql {
            mysql: concat!(
                "SELECT ",
                record_columns!(public),
                select_with_skus!(),
                $mysql
            ),
            sqlite: concat!(
                "SELECT ",
                record_columns!(public),
                select_with_skus!(),
                $sqlite
            ),
        }
    };
    () => {
        ", (SELECT sku FROM stock_skus WHERE variant_id = s.variant_id) AS sku "
    };
}

mod prefix;

pub(crate) use self::prefix::SkuPrefixSearch;

/// How many record ids one query for [`Filter::AvailableBelow`] scans. There is no index on
/// available units, because every order would have to update it.
const IDS_SCANNED_PER_LOW_STOCK_QUERY: u64 = 20_000;

const SELECT_ALL: Sql =
    select_with_skus!("FROM product_stocks AS s WHERE id > ? ORDER BY id LIMIT ?");

const SELECT_LOW_STOCK: Sql = select_with_skus!(
    "FROM product_stocks AS s WHERE available_stock < ? AND id > ? AND id <= ? ORDER BY id LIMIT ?"
);

const SELECT_IN_WAREHOUSE: Sql = select_with_skus!(
    "FROM product_stocks AS s FORCE INDEX (product_stocks_warehouse)
        WHERE warehouse_id = ? AND id > ? ORDER BY id LIMIT ?",
    "FROM product_stocks AS s INDEXED BY product_stocks_warehouse
        WHERE warehouse_id = ? AND id > ? ORDER BY id LIMIT ?"
);

/// A server may choose between the two indexes. For a warehouse that has most of the records, it
/// scans the range of ids several times faster than it follows the warehouse's index.
///
/// NOTE: the warehouse is a range, because with `=`, MariaDB may read all its records for each
/// page.
const SELECT_LOW_STOCK_IN_WAREHOUSE: Sql = select_with_skus!(
    "FROM product_stocks AS s FORCE INDEX (PRIMARY, product_stocks_warehouse)
        WHERE available_stock < ? AND warehouse_id >= ? AND warehouse_id <= ? AND id > ? AND id <= ?
        ORDER BY id LIMIT ?",
    "FROM product_stocks AS s INDEXED BY product_stocks_warehouse
        WHERE available_stock < ? AND warehouse_id = ? AND warehouse_id = ? AND id > ? AND id <= ?
        ORDER BY id LIMIT ?"
);

/// SQLite's index on the key has no name, so it cannot be forced. Instead, the unary plus stops
/// SQLite from using the primary key.
const SELECT_BY_VARIANT: Sql = select_with_skus!(
    "FROM product_stocks AS s FORCE INDEX (product_stocks_key)
        WHERE variant_id = ? AND warehouse_id = COALESCE(?, warehouse_id) AND id > ? ORDER BY id LIMIT ?",
    "FROM product_stocks AS s
        WHERE variant_id = ? AND warehouse_id = COALESCE(?, warehouse_id) AND +id > ? ORDER BY +id LIMIT ?"
);

const SELECT_BY_PRODUCT: Sql = select_with_skus!(
    "FROM product_stocks AS s FORCE INDEX (product_stocks_product)
        WHERE product_id = ? AND warehouse_id = COALESCE(?, warehouse_id) AND id > ? ORDER BY id LIMIT ?",
    "FROM product_stocks AS s INDEXED BY product_stocks_product
        WHERE product_id = ? AND warehouse_id = COALESCE(?, warehouse_id) AND id > ? ORDER BY id LIMIT ?"
);

const SELECT_BY_VARIANTS_IN_WAREHOUSE: Sql = select_with_skus!(
    "FROM JSON_TABLE(?, '$[*]' COLUMNS (wanted BIGINT PATH '$[0]')) AS listed
        STRAIGHT_JOIN product_stocks AS s FORCE INDEX (product_stocks_key) ON s.variant_id = wanted
        WHERE s.warehouse_id = ? AND s.id > ? ORDER BY s.id LIMIT ?",
    "FROM json_each(?) CROSS JOIN product_stocks AS s ON s.variant_id = value ->> 0
        WHERE s.warehouse_id = ? AND +s.id > ? ORDER BY +s.id LIMIT ?"
);

const SELECT_BY_VARIANTS: Sql = select_with_skus!(
    "FROM JSON_TABLE(?, '$[*]' COLUMNS (wanted BIGINT PATH '$[0]')) AS listed
        STRAIGHT_JOIN product_stocks AS s FORCE INDEX (product_stocks_key) ON s.variant_id = wanted
        WHERE s.id > ? ORDER BY s.id LIMIT ?",
    "FROM json_each(?) CROSS JOIN product_stocks AS s ON s.variant_id = value ->> 0
        WHERE +s.id > ? ORDER BY +s.id LIMIT ?"
);

const SELECT_RESIDENT_RECORDS: Sql = Sql::portable(concat!(
    "SELECT ",
    record_columns!(),
    "FROM product_stocks AS s WHERE resident_epoch IS NOT NULL AND id > ? ORDER BY id LIMIT ?"
));

/// Every SKU has a record, so the table of SKUs does not need to be checked too.
const SELECT_ANY_VARIANT_OR_PRODUCT_IN_RANGE: Sql = Sql::portable(
    "SELECT 1 AS used FROM product_stocks WHERE variant_id >= ? AND variant_id < ?
    UNION ALL SELECT 1 FROM product_stocks WHERE product_id >= ? AND product_id < ?
    LIMIT 1",
);

/// Which records to list, and how long the store may search for them.
#[derive(Debug)]
pub(crate) struct RecordSearch<'a> {
    pub(crate) filter: &'a Filter,
    /// `None` for all warehouses. [`Filter::Variants`] has its own.
    pub(crate) warehouse_id: Option<Id>,
    /// Once this deadline has passed, the page is returned even if it is not full.
    pub(crate) until: Instant,
}

impl Store {
    /// Returns a page of records with their SKUs. The cursor is the last id that was scanned.
    pub(crate) async fn search(
        &self,
        search: &RecordSearch<'_>,
        after: Option<u64>,
        size: PageSize,
    ) -> Result<Page<WithSku<StockRecord>>, StoreError> {
        let after = after.unwrap_or(0);
        if !matches!(search.filter, Filter::AvailableBelow(_)) {
            let statement = search_statement(search).bind(after);
            return self
                .query_page(statement, size, parse_record_with_sku, record_id)
                .await;
        }
        let mut found = Vec::new();
        let mut next = self.cursor_before_next_record(search, after).await?;
        while let Some(after) = next {
            let last = after.saturating_add(IDS_SCANNED_PER_LOW_STOCK_QUERY);
            let missing = u64::from(size.get()) + 1 - found.len() as u64;
            let statement = search_statement(search)
                .bind(after)
                .bind(last)
                .bind(missing);
            found.extend(self.query_rows(statement, parse_record_with_sku).await?);
            if found.len() > size.get() as usize || last == u64::MAX {
                return Ok(Page::new(found, size, record_id));
            }
            next = self.cursor_before_next_record(search, last).await?;
            if Instant::now() >= search.until {
                break;
            }
        }
        Ok(Page { items: found, next })
    }

    /// Moves a cursor past unused ids and other warehouses' records, or returns `None` at the end.
    async fn cursor_before_next_record(
        &self,
        search: &RecordSearch<'_>,
        after: u64,
    ) -> Result<Option<u64>, StoreError> {
        let unfiltered = RecordSearch {
            filter: &Filter::All,
            ..*search
        };
        let statement = search_statement(&unfiltered).bind(after).bind(1_u64);
        let mut next = self.query_rows(statement, Row::row_id).await?;
        Ok(next.pop().map(|id| id - 1))
    }

    /// Returns a page of these variants' records, ordered by id. If `warehouse_id` is `None`, all
    /// warehouses are included.
    pub(crate) async fn list_records_of_variants(
        &self,
        variant_ids: &[Id],
        warehouse_id: Option<Id>,
        after: Option<u64>,
        size: PageSize,
    ) -> Result<Page<WithSku<StockRecord>>, StoreError> {
        let statement = select_by_variants(variant_ids, warehouse_id).bind(after.unwrap_or(0));
        self.query_page(statement, size, parse_record_with_sku, record_id)
            .await
    }

    /// Returns a page of resident records, ordered by id. The cursor is the id of the last record.
    pub async fn residents(
        &self,
        after: Option<u64>,
        size: PageSize,
    ) -> Result<Page<StockRow>, StoreError> {
        let statement = Statement::new(&SELECT_RESIDENT_RECORDS, [after.unwrap_or(0).into()]);
        self.query_page(statement, size, parse_stock_row, |row| row.record.id)
            .await
    }

    /// Whether a variant or a product has one of these ids.
    pub(crate) async fn has_variant_or_product_in(
        &self,
        ids: &Range<u64>,
    ) -> Result<bool, StoreError> {
        let values = [ids.start, ids.end, ids.start, ids.end].map(Into::into);
        let found = self.query_rows(
            Statement::new(&SELECT_ANY_VARIANT_OR_PRODUCT_IN_RANGE, values),
            |_| Ok(()),
        );
        Ok(!found.await?.is_empty())
    }
}

fn search_statement(search: &RecordSearch<'_>) -> Statement<'static> {
    let warehouse_id = search.warehouse_id.map(Id::get);
    let narrowed = |sql, value: u64| Statement::new(sql, [value.into(), warehouse_id.into()]);
    match search.filter {
        Filter::All if warehouse_id.is_some() => {
            Statement::new(&SELECT_IN_WAREHOUSE, [warehouse_id.into()])
        }
        Filter::All => Statement::new(&SELECT_ALL, []),
        Filter::AvailableBelow(units) if warehouse_id.is_some() => {
            narrowed(&SELECT_LOW_STOCK_IN_WAREHOUSE, *units).bind(warehouse_id)
        }
        Filter::AvailableBelow(units) => Statement::new(&SELECT_LOW_STOCK, [(*units).into()]),
        Filter::Variant(id) => narrowed(&SELECT_BY_VARIANT, id.get()),
        Filter::Product(id) => narrowed(&SELECT_BY_PRODUCT, id.get()),
        Filter::Variants {
            variant_ids,
            warehouse_id,
        } => select_by_variants(variant_ids, Some(*warehouse_id)),
    }
}

fn select_by_variants(variant_ids: &[Id], warehouse_id: Option<Id>) -> Statement<'static> {
    // Remove duplicates, so that a variant that is named twice is listed once.
    let mut ids: Vec<_> = variant_ids.iter().map(|id| [id.get()]).collect();
    ids.sort_unstable();
    ids.dedup();
    match warehouse_id {
        Some(id) => Statement::new(&SELECT_BY_VARIANTS_IN_WAREHOUSE, [])
            .bind_rows_as_json(ids)
            .bind(id.get()),
        None => Statement::new(&SELECT_BY_VARIANTS, []).bind_rows_as_json(ids),
    }
}

fn parse_record_with_sku(row: &Row) -> Result<WithSku<StockRecord>, StoreError> {
    Ok(WithSku {
        item: parse_record(row)?,
        sku: skus::parse_sku(row)?,
    })
}

fn record_id(found: &WithSku<StockRecord>) -> u64 {
    found.item.id
}
