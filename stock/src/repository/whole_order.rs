//! Finds the records of a whole order, so that a repository can lock them.
//!
//! The holds are read without locks first. The transaction reads them again, and decides. If it needs other rows by
//! then, the request starts over with those.

use super::StockRepository;
use crate::domain::hold::Refusal;
use crate::domain::hold_row::HoldRow;
use crate::domain::operation::StockKey;
use crate::domain::order::OrderRequest;
use crate::domain::request::{Request, Step, WholeOrder};
use crate::domain::unit_of_work::{Rejected, Rejection};
use crate::engine::{Failure, Job, Verdict};

/// How often a request is tried while other requests change the records of its order.
const ATTEMPTS: u32 = 8;

/// Runs a request for a whole order.
pub(crate) async fn run_order<R: StockRepository + ?Sized>(
    repository: &R,
    order: OrderRequest,
) -> Verdict {
    let mut request = order.request()?;
    if request.step().is_some() || request.customer().is_some() {
        // Redis may have locks of the order or of its customer, of any record.
        repository.write_back(&[]).await?;
    }
    if let Some((order, step)) = request.order.as_deref().zip(request.step()) {
        let keys = records_to_move(repository, &request, order, step).await?;
        request.lock_also(keys);
    }
    let mut job = Job::new(request);
    for _ in 1..ATTEMPTS {
        match repository.run(job.clone()).await {
            Err(Failure::NeedsRows { keys, .. }) => job = job.lock_also(keys),
            verdict => return verdict,
        }
    }
    repository.run(job).await
}

/// The records whose holds the step would move now, those of the first answer, or those that its refusal must fence.
/// Never empty.
async fn records_to_move<R: StockRepository + ?Sized>(
    repository: &R,
    request: &Request,
    order: &WholeOrder,
    step: &Step,
) -> Result<Vec<StockKey>, Failure> {
    let store = repository.store();
    let holds = store.holds_for(request).await?;
    let refusal = match records_of(order, step, &Vec::from_iter(&holds)) {
        Ok(keys) => return Ok(keys),
        Err(refusal) => refusal,
    };
    // NOTE: the log must be read after the holds. The units may be gone because a twin of this request has moved them.
    let logged = store
        .find_requests(std::slice::from_ref(&request.request_id))
        .await?;
    if !logged.is_empty() {
        return Ok(logged.iter().map(|entry| entry.key).collect());
    }
    let mut unfenced = holds.iter().map(|row| row.hold.key).collect::<Vec<_>>();
    unfenced.retain(|key| repository.needs_fence(*key));
    if unfenced.is_empty() {
        return Err(Failure::rejected(refusal, Vec::new()));
    }
    Ok(unfenced)
}

/// The records that the step needs if the order has these holds. A step with lines is refused only if none has a hold.
fn records_of(
    order: &WholeOrder,
    step: &Step,
    holds: &[&HoldRow],
) -> Result<Vec<StockKey>, Rejected> {
    let Some(first) = order.lines.first() else {
        let changes = step.changes(&order.order_id, holds)?;
        return Ok(changes.iter().map(|change| change.key).collect());
    };
    let keys = order.records_of_lines(holds);
    if keys.is_empty() {
        let order_id = order.order_id.clone();
        let refusal = Refusal::HoldNotFound { order_id };
        return Err(Rejection::refused(first.first_key(), refusal).at(0));
    }
    Ok(keys)
}
