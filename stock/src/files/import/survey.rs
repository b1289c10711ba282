//! The first pass of an import. It changes nothing.

use std::collections::{BTreeSet, HashMap};

use super::batches::{BatchReader, Listing};
use super::incomplete::IncompleteRecords;
use super::lookalikes::{Lookalikes, NewSkus};
use super::repeats::{RepeatFinder, Repeats, RowRelation};
use crate::domain::operation::{Id, StockKey};
use crate::files::read::file::StockFile;
use crate::files::read::rows::RecordName;
use crate::inventory::{Error, Inventory, Selection};
use crate::store::{MAX_PAGE, PageSize};

/// The findings of the first pass, which can only be known after reading the whole file.
#[derive(Debug)]
pub(crate) struct FirstPassFindings {
    pub(super) from_line: u64,
    pub(super) repeats: Repeats,
    pub(super) lookalikes: HashMap<u64, String>,
    pub(super) incomplete: IncompleteRecords,
    pub(crate) stock: StockBeforeImport,
    /// Whether a row in `from_line` or later is invalid.
    pub(crate) has_invalid_rows: bool,
    /// The warehouses of the file that have a number.
    pub(crate) warehouses: BTreeSet<Id>,
    /// The first few warehouse names that are neither numbers nor mapped with `--warehouse`.
    pub(crate) unnumbered: Vec<String>,
    /// The first unreadable line that might refer to one of the absent records.
    pub(crate) unreadable: Option<u64>,
}

/// What the inventory contains before the import.
#[derive(Debug, Default)]
pub(crate) struct StockBeforeImport {
    /// The warehouses that have records.
    pub(crate) warehouses: BTreeSet<Id>,
    /// The warehouses that have available units, but are not listed in the file.
    pub(crate) unlisted_warehouses: BTreeSet<Id>,
    /// The records in the file's warehouses that have available units but are not listed in the
    /// file.
    pub(crate) absent: Vec<StockKey>,
    /// A description of the first absent record, for use in messages.
    pub(crate) first_absent: Option<String>,
    /// The first line of each record that has available units, and only rows with an empty
    /// quantity.
    pub(crate) lines_without_quantity: Vec<u64>,
}

impl FirstPassFindings {
    /// Reads the whole file, and calls `progress` after each batch.
    ///
    /// Rows before `from_line` count too: a row that repeats one of them must not be applied again.
    pub(crate) async fn run(
        inventory: &Inventory,
        file: &StockFile,
        from_line: u64,
        progress: impl Fn(),
    ) -> anyhow::Result<Self> {
        let mut batches = BatchReader::new(inventory, file)?;
        // A delivery does not list the stock of a warehouse, so no record is absent from it.
        batches.listing = file.options.add.is_none().then(Listing::default);
        let mut repeats = RepeatFinder::default();
        let mut new_skus = NewSkus::default();
        let mut incomplete = IncompleteRecords::default();
        let mut has_invalid_rows = false;
        while let Some(batch) = batches.next(0).await? {
            for entry in &batch.entries {
                has_invalid_rows |= entry.content.is_err() && entry.line >= from_line;
                let Some(resolved) = entry.valid_row() else {
                    continue;
                };
                repeats.add(resolved, entry.cells_hash, file);
                if let Some(sku) = &resolved.new_sku {
                    new_skus.add(entry.line, sku);
                }
            }
            incomplete.invalid.add(&batch.invalid_targets);
            incomplete.uncounted.add(&batch.uncounted_targets);
            progress();
        }
        let mut repeats = repeats.into_repeats(file);
        repeats.relations.retain(|line, _| *line >= from_line);
        let seen = batches.rows.seen;
        let mut lookalikes = new_skus.into_lookalikes();
        let listing = batches.listing.unwrap_or_default();
        Ok(Self {
            from_line,
            has_invalid_rows: has_invalid_rows
                || repeats.relations.values().any(RowRelation::is_invalid),
            repeats,
            incomplete,
            stock: StockBeforeImport::read(inventory, listing, &mut lookalikes).await?,
            lookalikes: lookalikes.similar_skus,
            warehouses: seen.warehouses,
            unnumbered: seen.unnumbered,
            unreadable: seen.unreadable,
        })
    }
}

impl StockBeforeImport {
    /// Reads all records, and compares their SKUs with the new ones.
    async fn read(
        inventory: &Inventory,
        mut listing: Listing,
        lookalikes: &mut Lookalikes,
    ) -> Result<Self, Error> {
        listing.records.sort_unstable();
        let all = Selection::all();
        let size = PageSize::clamped(MAX_PAGE);
        let mut stock = Self::default();
        let mut cursor = Some(0);
        while cursor.is_some() {
            let page = inventory.list(&all, cursor, size).await?;
            for record in &page.items {
                if let Some(sku) = &record.sku {
                    lookalikes.compare_with_stored_sku(sku);
                }
                let key = record.item.key;
                stock.warehouses.insert(key.warehouse_id);
                if record.item.levels.available() == 0 {
                    continue;
                }
                if !listing.warehouses.contains(&key.warehouse_id) {
                    stock.unlisted_warehouses.insert(key.warehouse_id);
                } else if listing.records.binary_search(&key).is_ok() {
                    continue;
                } else if let Some(&line) = listing.empty_rows.get(&key) {
                    stock.lines_without_quantity.push(line);
                } else {
                    stock.absent.push(key);
                    let words = || RecordName::of(record).to_string();
                    stock.first_absent.get_or_insert_with(words);
                }
            }
            cursor = page.next;
        }
        Ok(stock)
    }
}
