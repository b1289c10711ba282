//! Warnings about rows that are applied, although the inventory suggests that they are wrong.

use std::collections::HashMap;

use super::batches::ResolvedRow;
use super::plan::{Plan, RowOutcome, ordered_units};
use super::survey::Survey;
use crate::domain::operation::Operation;
use crate::domain::record::StockRecord;
use crate::files::error::{Problem, Topic};
use crate::files::read::columns::{Columns, Role};
use crate::files::read::file::StockFile;
use crate::files::read::number::MAX_SPREADSHEET_DIGITS;
use crate::files::read::rows::{ColumnUnits, RowEntry};
use crate::inventory::{Error, Inventory};

/// The warnings about the changes of a batch.
pub(super) async fn for_changes(
    inventory: &Inventory,
    columns: &Columns,
    survey: &Survey,
    outcomes: &[RowOutcome],
) -> Result<Vec<Problem>, Error> {
    let plans: Vec<_> = outcomes.iter().filter_map(RowOutcome::plan).collect();
    let raised = plans
        .iter()
        .filter_map(|plan| raised_without_expected(plan));
    let raised: Vec<_> = raised.map(|record| record.id).collect();
    let store = inventory.instance().store();
    let last_actions = store.last_counts_or_shipments(&raised).await?;
    let mut warnings = Vec::new();
    for plan in plans {
        warnings.extend(suspicious_name(plan, columns, survey));
        warnings.extend(shortage(plan, columns));
        if plan.creates() || plan.resets().is_some() {
            warnings.extend(units_not_for_sale(plan, columns));
            warnings.extend(orders_subtracted_twice(plan, columns));
            warnings.extend(shipped_units(plan, columns, &last_actions));
        }
    }
    Ok(warnings)
}

/// Warns if a new record's product differs from that of its variant's other records.
pub(super) fn second_product(entry: &RowEntry<ResolvedRow>, file: &StockFile) -> Option<Problem> {
    let resolved = entry.row().filter(|resolved| resolved.record.is_none())?;
    let other = resolved.other_product.filter(|_| !file.options.regroup)?;
    let cause = format!(
        "the variant has product {other} in another warehouse, and per-customer limits count each \
         product separately"
    );
    let cause = match file.options.add {
        Some(_) => file
            .columns()
            .with_supplier_id_advice(Role::ProductId, cause),
        None => format!("{cause}; --regroup gives all its records this product"),
    };
    let warning = resolved.row.problem(file.columns(), Role::ProductId, cause);
    Some(warning.with_topic(Topic::SecondProduct))
}

/// Warns if open orders hold more units than the file says exist.
pub(super) fn shortage(plan: &Plan, columns: &Columns) -> Option<Problem> {
    plan.has_shortage.then(|| {
        let cause = format!(
            "orders hold more of {} than this quantity, and keep their units. If an order expires \
             or is cancelled, its units go back on sale, so set the stock again then",
            plan.row.name
        );
        let warning = plan.row.problem(columns, Role::Quantity, cause);
        warning.with_topic(Topic::Shortage)
    })
}

/// Warns if a new SKU or id may be a mangled version of an existing one. The existing record would
/// then keep its old stock.
fn suspicious_name(plan: &Plan, columns: &Columns, survey: &Survey) -> Option<Problem> {
    let row = &plan.row;
    if let Some(other) = survey.lookalikes.get(&row.line) {
        let mut cause = format!(
            "this new SKU differs from {other} only in ways that a typo, a spreadsheet or the \
             wrong encoding could explain; if it is the same item, correct the SKU"
        );
        if plan.adds.is_some() {
            cause += ". If its units are already booked, take them back with a `remove` \
                operation, and book only the corrected row, under a new id";
        }
        return Some(
            row.problem(columns, Role::Sku, cause)
                .with_topic(Topic::Lookalike),
        );
    }
    if !plan.creates() {
        return None;
    }
    let digits = row.name.variant_id.unwrap_or_default().to_string();
    let lost = digits.get(MAX_SPREADSHEET_DIGITS..).unwrap_or_default();
    if lost.len() > 1 && lost.bytes().all(|digit| digit == b'0') {
        let cause = "this new id ends with zeros, as if a spreadsheet had rounded it";
        return Some(row.problem(columns, Role::VariantId, cause));
    }
    if !columns.is_stock_count() || plan.adds.is_some() || survey.stock.warehouses.is_empty() {
        return None;
    }
    let cause = format!(
        "the count creates {}; check that a spreadsheet has not changed its SKU or id",
        row.name
    );
    let warning = row.problem(columns, row.name.role(), cause);
    Some(warning.with_topic(Topic::CreatedByCount))
}

/// Warns if the quantity includes units that the other system holds back from sale.
fn units_not_for_sale(plan: &Plan, columns: &Columns) -> Option<Problem> {
    let held = plan.record.map_or(0, ordered_units);
    let is_foreign = |committed: &ColumnUnits| committed.units > held && !columns.is_export();
    let share = plan.row.unavailable;
    let ColumnUnits { position, units } = share.or(plan.row.committed.filter(is_foreign))?;
    let mut cause = "the quantity includes these units, so they will be for sale".to_owned();
    if let Some(advice) = columns.advice_for_available_units() {
        cause = format!("{cause}; {advice}");
    }
    Some(columns.problem(plan.row.line, Some(position), units, cause))
}

fn orders_subtracted_twice(plan: &Plan, columns: &Columns) -> Option<Problem> {
    let ordered = plan.record.map_or(0, ordered_units);
    (ordered > 0 && columns.reads_available_units()).then(|| {
        let cause = format!(
            "the column has only available units, but becomes the whole stock of {}, of which \
             orders hold {ordered}",
            plan.row.name
        );
        let warning = plan.row.problem(columns, Role::Quantity, cause);
        warning.with_topic(Topic::OrdersSubtractedTwice)
    })
}

/// Warns if the file may be out of date, and would bring back units that have since been shipped.
fn shipped_units(
    plan: &Plan,
    columns: &Columns,
    last_actions: &HashMap<u64, Operation>,
) -> Option<Problem> {
    let record = raised_without_expected(plan)?;
    let shipments = match last_actions.get(&record.id) {
        Some(Operation::Reset) => return None,
        Some(_) => "units were shipped",
        // The log no longer shows whether units of this record were shipped, because its old
        // entries were deleted. So the warning says only "may".
        None => "units may have been shipped",
    };
    let cause = format!(
        "the row raises {} from {}, and {shipments} since its stock was last set; if the file is \
         older than that, add --create-only",
        plan.row.name,
        record.levels.stock()
    );
    let warning = plan.row.problem(columns, Role::Quantity, cause);
    Some(warning.with_topic(Topic::ShippedUnits))
}

/// Returns the record if the row raises its stock without an `expected` value to check against.
fn raised_without_expected(plan: &Plan) -> Option<StockRecord> {
    let is_raised = |record: &StockRecord| record.levels.stock() < plan.stock.get();
    let record = plan.resets().filter(is_raised);
    record.filter(|_| plan.row.expected.is_none())
}
