//! Finds the records of a whole order, so that a repository can lock their rows.
//!
//! Only the order's holds tell which rows a payment needs, but a transaction has to name its rows
//! before it reads anything. So the job starts with the likely rows. The transaction then reads the
//! holds, and decides. If it needs other rows, it changes nothing and names them, and the job
//! starts over.

use std::sync::atomic::Ordering;

use super::{RepositoryError, StockRepository};
use crate::domain::hold_row::HoldRow;
use crate::domain::operation::{Id, StockKey};
use crate::domain::request::{OrderKind, Portion, Request, WholeOrder};
use crate::engine::{Job, JobError, JobResult};
use crate::store::{Store, StoreError};

/// How many times a request is tried if its transaction keeps finding that it needs other rows.
const MAX_ATTEMPTS_TO_FIND_ROWS: u32 = 8;

/// Runs a request for a whole order.
pub(crate) async fn run_order<R: StockRepository + ?Sized>(
    repository: &R,
    request: Request,
) -> JobResult {
    if request.order_kind() != Some(&OrderKind::Lock { customer: None }) {
        // A request such as a payment must see all units that its order or customer holds. Some may
        // be locked only in Redis so far, in any record. So first write all waiting orders to the
        // database. Only a lock without a customer skips this.
        repository.write_back(&[]).await?;
    }
    let store = repository.store();
    let job_with = |keys: &[StockKey]| {
        let mut request = request.clone();
        request.add_rows_to_lock(keys);
        Job::new(request)
    };
    let mut job = job_with(&guess_rows_to_lock(store, &request).await?);
    let mut needed = Vec::new();
    for _ in 1..MAX_ATTEMPTS_TO_FIND_ROWS {
        flag_holds_outside_default_warehouse(store, &job.keys);
        match repository.run(job).await {
            Err(JobError::NeedsRows { keys, .. }) => needed.extend(keys),
            contended @ Err(JobError::Error(RepositoryError::LockContended { .. })) => {
                // The job could not get the lock of a record. That may be the wrong record, because
                // `guess_rows_to_lock` guesses the default warehouse for a line that names none.
                // Note whether the order has units in other warehouses, so that the
                // client's retry looks its records up instead.
                let holds = Box::pin(store.holds_for_request(&request))
                    .await
                    .unwrap_or_default();
                flag_holds_outside_default_warehouse(store, holds.iter().map(|row| &row.hold.key));
                return contended;
            }
            result => return result,
        }
        job = job_with(&needed);
    }
    repository.run(job).await
}

/// Returns the rows in which a request, such as a payment, probably moves units. Empty for a lock,
/// whose lines name its rows.
async fn guess_rows_to_lock(store: &Store, request: &Request) -> Result<Vec<StockKey>, StoreError> {
    let Some(order) = request
        .order
        .as_ref()
        .filter(|_| request.derives_changes_from_holds())
    else {
        return Ok(Vec::new());
    };
    if let Some(keys) = rows_from_lines_if_unambiguous(store, order.kind.lines()) {
        return Ok(keys);
    }
    let holds = Box::pin(store.holds_for_request(request)).await?;
    Ok(rows_of_holds(order, &Vec::from_iter(&holds)))
}

/// Returns the rows that the lines name, which saves a query. `None` if only the order's holds can
/// tell:
///
/// - There are no lines.
/// - A line names no warehouse, and the shop sells from other warehouses than the default one.
/// - The lines name one variant in several warehouses. The order probably holds just one of these
///   records, and a change of one record takes its lease. A job with several rows would take none.
fn rows_from_lines_if_unambiguous(store: &Store, lines: &[Portion]) -> Option<Vec<StockKey>> {
    let named = |line: &Portion| line.keys().chain([line.first_key()]).collect::<Vec<_>>();
    let keys: Vec<_> = lines.iter().flat_map(named).collect();
    let first = keys.first()?;
    let lacks_warehouse = lines.iter().any(|line| line.warehouse_ids.is_empty());
    if lacks_warehouse && store.has_holds_in_other_warehouses.load(Ordering::Relaxed) {
        return None;
    }
    let is_one_record = keys.iter().all(|key| key == first);
    let has_several_variants = keys.iter().any(|key| key.variant_id != first.variant_id);
    (is_one_record || has_several_variants).then_some(keys)
}

/// Returns the rows that the request needs if the order has these holds. Returns no rows if the
/// request would be rejected. The rejection is left to the transaction, because the request may be
/// a retry.
fn rows_of_holds(order: &WholeOrder, holds: &[&HoldRow]) -> Vec<StockKey> {
    if order.kind == OrderKind::Cancel {
        return order.records_to_clear(holds);
    }
    if !order.kind.lines().is_empty() {
        return order.records_needed_by_lines(holds);
    }
    let changes = order.changes_derived_from_holds(holds).unwrap_or_default();
    changes.iter().map(|change| change.key).collect()
}

/// Sets `has_holds_in_other_warehouses` if any of an order's records is outside the default
/// warehouse.
fn flag_holds_outside_default_warehouse<'a>(
    store: &Store,
    keys: impl IntoIterator<Item = &'a StockKey>,
) {
    if keys
        .into_iter()
        .any(|key| key.warehouse_id != Id::default())
    {
        store
            .has_holds_in_other_warehouses
            .store(true, Ordering::Relaxed);
    }
}
