//! Pages of the records whose SKUs start with a prefix, sorted by SKU and warehouse.
//!
//! The search is a range scan of the SKU index, so no character in the prefix is special, as some
//! would be with `LIKE`. As in other lists, the cursor is a record id.

use std::time::Instant;

use super::{parse_record_with_sku, record_id, select_by_variants};
use crate::domain::operation::{Id, MAX_INTEGER};
use crate::domain::record::StockRecord;
use crate::domain::sku::{MAX_SKU, Sku, WithSku};
use crate::store::db::statement::{Sql, Statement, Value};
use crate::store::{Page, PageSize, Store, StoreError, skus};

const SELECT_RECORD_BY_ID: Sql = select_with_skus!("FROM product_stocks AS s WHERE id = ?");

const SELECT_SKUS_IN_RANGE: Sql = Sql {
    mysql: "SELECT sku, variant_id FROM stock_skus FORCE INDEX (PRIMARY)
        WHERE sku >= ? AND sku <= ? ORDER BY sku LIMIT ?",
    sqlite: "SELECT sku, variant_id FROM stock_skus WHERE sku >= ? AND sku <= ? ORDER BY sku LIMIT ?",
};

/// A search by the start of the SKU.
#[derive(Debug)]
pub(crate) struct SkuPrefixSearch<'a> {
    pub(crate) prefix: &'a str,
    /// `None` for all warehouses.
    pub(crate) warehouse_id: Option<Id>,
    /// Once this deadline has passed, the page is returned even if it is not full.
    pub(crate) until: Instant,
}

/// The place of a record in the list.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ListPosition {
    sku: Sku,
    warehouse_id: Id,
}

impl SkuPrefixSearch<'_> {
    /// Returns the record's position in the list, or `None` if its SKU does not match. If the list
    /// is limited to one warehouse, any record of a SKU gets the position of that SKU's record in
    /// that warehouse.
    fn position_of(&self, found: &WithSku<StockRecord>) -> Option<ListPosition> {
        let sku = found.sku.clone()?;
        sku.as_str().starts_with(self.prefix).then(|| ListPosition {
            sku,
            warehouse_id: self.warehouse_id.unwrap_or(found.item.key.warehouse_id),
        })
    }

    fn select_skus_from(&self, after: Option<&ListPosition>) -> Statement<'_> {
        let first = after.map_or(self.prefix, |after| after.sku.as_str());
        let highest = char::MAX.to_string().repeat(MAX_SKU / 4);
        let bounds = [first.to_owned(), format!("{}{highest}", self.prefix)];
        Statement::new(
            &SELECT_SKUS_IN_RANGE,
            bounds.map(|text| Value::Text(Some(text.into()))),
        )
    }
}

impl Store {
    /// Returns a page of records, or `None` if the cursor's record does not match the search.
    pub(crate) async fn search_by_prefix_if_cursor_matches(
        &self,
        search: &SkuPrefixSearch<'_>,
        cursor: Option<u64>,
        size: PageSize,
    ) -> Result<Option<Page<WithSku<StockRecord>>>, StoreError> {
        let Some(number @ 1..) = cursor else {
            return self.page_after(search, None, size).await.map(Some);
        };
        let last = self.query_rows(
            Statement::new(&SELECT_RECORD_BY_ID, [number.into()]),
            parse_record_with_sku,
        );
        let Some(after) = last
            .await?
            .first()
            .and_then(|last| search.position_of(last))
        else {
            return Ok(None);
        };
        self.page_after(search, Some(after), size).await.map(Some)
    }

    async fn page_after(
        &self,
        search: &SkuPrefixSearch<'_>,
        mut after: Option<ListPosition>,
        size: PageSize,
    ) -> Result<Page<WithSku<StockRecord>>, StoreError> {
        let mut wanted = size;
        let mut found = Vec::new();
        loop {
            // Read two extra SKUs: the first SKU may belong to the previous page, and one more
            // shows whether another page follows.
            let window = wanted.get() as usize + 2;
            let statement = search.select_skus_from(after.as_ref()).bind(window as u64);
            let mut bindings = self.query_rows(statement, skus::parse_binding).await?;
            let variant_ids: Vec<_> = bindings.iter().map(|binding| binding.variant_id).collect();
            let mut records = self
                .records_of_variants_with_skus(&variant_ids, search.warehouse_id)
                .await?;
            records.retain(|record| search.position_of(record) > after);
            records.sort_by_cached_key(|record| search.position_of(record));
            found.extend(records);
            let has_more = bindings.len() == window && found.len() <= size.get() as usize;
            let Some(last) = bindings.pop().filter(|_| has_more) else {
                return Ok(Page::new(found, size, record_id));
            };
            if Instant::now() >= search.until {
                let of_last = self
                    .records_of_variants_with_skus(&[last.variant_id], None)
                    .await?;
                let next = of_last
                    .iter()
                    .max_by_key(|record| record.item.key)
                    .map(record_id);
                return Ok(Page { items: found, next });
            }
            after = Some(ListPosition {
                sku: last.sku,
                warehouse_id: Id::MAX,
            });
            // Every SKU has a record, but not necessarily in the requested warehouse.
            wanted = PageSize::clamped(2 * wanted.get());
        }
    }

    async fn records_of_variants_with_skus(
        &self,
        variant_ids: &[Id],
        warehouse_id: Option<Id>,
    ) -> Result<Vec<WithSku<StockRecord>>, StoreError> {
        let all = select_by_variants(variant_ids, warehouse_id).bind(0_u64);
        self.query_rows(all.bind(MAX_INTEGER), parse_record_with_sku)
            .await
    }
}
