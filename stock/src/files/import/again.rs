//! Recognises a list that has been applied before, as when the export behind a nightly import has
//! stopped. For each warehouse, the database keeps the digest of the last list.

use std::collections::{BTreeSet, HashMap};

use sha2::{Digest as _, Sha256};

use super::batches::ResolvedRow;
use super::objections::{Objection, Objections};
use crate::domain::operation::{Id, MAX_INTEGER, StockKey};
use crate::domain::sku::Sku;
use crate::files::read::options::{Doubt, Options};
use crate::inventory::{Error, Inventory};

/// The rows that set a stock without an expected one.
#[derive(Debug, Default)]
pub(super) struct RepeatedListCheck {
    list: List,
    /// For a record that may be raised, its first line and by how much.
    raises: HashMap<StockKey, (u64, i128)>,
    /// Whether `--create-only` keeps a row from being applied.
    is_partial: bool,
}

#[derive(Debug, Default)]
pub(super) struct List {
    /// The sum of the rows' hashes, so that neither their order nor any other column matters.
    digest: u64,
    warehouses: BTreeSet<Id>,
    /// The warehouses whose last list this is, unless the user has accepted that.
    repeated: BTreeSet<Id>,
}

impl RepeatedListCheck {
    pub(super) fn add(&mut self, resolved: &ResolvedRow, options: &Options) {
        let ResolvedRow { row, record, .. } = resolved;
        let units = row.signed.and_then(|signed| signed.quantity);
        let sets_stock = options.add.is_none() && row.expected.is_none();
        let Some(units) = units.filter(|_| sets_stock) else {
            return;
        };
        let (name, is_summed) = (&row.name, options.sums_repeated_rows());
        let sku = name.sku.as_ref().map_or("", Sku::as_str);
        let (variant, warehouse) = (name.variant_id.unwrap_or_default(), name.warehouse_id);
        self.list
            .add(&format!("{sku},{variant},{warehouse},{units},{is_summed}"));
        self.list.warehouses.insert(warehouse);
        let Some(record) = record else {
            return;
        };
        let (units, stock) = (i128::from(units), i128::from(record.levels.stock()));
        if options.create_only {
            self.is_partial |= units != stock;
        } else if is_summed || units > stock {
            self.raises
                .entry(record.key)
                .or_insert((row.line, -stock))
                .1 += units;
        }
    }

    pub(super) async fn into_list(
        self,
        inventory: &Inventory,
        to: &mut Objections,
    ) -> Result<List, Error> {
        let mut list = self.list;
        if self.is_partial {
            list.warehouses.clear();
        }
        if !list.warehouses.is_empty() && !to.is_accepted(Doubt::Again) {
            let store = inventory.instance().store();
            list.repeated = store.warehouses_with_last_list(list.digest).await?;
        }
        for (key, (line, surplus)) in self.raises {
            if surplus > 0 && list.repeated.contains(&key.warehouse_id) {
                to.raise(line, Objection::RepeatedList);
            }
        }
        Ok(list)
    }
}

impl List {
    fn add(&mut self, text: &str) {
        let bytes = Sha256::digest(text).into_iter();
        let hash = bytes
            .take(6)
            .fold(0, |hash, byte| hash << 8 | u64::from(byte));
        self.digest = (self.digest + hash) % MAX_INTEGER;
    }

    /// Remembers this as the last list of its warehouses.
    pub(super) async fn note_as_applied(&self, inventory: &Inventory) -> Result<(), Error> {
        let store = inventory.instance().store();
        Ok(store.note_last_list(&self.warehouses, self.digest).await?)
    }

    /// Whether the list is repeated, and units of this row have left since the first pass.
    pub(super) fn would_bring_back_units(
        &self,
        ResolvedRow { row, record, .. }: &ResolvedRow,
    ) -> bool {
        let stock = record.map(|record| record.levels.stock());
        let is_raised = row
            .quantity
            .zip(stock)
            .is_some_and(|(units, stock)| units.get() > stock);
        is_raised && row.expected.is_none() && self.repeated.contains(&row.name.warehouse_id)
    }
}
