//! Finds the records of a whole order, so that a repository can lock their rows.
//!
//! Which rows a payment needs is written in the order's holds, but a transaction has to name its rows before it reads
//! anything. So the job starts with the likely rows. The transaction then reads the holds, and decides. If it needs
//! other rows, it changes nothing and names them, and the job starts over.

use std::sync::atomic::Ordering;

use super::StockRepository;
use crate::domain::hold_row::HoldRow;
use crate::domain::operation::{Id, StockKey};
use crate::domain::order::OrderRequest;
use crate::domain::request::{Portion, Request, Step, WholeOrder};
use crate::engine::{Failure, Job, Verdict};
use crate::store::{Store, StoreError};

/// How often a request is tried while other requests change the records of its order.
const ATTEMPTS: u32 = 8;

/// Runs a request for a whole order.
pub(crate) async fn run_order<R: StockRepository + ?Sized>(
    repository: &R,
    order: OrderRequest,
) -> Verdict {
    let request = order.request()?;
    if request.step().is_some() || request.customer().is_some() || request.supersedes() {
        // Redis may have locks of the order or of its customer, of any record.
        repository.write_back(&[]).await?;
    }
    let store = repository.store();
    let job_with = |keys: &[StockKey]| {
        let mut request = request.clone();
        request.lock_also(keys);
        Job::new(request)
    };
    let mut job = job_with(&likely_rows(store, &request).await?);
    let mut needed = Vec::new();
    for _ in 1..ATTEMPTS {
        match repository.run(job).await {
            Err(Failure::NeedsRows { keys, .. }) => needed.extend(keys),
            verdict => return verdict,
        }
        if has_line_without_warehouse(request.lines()) && needed.iter().any(is_elsewhere) {
            store.has_holds_elsewhere.store(true, Ordering::Relaxed);
        }
        job = job_with(&needed);
    }
    repository.run(job).await
}

/// Returns the rows that a step probably moves units in. A lock needs none beside the rows of its changes.
///
/// Lines name their rows, so they cost no query. A line without a warehouse is taken to mean the default one, until that
/// has been wrong once. Other steps read the order's holds.
async fn likely_rows(store: &Store, request: &Request) -> Result<Vec<StockKey>, StoreError> {
    let Some((order, step)) = request.order.as_deref().zip(request.step()) else {
        return Ok(Vec::new());
    };
    let is_vague = has_line_without_warehouse(&order.lines)
        && store.has_holds_elsewhere.load(Ordering::Relaxed);
    if order.lines.is_empty() || is_vague {
        let holds = Box::pin(store.holds_for(request)).await?;
        return Ok(rows_of_holds(order, step, &Vec::from_iter(&holds)));
    }
    let named = |line: &Portion| line.keys().chain([line.first_key()]).collect::<Vec<_>>();
    Ok(order.lines.iter().flat_map(named).collect())
}

/// The rows that the step needs if the order has these holds. Empty if the step would be rejected: only a transaction
/// can say so, because the request may be a retry.
fn rows_of_holds(order: &WholeOrder, step: &Step, holds: &[&HoldRow]) -> Vec<StockKey> {
    if order.is_cancellation() {
        return order.records_to_end(holds);
    }
    if !order.lines.is_empty() {
        return order.records_of_lines(holds);
    }
    let changes = step.changes(&order.order_id, holds).unwrap_or_default();
    changes.iter().map(|change| change.key).collect()
}

fn has_line_without_warehouse(lines: &[Portion]) -> bool {
    lines.iter().any(|line| line.warehouse_ids.is_empty())
}

fn is_elsewhere(key: &StockKey) -> bool {
    key.warehouse_id != Id::default()
}
