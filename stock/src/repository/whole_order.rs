//! Finds the records of a whole order, so that a repository can lock them.
//!
//! The holds are read without locks first. The transaction reads them again, and decides. If it needs other rows by
//! then, the request starts over with those.

use super::{RepositoryError, StockRepository};
use crate::domain::operation::StockKey;
use crate::domain::order::OrderRequest;
use crate::domain::request::Step;
use crate::engine::{Failure, Job, Verdict};

/// How often a request is tried while other requests change the records of its order.
const ATTEMPTS: u32 = 8;

/// Runs a request for a whole order.
pub(crate) async fn run_order<R: StockRepository + ?Sized>(
    repository: &R,
    order: OrderRequest,
) -> Verdict {
    let mut request = order.request()?;
    if let Some(step) = request.step() {
        // Redis may have locks of the order, of any record.
        repository.write_back(&[]).await?;
        let keys = records_to_move(repository, &order, step).await?;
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
    order: &OrderRequest,
    step: &Step,
) -> Result<Vec<StockKey>, RepositoryError> {
    let store = repository.store();
    let holds = store.all_holds(&order.order_id).await?;
    let refusal = match step.changes(&order.order_id, &holds.iter().collect::<Vec<_>>()) {
        Ok(changes) => return Ok(changes.iter().map(|change| change.key).collect()),
        Err(refusal) => refusal,
    };
    // NOTE: the log must be read after the holds. The units may be gone because a twin of this request has moved them.
    let logged = store
        .find_requests(std::slice::from_ref(&order.request_id))
        .await?;
    if !logged.is_empty() {
        return Ok(logged.iter().map(|entry| entry.key).collect());
    }
    let mut unfenced = holds.iter().map(|hold| hold.key).collect::<Vec<_>>();
    unfenced.retain(|key| repository.needs_fence(*key));
    if unfenced.is_empty() {
        return Err(refusal.into());
    }
    Ok(unfenced)
}
