//! Finds the records that would be set from only some of their rows, because another row is invalid
//! or has no quantity.

use std::collections::HashMap;
use std::hash::{BuildHasher as _, RandomState};

use super::batches::{ResolvedRow, RowTarget};
use super::plan::RowPlan;
use crate::domain::operation::Id;
use crate::domain::sku::Sku;
use crate::files::error::RowProblem;
use crate::files::read::columns::ColumnRole;
use crate::files::read::file::StockFile;
use crate::files::read::rows::RecordName;

/// The rows that give their records no units.
#[derive(Debug, Default)]
pub(super) struct IncompleteRecords {
    pub(super) invalid: LinesByRecord,
    pub(super) uncounted: LinesByRecord,
}

impl IncompleteRecords {
    /// If rows are added up, rejects a valid row when an invalid row may list more units for the
    /// same record.
    pub(super) fn check(&self, resolved: &ResolvedRow, file: &StockFile) -> Result<(), RowProblem> {
        let row = &resolved.row;
        let line = self.invalid.find(&row.name, resolved.variant_id);
        let Some(line) = line.filter(|_| file.options.sums_repeated_rows()) else {
            return Ok(());
        };
        let cause = format!(
            "the invalid line {line} may have more units for this record, so none of the record's \
             rows is applied"
        );
        Err(row.problem_in_column(file.columns(), row.name.identifying_role(), cause))
    }

    /// Warns if a record is set although one of its rows gives it no units. The warning has no
    /// topic, so that every such record is named.
    pub(super) fn warning(&self, plan: &RowPlan, file: &StockFile) -> Option<RowProblem> {
        let (row, columns) = (&plan.row, file.columns());
        let is_sum_of_expected = plan.creates_record() && !columns.is_export();
        if row.quantity.is_none() && !is_sum_of_expected {
            return None;
        }
        let stored = plan.record.map(|record| record.key.variant_id);
        let find = |lines: &LinesByRecord| lines.find(&row.name, stored.or(row.name.variant_id));
        let (line, reason) = match find(&self.invalid) {
            Some(line) => (
                line,
                format!("is invalid. {}", file.advice_for_repeated_skus()),
            ),
            None => (
                find(&self.uncounted)?,
                "has no quantity; enter its units, or 0".to_owned(),
            ),
        };
        let cause = format!("{} is set without line {line}, which {reason}", row.name);
        Some(row.problem_in_column(columns, ColumnRole::Quantity, cause))
    }
}

/// How a row refers to a variant. SKUs are tracked as well as ids, because a new SKU may only get
/// its variant during the import.
#[derive(Clone, Copy, Hash)]
enum VariantRef<'a> {
    Sku(&'a Sku),
    Id(Id),
}

/// For each record, the first of some lines that may refer to it. Only the hash of the variant and
/// the warehouse is stored. Without a warehouse, the line may refer to any record of the variant.
#[derive(Debug, Default)]
pub(super) struct LinesByRecord {
    hasher: RandomState,
    lines: HashMap<u64, u64>,
}

impl LinesByRecord {
    pub(super) fn add(&mut self, targets: &[RowTarget]) {
        for target in targets {
            let ids = target.variant_ids.iter().copied().map(VariantRef::Id);
            for variant in ids.chain(target.sku.as_ref().map(VariantRef::Sku)) {
                let record = self.hasher.hash_one((variant, target.warehouse_id));
                self.lines.entry(record).or_insert(target.line);
            }
        }
    }

    fn find(&self, name: &RecordName, variant_id: Option<Id>) -> Option<u64> {
        if self.lines.is_empty() {
            return None;
        }
        let sku = name.sku.as_ref().map(VariantRef::Sku);
        let variants = sku.into_iter().chain(variant_id.map(VariantRef::Id));
        let mut records =
            variants.flat_map(|variant| [(variant, Some(name.warehouse_id)), (variant, None)]);
        records.find_map(|record| self.lines.get(&self.hasher.hash_one(record)).copied())
    }
}
