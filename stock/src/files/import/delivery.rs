//! Plans the rows of a delivery, whose units are added to the stock.
//!
//! Each record gets one request, whose id is derived from the delivery id and the record's key.
//! That way the log shows which records are already booked, and the database never applies a
//! booking twice.

use std::collections::{BTreeMap, BTreeSet};

use sha2::{Digest as _, Sha256};

use super::batches::ResolvedRow;
use super::objections::{Objection, Objections};
use super::plan::{RowOutcome, RowPlan};
use crate::domain::note::Reference;
use crate::domain::operation::{Id, Quantity, StockKey};
use crate::domain::request::RequestId;
use crate::files::error::RowProblem;
use crate::files::quoting::quoted;
use crate::files::read::columns::{ColumnRole, Columns};
use crate::files::read::options::Options;
use crate::files::read::rows::{Row, RowEntry};
use crate::inventory::{Error, Inventory};

/// The units that earlier imports of a delivery have added, by variant and warehouse.
#[derive(Debug, Default)]
pub(super) struct BookedUnits {
    units: BTreeMap<Id, BTreeMap<Id, Quantity>>,
    /// The lines that would book one of these variants in a further warehouse.
    further_rows: Vec<(u64, Id)>,
}

impl BookedUnits {
    pub(super) async fn read(inventory: &Inventory, options: &Options) -> Result<Self, Error> {
        let mut booked = Self::default();
        if let Some(delivery) = &options.add {
            let (store, prefix) = (inventory.instance().store(), request_id_prefix(delivery));
            for (key, units) in store.quantities_of_requests(&prefix).await? {
                let warehouses = booked.units.entry(key.variant_id).or_default();
                warehouses.insert(key.warehouse_id, units);
            }
        }
        Ok(booked)
    }

    pub(super) fn note_row(&mut self, entry: &RowEntry<ResolvedRow>) {
        if let Some(ResolvedRow {
            row,
            variant_id: Some(variant_id),
            ..
        }) = entry.valid_row()
            && let Some(warehouses) = self.units.get(variant_id)
            && !warehouses.contains_key(&row.name.warehouse_id)
            && row.quantity.is_some_and(|units| units.get() > 0)
        {
            self.further_rows.push((row.line, *variant_id));
        }
    }

    /// Objects to the rows whose units may be booked already, in a warehouse that is not `named`.
    pub(super) fn check_other_warehouses(&self, named: &BTreeSet<Id>, to: &mut Objections) {
        for (line, variant_id) in &self.further_rows {
            if self.units[variant_id]
                .keys()
                .any(|warehouse| !named.contains(warehouse))
            {
                to.raise(*line, Objection::BookedElsewhere);
            }
        }
    }

    /// Decides a row's outcome by comparing its quantity with what is already booked. The quantity
    /// must be the sum of all rows for the record.
    pub(super) fn decide(
        &self,
        resolved: ResolvedRow,
        delivery: &Reference,
        columns: &Columns,
    ) -> RowOutcome {
        let ResolvedRow { row, record, .. } = resolved;
        let Some(units) = row.quantity else {
            return RowOutcome::Blank;
        };
        let booked = |key: StockKey| self.units.get(&key.variant_id)?.get(&key.warehouse_id);
        match record.and_then(|record| booked(record.key)) {
            Some(booked) if *booked == units => return RowOutcome::Booked,
            Some(booked) => {
                return RowOutcome::Refused(booked_quantity_conflict(
                    &row,
                    Some(*booked),
                    delivery,
                    columns,
                ));
            }
            None if units.get() == 0 && record.is_some() => return RowOutcome::Unchanged,
            None => {}
        }
        let present = record.map_or(0, |record| record.levels.stock());
        match Quantity::new(present + units.get()) {
            Ok(stock) => RowOutcome::Changed(Box::new(RowPlan {
                assigns_sku: resolved.new_sku.is_some(),
                row,
                record,
                stock,
                has_shortage: false,
                regroups: None,
                adds: Some(units),
                key: record.map(|record| record.key),
            })),
            Err(error) => {
                let cause = format!("the stock of {} would be too large: {error}", row.name);
                RowOutcome::Refused(row.problem_in_column(columns, ColumnRole::Quantity, cause))
            }
        }
    }
}

/// Explains that a row is refused because this delivery has already added a different quantity to
/// its record. `booked` is that quantity, if known.
pub(super) fn booked_quantity_conflict(
    row: &Row,
    booked: Option<Quantity>,
    delivery: &Reference,
    columns: &Columns,
) -> RowProblem {
    let booked = booked.map(|units| format!(", {},", units.get()));
    let cause = format!(
        "the delivery {} has already added another quantity{} to {}. If more units have arrived, \
         book only the difference, in a separate file and under a new id. If the file shows a \
         running total, subtract all earlier parts, including those with other ids. If fewer have \
         arrived, take the surplus back with a `remove` operation",
        quoted(delivery.as_str()),
        booked.unwrap_or_default(),
        row.name
    );
    row.problem_in_column(columns, ColumnRole::Quantity, cause)
}

/// Derives the id of the request that books a delivery for a record. The delivery id is hashed,
/// because it may be too long and can contain any character. All request ids of a delivery share a
/// prefix, which keeps them together in the database's index.
///
/// NOTE: this must never change, or a later version would book a delivery again.
pub(super) fn request_id(delivery: &Reference, key: StockKey) -> RequestId {
    let prefix = request_id_prefix(delivery);
    let (variant, warehouse) = (key.variant_id.get(), key.warehouse_id.get());
    RequestId::new_unchecked(format!("{prefix}{variant:016x}:{warehouse:x}"))
}

fn request_id_prefix(delivery: &Reference) -> String {
    let digest = hex::encode(&Sha256::digest(delivery.as_str())[..13]);
    format!("add:{digest}:")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_request_id_of_an_imported_delivery_is_stable_and_valid() {
        let delivery = Reference::new("note-4711").unwrap();
        let id = request_id(&delivery, StockKey::new(255, 99).unwrap());
        assert_eq!(
            id.as_str(),
            "add:61df2db98cf3a9060a89b75176:00000000000000ff:63"
        );
        let largest = StockKey::new(Id::MAX.get(), Id::MAX.get()).unwrap();
        let id = request_id(&delivery, largest);
        assert_eq!(RequestId::new(id.as_str()).unwrap(), id);
    }
}
