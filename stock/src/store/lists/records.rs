//! Pages of records, each with its SKU.
//!
//! Each statement names its index. Otherwise a database may prefer the primary key, which has the order of the list,
//! and read the whole table. A warehouse that is NULL means all warehouses.

use crate::domain::operation::{Id, MAX_INTEGER};
use crate::domain::record::StockRecord;
use crate::domain::sku::WithSku;
use crate::store::rows::Row;
use crate::store::statement::{Sql, Statement};
use crate::store::{Filter, Page, PageSize, Store, StoreError, rows, skus};

/// How many numbers of records a page of [`Filter::AvailableBelow`] examines. An index of the available units would have
/// to be written by every order.
const EXAMINED: u64 = 20_000;

const AVAILABLE_BELOW: Sql = Sql::same(
    "SELECT s.id, product_id, variant_id, warehouse_id, stock, available_stock, locked_stock, reserved_stock,
            version, (SELECT sku FROM stock_skus WHERE variant_id = s.variant_id) AS sku
    FROM product_stocks AS s
    WHERE available_stock < ? AND id > ? AND id <= ? ORDER BY id LIMIT ?",
);

const IN_WAREHOUSE: Sql = Sql {
    mysql: "SELECT s.id, product_id, variant_id, warehouse_id, stock, available_stock, locked_stock, reserved_stock,
            version, (SELECT sku FROM stock_skus WHERE variant_id = s.variant_id) AS sku
        FROM product_stocks AS s FORCE INDEX (product_stocks_warehouse)
        WHERE available_stock < ? AND warehouse_id = ? AND id > ? AND id <= ? ORDER BY id LIMIT ?",
    sqlite: "SELECT s.id, product_id, variant_id, warehouse_id, stock, available_stock, locked_stock, reserved_stock,
            version, (SELECT sku FROM stock_skus WHERE variant_id = s.variant_id) AS sku
        FROM product_stocks AS s INDEXED BY product_stocks_warehouse
        WHERE available_stock < ? AND warehouse_id = ? AND id > ? AND id <= ? ORDER BY id LIMIT ?",
};

/// The first record above a number.
const NEXT: Sql = Sql::same("SELECT id FROM product_stocks WHERE id > ? ORDER BY id LIMIT 1");

/// SQLite has no name for the index of the key. The plus sign rules out the primary key.
const OF_VARIANT: Sql = Sql {
    mysql: "SELECT s.id, product_id, variant_id, warehouse_id, stock, available_stock, locked_stock, reserved_stock,
            version, (SELECT sku FROM stock_skus WHERE variant_id = s.variant_id) AS sku
        FROM product_stocks AS s FORCE INDEX (product_stocks_key)
        WHERE variant_id = ? AND warehouse_id = COALESCE(?, warehouse_id) AND id > ? ORDER BY id LIMIT ?",
    sqlite: "SELECT s.id, product_id, variant_id, warehouse_id, stock, available_stock, locked_stock, reserved_stock,
            version, (SELECT sku FROM stock_skus WHERE variant_id = s.variant_id) AS sku
        FROM product_stocks AS s
        WHERE variant_id = ? AND warehouse_id = COALESCE(?, warehouse_id) AND +id > ? ORDER BY +id LIMIT ?",
};

const OF_PRODUCT: Sql = Sql {
    mysql: "SELECT s.id, product_id, variant_id, warehouse_id, stock, available_stock, locked_stock, reserved_stock,
            version, (SELECT sku FROM stock_skus WHERE variant_id = s.variant_id) AS sku
        FROM product_stocks AS s FORCE INDEX (product_stocks_product)
        WHERE product_id = ? AND warehouse_id = COALESCE(?, warehouse_id) AND id > ? ORDER BY id LIMIT ?",
    sqlite: "SELECT s.id, product_id, variant_id, warehouse_id, stock, available_stock, locked_stock, reserved_stock,
            version, (SELECT sku FROM stock_skus WHERE variant_id = s.variant_id) AS sku
        FROM product_stocks AS s INDEXED BY product_stocks_product
        WHERE product_id = ? AND warehouse_id = COALESCE(?, warehouse_id) AND id > ? ORDER BY id LIMIT ?",
};

const OF_VARIANTS: Sql = Sql {
    mysql: "SELECT s.id, product_id, variant_id, warehouse_id, stock, available_stock, locked_stock, reserved_stock,
            version, (SELECT sku FROM stock_skus WHERE variant_id = s.variant_id) AS sku
        FROM JSON_TABLE(?, '$[*]' COLUMNS (wanted BIGINT PATH '$[0]')) AS listed
        STRAIGHT_JOIN product_stocks AS s FORCE INDEX (product_stocks_key) ON s.variant_id = wanted
        WHERE s.warehouse_id = ? AND s.id > ? ORDER BY s.id LIMIT ?",
    sqlite: "SELECT s.id, product_id, variant_id, warehouse_id, stock, available_stock, locked_stock, reserved_stock,
            version, (SELECT sku FROM stock_skus WHERE variant_id = s.variant_id) AS sku
        FROM json_each(?) CROSS JOIN product_stocks AS s ON s.variant_id = value ->> 0
        WHERE s.warehouse_id = ? AND +s.id > ? ORDER BY +s.id LIMIT ?",
};

impl Store {
    /// A page of records by number. The cursor is the number up to which records were examined.
    pub async fn list(
        &self,
        filter: &Filter,
        after: Option<u64>,
        size: PageSize,
    ) -> Result<Page<StockRecord>, StoreError> {
        let page = self.list_with_skus(filter, None, after, size).await?;
        Ok(Page {
            items: page.items.into_iter().map(|found| found.item).collect(),
            next: page.next,
        })
    }

    /// Like [`list`](Self::list), in one warehouse if that is given. [`Filter::Variants`] has its own.
    pub(crate) async fn list_with_skus(
        &self,
        filter: &Filter,
        warehouse_id: Option<Id>,
        after: Option<u64>,
        size: PageSize,
    ) -> Result<Page<WithSku<StockRecord>>, StoreError> {
        let after = after.unwrap_or(0);
        let statement = statement(filter, warehouse_id.map(Id::get)).bind(after);
        let cursor = |found: &WithSku<StockRecord>| found.item.id;
        let last = match filter {
            // Every record matches.
            Filter::AvailableBelow(units) if *units > MAX_INTEGER => u64::MAX,
            Filter::AvailableBelow(_) => after.saturating_add(EXAMINED),
            _ => return self.page(statement, size, record, cursor).await,
        };
        let mut page = self
            .page(statement.bind(last), size, record, cursor)
            .await?;
        if page.next.is_none() && last < u64::MAX {
            let next = self.find(Statement::new(&NEXT, [last.into()]), rows::id);
            page.next = next.await?.pop().map(|id| id - 1);
        }
        Ok(page)
    }
}

fn statement(filter: &Filter, warehouse_id: Option<u64>) -> Statement<'static> {
    let narrowed = |sql, value: u64| Statement::new(sql, [value.into(), warehouse_id.into()]);
    match filter {
        Filter::AvailableBelow(units) if warehouse_id.is_some() => narrowed(&IN_WAREHOUSE, *units),
        Filter::AvailableBelow(units) => Statement::new(&AVAILABLE_BELOW, [(*units).into()]),
        Filter::Variant(id) => narrowed(&OF_VARIANT, id.get()),
        Filter::Product(id) => narrowed(&OF_PRODUCT, id.get()),
        Filter::Variants {
            variant_ids,
            warehouse_id,
        } => {
            // A variant that is named twice is listed once.
            let mut ids: Vec<_> = variant_ids.iter().map(|id| [id.get()]).collect();
            ids.sort_unstable();
            ids.dedup();
            let statement = Statement::new(&OF_VARIANTS, []).rows(ids);
            statement.bind(warehouse_id.get())
        }
    }
}

fn record(row: &Row) -> Result<WithSku<StockRecord>, StoreError> {
    Ok(WithSku {
        item: rows::record(row)?,
        sku: skus::sku(row)?,
    })
}
