//! Finds the records whose sum would leave out a row, because that row is invalid or has no
//! quantity.

use std::collections::HashMap;

use super::batches::{ResolvedRow, RowTarget};
use super::plan::RowPlan;
use crate::domain::operation::Id;
use crate::domain::sku::Sku;
use crate::files::error::{RowProblem, WarningTopic};
use crate::files::read::columns::{ColumnRole, Columns};
use crate::files::read::rows::RecordName;

/// The rows that are missing from sums. Empty unless the rows are added up.
#[derive(Debug, Default)]
pub(super) struct IncompleteSums {
    pub(super) invalid: LinesByRecord,
    pub(super) uncounted: LinesByRecord,
}

impl IncompleteSums {
    /// Rejects a valid row if an invalid row may list more units for the same record.
    pub(super) fn check(
        &self,
        resolved: &ResolvedRow,
        columns: &Columns,
    ) -> Result<(), RowProblem> {
        let row = &resolved.row;
        let Some(line) = self.invalid.find(&row.name, resolved.variant_id) else {
            return Ok(());
        };
        let cause = format!(
            "the invalid line {line} may have more units for this record, so none of the record's \
             rows is applied"
        );
        Err(row.problem_in_column(columns, row.name.identifying_role(), cause))
    }

    /// Warns if a record is set although one of its rows has no quantity.
    pub(super) fn warning(&self, plan: &RowPlan, columns: &Columns) -> Option<RowProblem> {
        let row = &plan.row;
        let is_sum_of_expected = plan.creates_record() && !columns.is_export();
        if row.quantity.is_none() && !is_sum_of_expected {
            return None;
        }
        let variant_id = plan.record.map(|record| record.key.variant_id);
        let line = self
            .uncounted
            .find(&row.name, variant_id.or(row.name.variant_id))?;
        let cause = format!(
            "line {line} has no quantity for {}, so only the record's other rows are summed; enter \
             that row's units, or 0",
            row.name
        );
        let warning = row.problem_in_column(columns, ColumnRole::Quantity, cause);
        Some(warning.with_topic(WarningTopic::UncountedRow))
    }
}

/// How a row refers to a variant. SKUs are tracked as well as ids, because a new SKU may only get
/// its variant during the import.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum VariantRef {
    Sku(Sku),
    Id(Id),
}

/// For each record, the first of some lines that may refer to it. If the warehouse is `None`, that
/// line may refer to any record of the variant.
#[derive(Debug, Default)]
pub(super) struct LinesByRecord(HashMap<(VariantRef, Option<Id>), u64>);

impl LinesByRecord {
    pub(super) fn add(&mut self, targets: Vec<RowTarget>) {
        for target in targets {
            let ids = target.variant_ids.into_iter().map(VariantRef::Id);
            for variant in ids.chain(target.sku.map(VariantRef::Sku)) {
                let record = (variant, target.warehouse_id);
                self.0.entry(record).or_insert(target.line);
            }
        }
    }

    fn find(&self, name: &RecordName, variant_id: Option<Id>) -> Option<u64> {
        if self.0.is_empty() {
            return None;
        }
        let sku = name.sku.clone().map(VariantRef::Sku);
        let mut variants = sku.into_iter().chain(variant_id.map(VariantRef::Id));
        variants.find_map(|variant| {
            let line_in = |warehouse_id| self.0.get(&(variant.clone(), warehouse_id)).copied();
            line_in(Some(name.warehouse_id)).or_else(|| line_in(None))
        })
    }
}
