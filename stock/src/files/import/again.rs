//! Recognises a list that has been applied before, as when the export behind a nightly import has
//! stopped. For each set of records that a list has named, the database keeps the digest of the
//! last such list. So the lists of several suppliers can take turns in one warehouse.

use std::collections::HashMap;

use sha2::{Digest as _, Sha256};

use super::batches::ResolvedRow;
use super::objections::{Objection, Objections};
use crate::domain::operation::{MAX_INTEGER, StockKey};
use crate::domain::sku::Sku;
use crate::files::read::options::{Doubt, Options};
use crate::inventory::{Error, Inventory};

/// The rows that set a stock without an expected one.
#[derive(Debug, Default)]
pub(super) struct RepeatedListCheck {
    all_rows: Option<ListDigest>,
    /// Without the rows that would create a record, because a new item does not make the other
    /// quantities current.
    stored_rows: Option<ListDigest>,
    /// For a record that may be raised, its first line and by how much.
    raises: HashMap<StockKey, (u64, i128)>,
    /// Whether `--create-only` keeps a row from being applied.
    is_partial: bool,
}

/// NOTE: the database stores both numbers, so the way they are computed must never change.
#[derive(Debug, Clone, Copy, Default)]
struct ListDigest {
    /// The digest of the records that the rows name.
    records: u64,
    /// The digest of these records with their quantities.
    quantities: u64,
}

#[derive(Debug)]
pub(super) struct List {
    /// `None` if the list is not to be remembered.
    digest: Option<ListDigest>,
    /// Whether this is the last list for its records, and the user has not accepted that.
    is_repeated: bool,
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
        let name = format!("{sku},{variant},{warehouse}");
        let own = ListDigest {
            records: hash(&name),
            quantities: hash(&format!("{name},{units},{is_summed}")),
        };
        self.all_rows.get_or_insert_default().add(own);
        let Some(record) = record else {
            return;
        };
        self.stored_rows.get_or_insert_default().add(own);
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
        let mut is_repeated = false;
        if !to.is_accepted(Doubt::Again) {
            let store = inventory.instance().store();
            for rows in self.all_rows.into_iter().chain(self.stored_rows) {
                is_repeated |= store.last_list(rows.records).await? == Some(rows.quantities);
            }
        }
        for (line, surplus) in self.raises.into_values() {
            if surplus > 0 && is_repeated {
                to.raise(line, Objection::RepeatedList);
            }
        }
        Ok(List {
            // A repeated list stays outdated after its new records have been created.
            digest: self.all_rows.filter(|_| !self.is_partial || is_repeated),
            is_repeated,
        })
    }
}

impl ListDigest {
    /// A digest is the sum of the rows' hashes, so that the order of the rows does not matter.
    fn add(&mut self, row: Self) {
        self.records = (self.records + row.records) % MAX_INTEGER;
        self.quantities = (self.quantities + row.quantities) % MAX_INTEGER;
    }
}

fn hash(text: &str) -> u64 {
    let bytes = Sha256::digest(text).into_iter().take(6);
    bytes.fold(0, |hash, byte| hash << 8 | u64::from(byte))
}

impl List {
    /// Remembers this as the last list for its records.
    pub(super) async fn note_as_applied(&self, inventory: &Inventory) -> Result<(), Error> {
        if let Some(digest) = self.digest {
            let store = inventory.instance().store();
            store
                .note_last_list(digest.records, digest.quantities)
                .await?;
        }
        Ok(())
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
        is_raised && row.expected.is_none() && self.is_repeated
    }
}
