//! Warnings about rows that are applied, although the inventory suggests that they are wrong.

use std::collections::HashMap;

use super::batches::ResolvedRow;
use super::plan::{RowOutcome, RowPlan, units_in_open_orders};
use super::survey::FirstPassFindings;
use crate::domain::operation::Operation;
use crate::domain::record::StockRecord;
use crate::files::error::{RowProblem, WarningTopic};
use crate::files::read::columns::{ColumnRole, Columns};
use crate::files::read::file::StockFile;
use crate::files::read::number::MAX_SPREADSHEET_DIGITS;
use crate::files::read::rows::{ColumnUnits, HeldBackUnits, RowEntry, UnreadUnits};
use crate::inventory::{Error, Inventory};

const OFF_SALE_STATUS_WARNING: &str = "the other system does not sell this row's units, but \
    they will be for sale here; to hold them back, enter a quantity of 0";

const UNREAD_OPEN_ORDERS_WARNING: &str = "this column is not read. If the row's quantity includes \
    these units, they will be for sale. Subtract them, or choose a column that excludes them with \
    --column available=HEADER, in place of any quantity=HEADER";

/// The warnings about the rows of a batch, including those that confirm the present stock.
pub(super) async fn for_rows(
    inventory: &Inventory,
    file: &StockFile,
    survey: &FirstPassFindings,
    outcomes: &[RowOutcome],
) -> Result<Vec<RowProblem>, Error> {
    let columns = file.columns();
    let plans = Vec::from_iter(outcomes.iter().filter_map(|outcome| match outcome {
        RowOutcome::Unchanged(plan) => plan.as_deref(),
        other => other.plan(),
    }));
    let raised = plans
        .iter()
        .filter_map(|plan| record_raised_without_expected(plan));
    let raised: Vec<_> = raised.map(|record| record.id).collect();
    let store = inventory.instance().store();
    let last_actions = store.last_counts_or_shipments(&raised).await?;
    let mut warnings = Vec::new();
    for plan in plans {
        warnings.extend(lookalike_name_warning(plan, columns, survey));
        warnings.extend(survey.incomplete.warning(plan, file));
        warnings.extend(shortage_warning(plan, columns));
        let is_count = plan.row.quantity.is_some() && plan.adds.is_none();
        if plan.creates_record() || is_count {
            warnings.extend(units_not_for_sale_warnings(plan, file));
            warnings.extend(unread_open_orders_warnings(plan, file));
            warnings.extend(orders_subtracted_twice_warning(plan, columns));
            warnings.extend(restores_shipped_units_warning(plan, columns, &last_actions));
        }
    }
    Ok(warnings)
}

/// Warns if a new record's product differs from that of its variant's other records.
pub(super) fn second_product_warning(
    entry: &RowEntry<ResolvedRow>,
    file: &StockFile,
) -> Option<RowProblem> {
    let resolved = entry
        .valid_row()
        .filter(|resolved| resolved.record.is_none())?;
    let other = resolved.other_product.filter(|_| !file.options.regroup)?;
    let cause = format!(
        "the variant has product {other} in another warehouse, and per-customer limits count each \
         product separately"
    );
    let cause = match file.options.add {
        Some(_) => file
            .columns()
            .with_supplier_id_advice(ColumnRole::ProductId, cause),
        None => format!("{cause}; --regroup gives all its records this product"),
    };
    let warning = resolved
        .row
        .problem_in_column(file.columns(), ColumnRole::ProductId, cause);
    Some(warning.with_topic(WarningTopic::SecondProduct))
}

/// Warns if open orders hold more units than the file says exist.
pub(super) fn shortage_warning(plan: &RowPlan, columns: &Columns) -> Option<RowProblem> {
    plan.has_shortage.then(|| {
        let cause = format!(
            "orders hold more of {} than this quantity, and keep their units. If an order expires \
             or is cancelled, its units go back on sale, so `unlock` or `release` the missing units in \
             the same basket as a fresh count (see \"A shortage\" in docs/recipes.md)",
            plan.row.name
        );
        let warning = plan
            .row
            .problem_in_column(columns, ColumnRole::Quantity, cause);
        warning.with_topic(WarningTopic::Shortage)
    })
}

/// Warns if a new SKU or id may be a mangled version of an existing one. The existing record would
/// then keep its old stock.
fn lookalike_name_warning(
    plan: &RowPlan,
    columns: &Columns,
    survey: &FirstPassFindings,
) -> Option<RowProblem> {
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
            row.problem_in_column(columns, ColumnRole::Sku, cause)
                .with_topic(WarningTopic::Lookalike),
        );
    }
    if !plan.creates_record() {
        return None;
    }
    let digits = row.name.variant_id.unwrap_or_default().to_string();
    let lost = digits.get(MAX_SPREADSHEET_DIGITS..).unwrap_or_default();
    if lost.len() > 1 && lost.bytes().all(|digit| digit == b'0') {
        let cause = "this new id ends with zeros, as if a spreadsheet had rounded it";
        return Some(row.problem_in_column(columns, ColumnRole::VariantId, cause));
    }
    if !columns.is_stock_count() || plan.adds.is_some() || survey.stock.warehouses.is_empty() {
        return None;
    }
    let cause = format!(
        "the count creates {}; check that a spreadsheet has not changed its SKU or id",
        row.name
    );
    let warning = row.problem_in_column(columns, row.name.identifying_role(), cause);
    Some(warning.with_topic(WarningTopic::CreatedByCount))
}

/// Warns about each row whose quantity includes units that the other system holds back from sale.
fn units_not_for_sale_warnings(plan: &RowPlan, file: &StockFile) -> Vec<RowProblem> {
    let (rows, columns) = (&plan.row.held_back, file.columns());
    let committed = rows.iter().filter_map(|row| Some(row.committed?.units));
    let has_foreign_orders = exceed_own_orders(committed, plan, file) && !columns.is_export();
    let warning = |row: &HeldBackUnits| {
        let foreign = row.committed.filter(|_| has_foreign_orders);
        let ColumnUnits { position, units } = row.unavailable.or(foreign)?;
        if columns.sale_status == Some(position) {
            return Some(columns.cell_problem(
                row.line,
                Some(position),
                0,
                OFF_SALE_STATUS_WARNING,
            ));
        }
        let mut cause = "the quantity includes these units, so they will be for sale".to_owned();
        if let Some(advice) = columns.advice_for_available_units() {
            cause = format!("{cause}; {advice}");
        }
        Some(columns.cell_problem(row.line, Some(position), units, cause))
    };
    rows.iter().filter_map(warning).collect()
}

/// Warns about each row that has units in an unread column such as `Reserved Qty`.
fn unread_open_orders_warnings(plan: &RowPlan, file: &StockFile) -> Vec<RowProblem> {
    let rows = plan.row.held_back.iter();
    let cells = rows.filter_map(|row| Some((row.line, row.unread.as_ref()?)));
    if !exceed_own_orders(cells.clone().map(|(_, cell)| cell.units), plan, file) {
        return Vec::new();
    }
    let warning = |(line, cell): (u64, &UnreadUnits)| {
        file.columns().cell_problem(
            line,
            Some(cell.position),
            &cell.text,
            UNREAD_OPEN_ORDERS_WARNING,
        )
    };
    cells.map(warning).collect()
}

/// Whether the rows of a record list more ordered `units` than the orders here hold.
fn exceed_own_orders(units: impl Iterator<Item = u64>, plan: &RowPlan, file: &StockFile) -> bool {
    let listed = if file.options.sums_repeated_rows() {
        units.reduce(u64::saturating_add)
    } else {
        units.max()
    };
    listed > Some(plan.record.map_or(0, units_in_open_orders))
}

fn orders_subtracted_twice_warning(plan: &RowPlan, columns: &Columns) -> Option<RowProblem> {
    let ordered = plan.record.map_or(0, units_in_open_orders);
    (ordered > 0 && columns.quantity_is_available_units()).then(|| {
        let cause = format!(
            "the column has only available units, but becomes the whole stock of {}, of which \
             orders hold {ordered}",
            plan.row.name
        );
        let warning = plan
            .row
            .problem_in_column(columns, ColumnRole::Quantity, cause);
        warning.with_topic(WarningTopic::OrdersSubtractedTwice)
    })
}

/// Warns if the file may be out of date, and would bring back units that have since been shipped.
fn restores_shipped_units_warning(
    plan: &RowPlan,
    columns: &Columns,
    last_actions: &HashMap<u64, Operation>,
) -> Option<RowProblem> {
    let record = record_raised_without_expected(plan)?;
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
    let warning = plan
        .row
        .problem_in_column(columns, ColumnRole::Quantity, cause);
    Some(warning.with_topic(WarningTopic::ShippedUnits))
}

/// Returns the record if the row raises its stock without an `expected` value to check against.
fn record_raised_without_expected(plan: &RowPlan) -> Option<StockRecord> {
    let is_raised = |record: &StockRecord| record.levels.stock() < plan.stock.get();
    let record = plan.record_to_reset().filter(is_raised);
    record.filter(|_| plan.row.expected.is_none())
}
