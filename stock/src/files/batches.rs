//! Reads rows in batches, and finds their records in the inventory.

use std::collections::HashMap;

use super::columns::{Columns, Role};
use super::error::{Problem, shown};
use super::rows::{Entry, Row, Rows, StockFile};
use crate::domain::operation::{Id, StockKey};
use crate::domain::record::StockRecord;
use crate::domain::request::MAX_CHANGES;
use crate::domain::sku::Sku;
use crate::inventory::{Error, Inventory, MAX_NEW_RECORDS};

/// The rows of a batch fit into one request.
const BATCH: usize = MAX_CHANGES;
const _: () = assert!(BATCH <= MAX_NEW_RECORDS);

/// A valid row, and what the inventory has of it.
#[derive(Debug)]
pub(super) struct Found {
    pub(super) row: Row,
    /// `None` for a new SKU whose row leaves the choice to the inventory.
    pub(super) variant_id: Option<Id>,
    /// The SKU of the row, if no variant has it yet.
    pub(super) new_sku: Option<Sku>,
    pub(super) record: Option<StockRecord>,
}

/// A reader of batches.
#[derive(Debug)]
pub(super) struct Batches<'a> {
    inventory: &'a Inventory,
    columns: &'a Columns,
    pub(super) rows: Rows<'a>,
}

impl<'a> Batches<'a> {
    pub(super) fn new(inventory: &'a Inventory, file: &'a StockFile) -> anyhow::Result<Self> {
        Ok(Self {
            inventory,
            columns: file.columns(),
            rows: file.rows()?,
        })
    }

    /// The next rows from this line on, in their order. Empty at the end of the file.
    pub(super) async fn next(&mut self, from_line: u64) -> anyhow::Result<Vec<Entry<Found>>> {
        let mut entries = Vec::new();
        while entries.len() < BATCH
            && let Some(entry) = self.rows.next_entry()?
        {
            entries.extend(Some(entry).filter(|entry| entry.line >= from_line));
        }
        let rows: Vec<_> = entries.iter().filter_map(Entry::row).collect();
        let known = Known::read(self.inventory, &rows).await?;
        let find = |row| known.find(row, self.columns);
        let look_up = |Entry { line, content }: Entry<Row>| {
            let content = content.and_then(|row| row.map(find).transpose());
            Entry { line, content }
        };
        Ok(entries.into_iter().map(look_up).collect())
    }
}

/// What the inventory has of some rows.
#[derive(Default)]
struct Known {
    variants: HashMap<Sku, Id>,
    /// Only for the variants that a row wants to give a new SKU.
    skus: HashMap<Id, Sku>,
    records: HashMap<StockKey, StockRecord>,
}

impl Known {
    async fn read(inventory: &Inventory, rows: &[&Row]) -> Result<Self, Error> {
        let skus: Vec<_> = rows.iter().filter_map(|row| row.sku.clone()).collect();
        let mut known = Self {
            variants: inventory.variants_of(&skus).await?,
            ..Self::default()
        };
        let naming = rows.iter().filter(|row| known.new_sku(row).is_some());
        let named: Vec<_> = naming.filter_map(|row| row.variant_id).collect();
        known.skus = inventory.skus_of(&named).await?;
        let keys: Vec<_> = rows.iter().filter_map(|row| known.key(row)).collect();
        known.records = inventory.stored_records(&keys).await?;
        Ok(known)
    }

    fn new_sku<'a>(&self, row: &'a Row) -> Option<&'a Sku> {
        let sku = row.sku.as_ref();
        sku.filter(|sku| !self.variants.contains_key(*sku))
    }

    fn key(&self, row: &Row) -> Option<StockKey> {
        let bound = row.sku.as_ref().and_then(|sku| self.variants.get(sku));
        Some(StockKey {
            variant_id: bound.copied().or(row.variant_id)?,
            warehouse_id: row.warehouse_id,
        })
    }

    fn find(&self, row: Row, columns: &Columns) -> Result<Found, Problem> {
        let key = self.key(&row);
        let found = Found {
            variant_id: key.map(|key| key.variant_id),
            new_sku: self.new_sku(&row).cloned(),
            record: key.and_then(|key| self.records.get(&key).copied()),
            row,
        };
        self.check_binding(&found, columns)?;
        check_record(&found, columns)?;
        Ok(found)
    }

    fn check_binding(&self, found: &Found, columns: &Columns) -> Result<(), Problem> {
        let (Some(named), Some(bound)) = (found.row.variant_id, found.variant_id) else {
            return Ok(());
        };
        if named != bound {
            let cause = format!("the SKU of this row belongs to variant {bound}");
            return Err(found.row.problem(columns, Role::VariantId, cause));
        }
        let (Some(_), Some(other)) = (&found.new_sku, self.skus.get(&named)) else {
            return Ok(());
        };
        let cause = format!(
            "variant {named} has the SKU {}, which never changes; --column sku= ignores this column",
            shown(other.as_str())
        );
        Err(found.row.problem(columns, Role::Sku, cause))
    }
}

fn check_record(Found { row, record, .. }: &Found, columns: &Columns) -> Result<(), Problem> {
    match (record, row.product_id, row.committed) {
        (Some(record), Some(product_id), _) if product_id != record.product_id => {
            let cause = format!("the record belongs to product {}", record.product_id);
            Err(row.problem(columns, Role::ProductId, cause))
        }
        (None, _, Some((position, units))) => {
            let cause = "the record does not exist, and these units of open orders would be sold \
                again; ship or cancel the orders first, or restore a backup";
            Err(columns.problem(row.line, Some(position), units.get(), cause))
        }
        _ => Ok(()),
    }
}
