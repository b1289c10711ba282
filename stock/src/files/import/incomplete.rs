//! Finds the records of a delivery that have an invalid row. Their other rows are only a part of
//! the sum.

use std::collections::HashMap;

use super::batches::{InvalidRowTarget, ResolvedRow};
use crate::domain::operation::Id;
use crate::domain::sku::Sku;
use crate::files::error::Problem;
use crate::files::read::columns::Columns;

/// How a row refers to a variant. SKUs are tracked as well as ids, because a new SKU may only get
/// its variant during the import.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum VariantRef {
    Sku(Sku),
    Id(Id),
}

/// The records of a delivery that have an invalid row, each with the line of the first such row. If
/// the warehouse is `None`, that row may refer to any record of the variant.
#[derive(Debug, Default)]
pub(super) struct IncompleteRecords(HashMap<(VariantRef, Option<Id>), u64>);

impl IncompleteRecords {
    pub(super) fn add(&mut self, target: InvalidRowTarget) {
        let ids = target.variant_ids.into_iter().map(VariantRef::Id);
        for variant in ids.chain(target.sku.map(VariantRef::Sku)) {
            let record = (variant, target.warehouse_id);
            self.0.entry(record).or_insert(target.line);
        }
    }

    /// Rejects a valid row if an invalid row may list more units for the same record, because the
    /// sum would be incomplete.
    pub(super) fn check(&self, resolved: &ResolvedRow, columns: &Columns) -> Result<(), Problem> {
        if self.0.is_empty() {
            return Ok(());
        }
        let name = &resolved.row.name;
        let variants = [
            name.sku.clone().map(VariantRef::Sku),
            resolved.variant_id.map(VariantRef::Id),
        ];
        for variant in variants.into_iter().flatten() {
            for warehouse_id in [Some(name.warehouse_id), None] {
                if let Some(line) = self.0.get(&(variant.clone(), warehouse_id)) {
                    let cause = format!(
                        "the invalid line {line} may have more units for this record, and a \
                         record's rows can only be booked together"
                    );
                    return Err(resolved.row.problem(columns, name.role(), cause));
                }
            }
        }
        Ok(())
    }
}
