//! Writes all records as CSV, with an empty `counted` column to fill in during a stock count.

use std::io::Write;

use super::read::sku_cell::escape_sku;
use crate::domain::sku::WithSku;
use crate::inventory::{Inventory, Selection};
use crate::store::{MAX_PAGE, PageSize};

const CSV_HEADER: &str = "sku,variant_id,warehouse_id,product_id,stock,available_stock,locked_stock,reserved_stock,counted";

/// Writes the records, oldest first. Calls `progress` with the number of records of each page.
pub(crate) async fn export(
    inventory: &Inventory,
    mut file: impl Write,
    progress: impl Fn(u64),
) -> anyhow::Result<()> {
    let (all, size) = (Selection::all(), PageSize::clamped(MAX_PAGE));
    writeln!(file, "{CSV_HEADER}")?;
    let mut cursor = None;
    loop {
        let page = inventory.list(&all, cursor, size).await?;
        for WithSku { item: record, sku } in &page.items {
            writeln!(
                file,
                "{},{},{},{},{},{},{},{},",
                sku.as_ref()
                    .map(|sku| escape_sku(sku.as_str()))
                    .unwrap_or_default(),
                record.key.variant_id,
                record.key.warehouse_id,
                record.product_id,
                record.levels.stock(),
                record.levels.available(),
                record.levels.locked(),
                record.levels.reserved(),
            )?;
        }
        progress(page.items.len() as u64);
        cursor = page.next;
        if cursor.is_none() {
            return Ok(file.flush()?);
        }
    }
}
