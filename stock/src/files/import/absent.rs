//! Finds the records that a list leaves out, and the signs that it is too short for `--absent
//! zero`.

use std::collections::{BTreeMap, BTreeSet};

use super::batches::Listing;
use super::objections::{Objection, Objections};
use crate::domain::operation::{Id, StockKey};
use crate::files::read::file::StockFile;
use crate::files::read::options::{Absent, Doubt, Options};
use crate::files::read::rows::RecordName;
use crate::inventory::{Error, Inventory};

/// The records with available units, compared with the file.
#[derive(Debug, Default)]
pub(crate) struct AbsentRecords {
    /// The records in the file's warehouses that the file does not list.
    pub(crate) keys: Vec<StockKey>,
    /// A description of the first of them, for use in messages.
    pub(crate) first: Option<String>,
    /// The first line of each record that has only rows without a quantity.
    lines_without_quantity: Vec<u64>,
    /// How many records each warehouse has.
    warehouses: BTreeMap<Id, usize>,
}

impl AbsentRecords {
    /// Compares the records that have available units with what the file lists.
    pub(super) async fn find(
        inventory: &Inventory,
        listing: &mut Listing,
        options: &Options,
    ) -> Result<Self, Error> {
        let mut absent = Self::default();
        if listing.warehouses.is_empty() && options.absent == Absent::Keep {
            return Ok(absent);
        }
        listing.records.sort_unstable();
        let mut next = Some(0);
        while let Some(cursor) = next {
            let page = inventory.instance().store().stocked_records(cursor).await?;
            for key in page.items {
                absent.add(key, listing);
            }
            next = page.next;
        }
        let first = Vec::from_iter(absent.keys.first().copied());
        let first = inventory.with_skus(first, |key| *key).await?.pop();
        absent.first = first.map(|first| RecordName::of(first.item, first.sku).to_string());
        Ok(absent)
    }

    /// The records of the `listing` must be sorted.
    fn add(&mut self, key: StockKey, listing: &Listing) {
        *self.warehouses.entry(key.warehouse_id).or_default() += 1;
        let is_listed = listing.records.binary_search(&key).is_ok();
        if is_listed || !listing.warehouses.contains(&key.warehouse_id) {
            return;
        }
        if let Some(&line) = listing.empty_rows.get(&key) {
            self.lines_without_quantity.push(line);
        } else {
            self.keys.push(key);
        }
    }

    /// Raises the doubts about `--absent zero`. `named` has the warehouses of the file's rows.
    pub(super) fn check(
        &self,
        file: &StockFile,
        listing: &Listing,
        named: &BTreeSet<Id>,
        to: &mut Objections,
    ) {
        if file.columns().has_quantity() {
            for &line in &self.lines_without_quantity {
                to.raise(line, Objection::NotCounted);
            }
        }
        let mut absent = BTreeMap::<Id, usize>::new();
        for key in &self.keys {
            *absent.entry(key.warehouse_id).or_default() += 1;
        }
        let expected = file.expected_warehouses();
        let may_be_about_any = expected.is_empty() && file.rows == 0;
        for (warehouse, &stocked) in &self.warehouses {
            let is_meant =
                may_be_about_any || named.contains(warehouse) || expected.contains(warehouse);
            let emptied = absent.get(warehouse).copied().unwrap_or(0);
            let sign = if 2 * emptied > stocked {
                format!(
                    "--absent zero would empty most records with available units in warehouse \
                     {warehouse} ({emptied} of {stocked})"
                )
            } else if is_meant && !listing.warehouses.contains(warehouse) {
                format!(
                    "no row has a quantity for warehouse {warehouse}, so --absent zero would leave \
                     its units on sale. To empty it, list one of its items with 0"
                )
            } else {
                continue;
            };
            let line = file.last_line;
            let cause = format!("the list may be cut off after line {line}: {sign}");
            to.raise_for_file(Doubt::Absent, &cause);
        }
    }
}
