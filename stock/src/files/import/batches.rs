//! Reads rows in batches, and finds their records in the inventory.

use std::collections::{BTreeSet, HashMap};

use super::own_changes::OwnChanges;
use crate::domain::operation::{Id, StockKey};
use crate::domain::record::StockRecord;
use crate::domain::sku::Sku;
use crate::files::error::RowProblem;
use crate::files::quoting::quoted;
use crate::files::read::columns::ColumnRole;
use crate::files::read::file::StockFile;
use crate::files::read::reader::RowReader;
use crate::files::read::rows::{QuantityCell, RecordName, Row, RowEntry};
use crate::files::read::totals::Label;
use crate::inventory::{Error, Inventory, MAX_NEW_RECORDS};
use crate::store::DatabaseUrl;

/// Limits the batch size on SQLite, where each transaction blocks all other writers.
const MAX_SQLITE_BATCH_ROWS: usize = 10_000;

/// A valid row, together with the variant and record that it refers to in the inventory.
#[derive(Debug)]
pub(super) struct ResolvedRow {
    pub(super) row: Row,
    /// `None` if the SKU is new and the row has no variant id, so the inventory will assign one.
    pub(super) variant_id: Option<Id>,
    /// The SKU of the row, if no variant had it before the import.
    pub(super) new_sku: Option<Sku>,
    pub(super) record: Option<StockRecord>,
    /// The product of one of the variant's records, if it differs from the row's. Only looked up
    /// if the row creates a record or may regroup.
    pub(super) other_product: Option<Id>,
}

/// Consecutive rows of the file.
#[derive(Debug)]
pub(super) struct Batch {
    pub(super) entries: Vec<RowEntry<ResolvedRow>>,
    /// The records that the invalid rows may be meant for.
    pub(super) invalid_targets: Vec<RowTarget>,
    /// If rows are added up: the records of the valid rows that have no units to add.
    pub(super) uncounted_targets: Vec<RowTarget>,
}

/// The records and warehouses that the rows of a file list, even if a row is invalid.
#[derive(Debug, Default)]
pub(super) struct Listing {
    /// The warehouses of the rows that have a quantity or name an existing record. Any other row
    /// may be a placeholder, such as `Nothing to report`.
    pub(super) warehouses: BTreeSet<Id>,
    /// The records of the rows whose quantity is not empty.
    pub(super) records: Vec<StockKey>,
    /// The records of the rows with an empty quantity, each with the first such line.
    pub(super) empty_rows: HashMap<StockKey, u64>,
}

/// A record that a row names, or may name.
#[derive(Debug)]
pub(super) struct RowTarget {
    pub(super) line: u64,
    pub(super) sku: Option<Sku>,
    /// The variant of the SKU, and the variant that the row names.
    pub(super) variant_ids: Vec<Id>,
    /// `None` if the row's warehouse is unreadable.
    pub(super) warehouse_id: Option<Id>,
}

#[derive(Debug)]
pub(super) struct BatchReader<'a> {
    inventory: &'a Inventory,
    file: &'a StockFile,
    pub(super) size: usize,
    pub(super) rows: RowReader<'a>,
    pub(super) own_changes: OwnChanges,
    /// The records and warehouses listed so far. Only the first pass of a stock count needs them.
    pub(super) listing: Option<Listing>,
}

impl<'a> BatchReader<'a> {
    pub(super) fn new(inventory: &'a Inventory, file: &'a StockFile) -> anyhow::Result<Self> {
        Ok(Self {
            inventory,
            file,
            size: batch_size(inventory.instance().store().url(), file.rows),
            rows: RowReader::new(file)?,
            own_changes: OwnChanges::default(),
            listing: None,
        })
    }

    /// Reads the next batch, skipping rows before `from_line`. Returns `None` at the end of the
    /// file.
    pub(super) async fn next(&mut self, from_line: u64) -> anyhow::Result<Option<Batch>> {
        let mut entries = Vec::new();
        while entries.len() < self.size
            && let Some(entry) = self.rows.next_entry()?
        {
            entries.extend(Some(entry).filter(|entry| entry.line >= from_line));
        }
        if entries.is_empty() {
            return Ok(None);
        }
        let names: Vec<_> = entries.iter().flat_map(RowEntry::name_or_guesses).collect();
        let mut known = StoredBatchData::read(self.inventory, &names, &self.own_changes).await?;
        known
            .read_products(self.inventory, self.file, &entries)
            .await?;
        let look_up = |entry: RowEntry<Row>| entry.and_then(|row| known.resolve(row, self.file));
        let entries: Vec<_> = entries.into_iter().map(look_up).collect();
        let (mut invalid_targets, mut uncounted_targets) = (Vec::new(), Vec::new());
        for entry in &entries {
            if let Some(listing) = &mut self.listing {
                known.add_to_listing(entry, listing);
            }
            if entry.content.is_err() {
                invalid_targets.extend(known.targets_of_row(entry));
            } else if is_uncounted(entry, self.file) {
                uncounted_targets.extend(known.targets_of_row(entry));
            }
        }
        Ok(Some(Batch {
            entries,
            invalid_targets,
            uncounted_targets,
        }))
    }
}

/// Whether a valid row leaves a gap in its record's sum.
fn is_uncounted(entry: &RowEntry<ResolvedRow>, file: &StockFile) -> bool {
    let has_no_units = matches!(
        entry.quantity_cell,
        QuantityCell::Empty | QuantityCell::Other
    );
    file.options.sums_repeated_rows() && has_no_units && entry.name.is_some()
}

/// Chooses the number of rows per batch.
///
/// On SQLite, larger files get larger batches. SQLite writes every page that a transaction changes,
/// and new SKUs are spread across the whole index, so with a fixed batch size each row of a large
/// file would cost a page write.
fn batch_size(database: &DatabaseUrl, rows: usize) -> usize {
    match database {
        DatabaseUrl::Sqlite(_) => (rows / 100).clamp(MAX_NEW_RECORDS, MAX_SQLITE_BATCH_ROWS),
        DatabaseUrl::MySql(_) => MAX_NEW_RECORDS,
    }
}

/// The variants, SKUs, records and products that the inventory holds for one batch of rows.
struct StoredBatchData<'a> {
    /// What earlier batches have changed. A row is judged as if they had not.
    own: &'a OwnChanges,
    variants: HashMap<Sku, Id>,
    /// The current SKUs of the variants to which a row would assign a new one.
    skus: HashMap<Id, Sku>,
    records: HashMap<StockKey, StockRecord>,
    /// For each variant, the products that its records belong to.
    products: HashMap<Id, Vec<Id>>,
}

impl<'a> StoredBatchData<'a> {
    async fn read(
        inventory: &Inventory,
        names: &[&RecordName],
        own: &'a OwnChanges,
    ) -> Result<Self, Error> {
        let mut known = Self {
            own,
            variants: HashMap::new(),
            skus: HashMap::new(),
            records: HashMap::new(),
            products: HashMap::new(),
        };
        let skus = names
            .iter()
            .filter_map(|name| Some((name.sku.as_ref()?, name.warehouse_id)));
        let store = inventory.instance().store();
        let mut records = HashMap::with_capacity(names.len());
        for found in store.look_up_skus(skus.collect()).await? {
            known
                .variants
                .insert(found.sku.clone(), found.key.variant_id);
            records.insert(found.key, found.record);
        }
        let naming = names.iter().filter(|name| known.new_sku(name).is_some());
        let named = naming.filter_map(|name| name.variant_id);
        let named: Vec<_> = named
            .filter(|id| !own.named_variants.contains(id))
            .collect();
        known.skus = inventory.skus_of(&named).await?;
        let keys = names.iter().filter_map(|name| known.keys(name).next());
        let keys = Vec::from_iter(keys.filter(|key| !own.created_records.contains(key)));
        let mut unread = Vec::new();
        for key in keys {
            match records.get(&key) {
                Some(record) => known.records.extend(record.map(|record| (key, record))),
                None => unread.push(key),
            }
        }
        known
            .records
            .extend(inventory.stored_records(&unread).await?);
        Ok(known)
    }

    async fn read_products(
        &mut self,
        inventory: &Inventory,
        file: &StockFile,
        entries: &[RowEntry<Row>],
    ) -> Result<(), Error> {
        let variant_ids: Vec<_> = entries
            .iter()
            .filter_map(RowEntry::valid_row)
            .filter(|row| row.product_id.is_some())
            .filter_map(|row| self.keys(&row.name).next())
            .filter(|key| file.options.regroup || !self.records.contains_key(key))
            .map(|key| key.variant_id)
            .collect();
        let mut records = inventory.records_of_variants(&variant_ids).await?;
        records.retain(|record| !self.own.created_records.contains(&record.key));
        for record in records {
            let products = self.products.entry(record.key.variant_id).or_default();
            products.push(record.product_id);
            products.extend(self.own.former_products.get(&record.key.variant_id));
        }
        Ok(())
    }

    fn new_sku<'n>(&self, name: &'n RecordName) -> Option<&'n Sku> {
        let is_own = |variant_id| self.own.named_variants.contains(variant_id);
        let sku = name.sku.as_ref();
        sku.filter(|sku| self.variants.get(*sku).is_none_or(is_own))
    }

    /// Returns the record key for the row's SKU, followed by the key for its variant id if that is
    /// a different variant.
    fn keys(&self, name: &RecordName) -> impl Iterator<Item = StockKey> + use<> {
        let bound = name.sku.as_ref().and_then(|sku| self.variants.get(sku));
        let is_id_decisive = name.variant_id.is_some() && self.new_sku(name).is_some();
        let bound = bound.copied().filter(|_| !is_id_decisive);
        let other = name.variant_id.filter(|named| Some(*named) != bound);
        let warehouse_id = name.warehouse_id;
        let variants = bound.into_iter().chain(other);
        variants.map(move |variant_id| StockKey {
            variant_id,
            warehouse_id,
        })
    }

    fn add_to_listing(&self, entry: &RowEntry<ResolvedRow>, listing: &mut Listing) {
        let Some(name) = &entry.name else {
            return;
        };
        let has_record = || self.keys(name).any(|key| self.records.contains_key(&key));
        let has_quantity = entry.quantity_cell == QuantityCell::Number;
        if (has_quantity && entry.label != Some(Label::Alone)) || has_record() {
            listing.warehouses.insert(name.warehouse_id);
        }
        for key in self.keys(name) {
            if let QuantityCell::Empty | QuantityCell::Untracked = entry.quantity_cell {
                listing.empty_rows.entry(key).or_insert(entry.line);
            } else {
                listing.records.push(key);
            }
        }
    }

    fn targets_of_row(&self, entry: &RowEntry<ResolvedRow>) -> Vec<RowTarget> {
        let target = |name: &RecordName| RowTarget {
            line: entry.line,
            sku: name.sku.clone(),
            variant_ids: self.keys(name).map(|key| key.variant_id).collect(),
            warehouse_id: entry.name.as_ref().map(|name| name.warehouse_id),
        };
        entry.name_or_guesses().map(target).collect()
    }

    fn resolve(&self, row: Row, file: &StockFile) -> Result<ResolvedRow, RowProblem> {
        let key = self.keys(&row.name).next();
        let columns = file.columns();
        let products = key.and_then(|key| self.products.get(&key.variant_id));
        let is_other = |stored: &Id| row.product_id.is_some_and(|named| named != *stored);
        let resolved = ResolvedRow {
            other_product: products.into_iter().flatten().copied().find(is_other),
            variant_id: key.map(|key| key.variant_id),
            new_sku: self.new_sku(&row.name).cloned(),
            record: key.and_then(|key| self.records.get(&key).copied()),
            row,
        };
        self.check_sku_matches_variant_id(&resolved, file)?;
        check_product(&resolved, file)?;
        if columns.position(ColumnRole::Quantity).is_none()
            && !resolved.row.has_quantity_or_expected()
            && products.is_none()
        {
            let cause = "the item does not exist, and the file has no quantity to create it with";
            return Err(resolved.row.name.problem(resolved.row.line, columns, cause));
        }
        Ok(resolved)
    }

    fn check_sku_matches_variant_id(
        &self,
        resolved: &ResolvedRow,
        file: &StockFile,
    ) -> Result<(), RowProblem> {
        let columns = file.columns();
        let (Some(named), Some(bound)) = (resolved.row.name.variant_id, resolved.variant_id) else {
            return Ok(());
        };
        if named != bound {
            let cause = format!("this row's SKU belongs to variant {bound}");
            let cause = columns.with_supplier_id_advice(ColumnRole::VariantId, cause);
            return Err(resolved
                .row
                .problem_in_column(columns, ColumnRole::VariantId, cause));
        }
        let (Some(_), Some(other)) = (&resolved.new_sku, self.skus.get(&named)) else {
            return Ok(());
        };
        let cause = format!(
            "variant {named} has the SKU {}. If a spreadsheet or the wrong encoding has changed \
             it, correct it, and open exports as UTF-8 with SKUs as text. If you want to rename \
             it, send POST /v1/skus/rename with `from` and `to`",
            quoted(other.as_str())
        );
        let cause = match file.options.add {
            Some(_) => columns.with_supplier_id_advice(ColumnRole::VariantId, cause),
            None => format!("{cause}, or ignore this column with --column sku="),
        };
        Err(resolved
            .row
            .problem_in_column(columns, ColumnRole::Sku, cause))
    }
}

/// Rejects a row whose product is not the stored one, unless the import regroups.
fn check_product(resolved: &ResolvedRow, file: &StockFile) -> Result<(), RowProblem> {
    let ResolvedRow { row, record, .. } = resolved;
    let stored = record
        .map(|record| record.product_id)
        .or(resolved.other_product);
    let differs = |stored: &Id| row.product_id.is_some_and(|named| named != *stored);
    let Some(stored) = stored.filter(differs).filter(|_| !file.options.regroup) else {
        return Ok(());
    };
    let columns = file.columns();
    let cause = format!("the variant belongs to product {stored}");
    let cause = match file.options.add {
        Some(_) => columns.with_supplier_id_advice(ColumnRole::ProductId, cause),
        None => format!(
            "{cause}; --regroup moves all its records to this product. To keep their stock, also \
             pass --create-only"
        ),
    };
    Err(row.problem_in_column(columns, ColumnRole::ProductId, cause))
}
