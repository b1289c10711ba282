//! Applies the plans of a batch, in this order: new products, new records and SKUs, additions,
//! resets, removals.
//!
//! Each request is all or nothing. If the stock has changed since it was read and a row is
//! rejected, the request is sent again without that row.

use std::collections::HashMap;
use std::time::Duration;

use super::delivery::{booked_quantity_conflict, request_id};
use super::plan::{RowOutcome, RowPlan, below_open_orders_problem, plan_removals};
use crate::domain::code::Code;
use crate::domain::hold::RejectionReason;
use crate::domain::levels::LevelsError;
use crate::domain::note::{Reason, Reference};
use crate::domain::operation::{Id, Operation, Quantity, StockKey};
use crate::domain::request::{Change, MAX_CHANGES, Request};
use crate::domain::unit_of_work::Rejection;
use crate::files::read::columns::{ColumnRole, Columns};
use crate::files::read::file::StockFile;
use crate::files::read::options::BelowCommitted;
use crate::inventory::{Error, ErrorKind, Inventory, NewRecord};
use crate::repository::RepositoryError;

/// The reason recorded in the log for each addition, reset and removal.
const LOG_REASON: &str = "import";

/// How many times to send a request if the database is busy or its response is lost.
const MAX_REQUEST_ATTEMPTS: u32 = 5;

const RETRY_DELAY: Duration = Duration::from_millis(500);

/// How many times to recompute a batch's removals if concurrent orders keep taking units from its
/// records.
const MAX_REMOVAL_ATTEMPTS: u32 = 50;

/// The quantity that the file gives for each record.
type CountedQuantities = HashMap<StockKey, Quantity>;

/// Applies each [`RowOutcome::Changed`], or turns it into [`RowOutcome::Refused`]. Applies each
/// [`RowOutcome::Removed`].
pub(super) async fn apply_outcomes(
    inventory: &Inventory,
    file: &StockFile,
    outcomes: &mut [RowOutcome],
) -> anyhow::Result<()> {
    let columns = file.columns();
    let reason = Reason::new(LOG_REASON)?;
    for outcomes in outcomes.chunks_mut(MAX_CHANGES) {
        regroup_variants(inventory, columns, outcomes).await?;
    }
    create_records_and_assign_skus(inventory, columns, outcomes).await?;
    for outcomes in outcomes.chunks_mut(MAX_CHANGES) {
        if let Some(delivery) = &file.options.add {
            book_delivered_units(inventory, columns, outcomes, delivery, &reason).await?;
        }
        reset_records(inventory, file, outcomes, &reason).await?;
        remove_available_from_short_records(inventory, columns, outcomes, &reason).await?;
        remove_available_with_retries(
            inventory,
            &absent_keys(outcomes),
            &CountedQuantities::new(),
            &reason,
        )
        .await?;
    }
    Ok(())
}

async fn regroup_variants(
    inventory: &Inventory,
    columns: &Columns,
    outcomes: &mut [RowOutcome],
) -> Result<(), Error> {
    while let Some((positions, moves)) =
        request_lines_with_positions(outcomes, |plan| plan.regroups)
    {
        let products: HashMap<_, _> = moves
            .iter()
            .map(|regrouping| (regrouping.variant_id, regrouping.to))
            .collect();
        let error = match with_retries(inventory, || inventory.move_variants_to_products(&products))
            .await
        {
            Ok(()) => break,
            Err(error) if may_succeed_on_retry(inventory, &error) => return Err(error),
            Err(error) => error,
        };
        let rejected = error.key().map(|key| key.variant_id);
        let index = moves
            .iter()
            .position(|regrouping| Some(regrouping.variant_id) == rejected);
        let index = index.ok_or_else(|| error.clone())?;
        refuse_row(&mut outcomes[positions[index]], columns, &error);
    }
    Ok(())
}

async fn create_records_and_assign_skus(
    inventory: &Inventory,
    columns: &Columns,
    outcomes: &mut [RowOutcome],
) -> Result<(), Error> {
    let named = request_lines_with_positions(outcomes, |plan| {
        Some(plan.record.filter(|_| plan.assigns_sku)?.id)
    });
    let (_, named) = named.unwrap_or_default();
    let first_stocks = with_retries(inventory, || inventory.initial_stocks(&named)).await?;
    while let Some((positions, records)) =
        request_lines_with_positions(outcomes, |plan| creation_request_line(plan, &first_stocks))
    {
        let error =
            match with_retries(inventory, || inventory.create_all_without_limit(&records)).await {
                Ok(created) => {
                    for (position, created) in positions.into_iter().zip(created) {
                        if let RowOutcome::Changed(plan) = &mut outcomes[position] {
                            plan.key = Some(created.record.key);
                        }
                    }
                    break;
                }
                Err(error) => error,
            };
        let index = error.line().filter(|_| error.code() == Code::AlreadyExists);
        let position = index.and_then(|line| positions.get(line - 1));
        let position = *position.ok_or_else(|| error.clone())?;
        refuse_row(&mut outcomes[position], columns, &error);
    }
    Ok(())
}

/// Adds the units of each plan to its record, which must exist. Each record has its own request,
/// and many requests share a transaction. A concurrent import of the same delivery may book a
/// record first.
async fn book_delivered_units(
    inventory: &Inventory,
    columns: &Columns,
    outcomes: &mut [RowOutcome],
    delivery: &Reference,
    reason: &Reason,
) -> Result<(), Error> {
    let request = |plan: &RowPlan| {
        let units = plan.adds.filter(|units| units.get() > 0)?;
        let key = plan.key?;
        let change = Change::new(key, Operation::Add, units);
        let change = change.reason(reason.clone()).reference(delivery.clone());
        Some(Request::with_id(request_id(delivery, key), vec![change]))
    };
    let (positions, requests) = request_lines_with_positions(outcomes, request).unwrap_or_default();
    let mut pending = Vec::from_iter(positions.into_iter().zip(requests));
    let mut failures = 0;
    while !pending.is_empty() {
        let requests = pending.iter().map(|(_, request)| request.clone());
        let results = inventory.apply_independently(requests).await;
        let sent = std::mem::take(&mut pending);
        let (count, mut last_error) = (sent.len(), None);
        for ((position, request), result) in sent.into_iter().zip(results) {
            let outcome = &mut outcomes[position];
            match result {
                Ok(answer) if answer.replayed => *outcome = RowOutcome::Booked,
                Ok(_) => {}
                Err(error) if may_succeed_on_retry(inventory, &error) => {
                    pending.push((position, request));
                    last_error = Some(error);
                }
                Err(error) if error.code() == Code::RequestConflict => {
                    if let Some(RowPlan { row, .. }) = outcome.plan() {
                        *outcome = RowOutcome::Refused(booked_quantity_conflict(
                            row, None, delivery, columns,
                        ));
                    }
                }
                Err(error) if error.key().is_some() => refuse_row(outcome, columns, &error),
                Err(error) => return Err(error),
            }
        }
        // Count only attempts that made no progress, because during a sale some rows are locked on
        // every attempt.
        failures += u32::from(pending.len() == count);
        match last_error {
            Some(error) if failures == MAX_REQUEST_ATTEMPTS => return Err(error),
            Some(_) => tokio::time::sleep(RETRY_DELAY).await,
            None => {}
        }
    }
    Ok(())
}

/// Resets the records. A record whose orders have grown beyond the row's quantity since it was
/// planned gets a shortage, if those are allowed.
async fn reset_records(
    inventory: &Inventory,
    file: &StockFile,
    outcomes: &mut [RowOutcome],
    reason: &Reason,
) -> Result<(), Error> {
    let may_be_short = file.options.below_committed == BelowCommitted::Zero;
    while let Some((positions, changes)) =
        request_lines_with_positions(outcomes, |plan| change_to_set_planned_stock(plan, reason))
    {
        let request = Request::batch(changes);
        let error = match with_retries(inventory, || inventory.apply(request.clone())).await {
            Ok(_) => break,
            Err(error) if may_succeed_on_retry(inventory, &error) => return Err(error),
            Err(error) => error,
        };
        let is_rejected = |change: &Change| Some(change.key) == error.key();
        let index = request.changes.iter().position(is_rejected);
        let index = index.ok_or_else(|| error.clone())?;
        match &mut outcomes[positions[index]] {
            RowOutcome::Changed(plan) if may_be_short && error.code() == Code::BelowCommitted => {
                plan.has_shortage = true;
            }
            outcome => refuse_row(outcome, file.columns(), &error),
        }
    }
    Ok(())
}

async fn remove_available_from_short_records(
    inventory: &Inventory,
    columns: &Columns,
    outcomes: &mut [RowOutcome],
    reason: &Reason,
) -> Result<(), Error> {
    let short_key = |plan: &RowPlan| Some(plan.record.filter(|_| plan.has_shortage)?.key);
    while let Some((positions, keys)) = request_lines_with_positions(outcomes, short_key) {
        let plans = outcomes.iter().filter_map(RowOutcome::plan);
        let counts = plans.filter_map(|plan| Some((short_key(plan)?, plan.row.quantity?)));
        let counts = CountedQuantities::from_iter(counts);
        let error = match remove_available_with_retries(inventory, &keys, &counts, reason).await {
            Ok(()) => break,
            Err(error) if may_succeed_on_retry(inventory, &error) => return Err(error),
            Err(error) => error,
        };
        let index = keys.iter().position(|key| Some(*key) == error.key());
        let index = index.ok_or_else(|| error.clone())?;
        refuse_row(&mut outcomes[positions[index]], columns, &error);
    }
    Ok(())
}

fn absent_keys(outcomes: &[RowOutcome]) -> Vec<StockKey> {
    let key_of = |outcome: &RowOutcome| match outcome {
        RowOutcome::Removed(removal) => Some(removal.key),
        _ => None,
    };
    outcomes.iter().filter_map(key_of).collect()
}

async fn remove_available_with_retries(
    inventory: &Inventory,
    keys: &[StockKey],
    counts: &CountedQuantities,
    reason: &Reason,
) -> Result<(), Error> {
    for _ in 1..MAX_REMOVAL_ATTEMPTS {
        match remove_available_above_count(inventory, keys, counts, reason).await {
            Err(error) if error.code() == Code::InsufficientStock => {}
            result => return result,
        }
    }
    remove_available_above_count(inventory, keys, counts, reason).await
}

/// Removes the units that are available at this moment, but never takes a record below its counted
/// quantity.
///
/// For example, a record has 10 units, the file counts 2, and a cart holds 3. If that cart has just
/// expired, this removes 8 units rather than all 10.
async fn remove_available_above_count(
    inventory: &Inventory,
    keys: &[StockKey],
    counts: &CountedQuantities,
    reason: &Reason,
) -> Result<(), Error> {
    let mut changes = Vec::new();
    for removal in with_retries(inventory, || plan_removals(inventory, keys)).await? {
        let count = counts.get(&removal.key).map_or(0, |count| count.get());
        let units = removal.units.min(removal.stock.saturating_sub(count));
        if units > 0 {
            let change = Change::remove(removal.key, Quantity::new(units)?);
            changes.push(change.reason(reason.clone()));
        }
    }
    if !changes.is_empty() {
        let request = Request::batch(changes);
        let removed = with_retries(inventory, || inventory.apply(request.clone())).await;
        removed.map_err(Error::without_line)?;
    }
    Ok(())
}

/// Builds the lines of a request from the plans, along with each line's position in `outcomes`.
/// Returns `None` if there are no lines.
fn request_lines_with_positions<T>(
    outcomes: &[RowOutcome],
    line_of: impl Fn(&RowPlan) -> Option<T>,
) -> Option<(Vec<usize>, Vec<T>)> {
    let selected =
        |(position, outcome): (usize, &RowOutcome)| Some((position, line_of(outcome.plan()?)?));
    let (positions, lines): (Vec<_>, _) = outcomes.iter().enumerate().filter_map(selected).unzip();
    (!positions.is_empty()).then_some((positions, lines))
}

/// Builds the request line that creates a record or assigns its SKU. For an existing record,
/// repeating its creation only assigns the SKU. The repeat uses the record's initial stock, because
/// a sale can change the current one. If the log no longer has the initial stock, any value is
/// accepted.
fn creation_request_line(plan: &RowPlan, first_stocks: &HashMap<u64, u64>) -> Option<NewRecord> {
    let first = plan
        .record
        .and_then(|record| first_stocks.get(&record.id).copied());
    // A delivery creates its records empty, because only an addition has a request id.
    let stock = plan.adds.map_or(plan.stock.get(), |_| 0);
    (plan.creates_record() || plan.assigns_sku).then(|| NewRecord {
        sku: plan.row.name.sku.as_ref().map(ToString::to_string),
        variant_id: plan.row.name.variant_id.map(Id::get),
        warehouse_id: plan.row.name.warehouse_id.get(),
        product_id: plan.row.product_id.map(Id::get),
        stock: first.unwrap_or(stock),
    })
}

fn change_to_set_planned_stock(plan: &RowPlan, reason: &Reason) -> Option<Change> {
    let record = plan.record_to_reset().filter(|_| !plan.has_shortage)?;
    let mut change = Change::new(record.key, Operation::Reset, plan.stock);
    change.expected_stock = plan.row.expected.map(Quantity::get);
    Some(change.reason(reason.clone()))
}

fn refuse_row(outcome: &mut RowOutcome, columns: &Columns, error: &Error) {
    let Some(RowPlan { row, .. }) = outcome.plan() else {
        return;
    };
    *outcome = RowOutcome::Refused(match error.kind() {
        ErrorKind::Repository(RepositoryError::Rejected(Rejection::NotAllowed {
            reason:
                RejectionReason::Levels(LevelsError::BelowCommitted {
                    locked, reserved, ..
                }),
            ..
        })) => below_open_orders_problem(row, columns, *locked, *reserved),
        kind => row.problem_in_column(
            columns,
            ColumnRole::Quantity,
            format!("{}: {kind}", row.name),
        ),
    });
}

/// Retries a call after temporary errors. This is safe because every kind of request is applied
/// only once.
async fn with_retries<T, F>(inventory: &Inventory, call: impl Fn() -> F) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    for _ in 1..MAX_REQUEST_ATTEMPTS {
        match call().await {
            Err(error) if may_succeed_on_retry(inventory, &error) => {
                tokio::time::sleep(RETRY_DELAY).await;
            }
            result => return result,
        }
    }
    call().await
}

/// Whether a retry might succeed. It cannot if the record is resident and the import was started
/// without the instances' settings, because the record then stays unreachable.
fn may_succeed_on_retry(inventory: &Inventory, error: &Error) -> bool {
    let is_unreachable =
        error.code() == Code::Resident && inventory.instance().resident().is_none();
    error.is_retryable() && !is_unreachable
}
