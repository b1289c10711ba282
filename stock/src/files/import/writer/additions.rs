//! Books the rows of a delivery. Each record has a request of its own, and many requests share a
//! transaction.

use super::{MAX_ATTEMPTS, RETRY_DELAY, is_temporary, refuse_row, select_lines};
use crate::domain::code::Code;
use crate::domain::note::{Reason, Reference};
use crate::domain::operation::Operation;
use crate::domain::request::{Change, Request};
use crate::files::import::delivery::{quantity_conflict, request_id};
use crate::files::import::plan::{Plan, RowOutcome};
use crate::files::read::columns::Columns;
use crate::inventory::{Error, Inventory};

/// Adds the units of each plan to its record, which must exist. A concurrent import of the same
/// delivery may book a record first.
pub(super) async fn add_all(
    inventory: &Inventory,
    columns: &Columns,
    outcomes: &mut [RowOutcome],
    delivery: &Reference,
    reason: &Reason,
) -> Result<(), Error> {
    let request = |plan: &Plan| {
        let units = plan.adds.filter(|units| units.get() > 0)?;
        let key = plan.key?;
        let change = Change::new(key, Operation::Add, units);
        let change = change.reason(reason.clone()).reference(delivery.clone());
        Some(Request::with_id(request_id(delivery, key), vec![change]))
    };
    let (positions, requests) = select_lines(outcomes, request).unwrap_or_default();
    let mut pending = Vec::from_iter(positions.into_iter().zip(requests));
    let mut failures = 0;
    while !pending.is_empty() {
        let requests = pending.iter().map(|(_, request)| request.clone());
        let results = inventory.apply_each(requests).await;
        let sent = std::mem::take(&mut pending);
        let (count, mut last_error) = (sent.len(), None);
        for ((position, request), result) in sent.into_iter().zip(results) {
            let outcome = &mut outcomes[position];
            match result {
                Ok(answer) if answer.replayed => *outcome = RowOutcome::Booked,
                Ok(_) => {}
                Err(error) if is_temporary(inventory, &error) => {
                    pending.push((position, request));
                    last_error = Some(error);
                }
                Err(error) if error.code() == Code::RequestConflict => {
                    if let Some(Plan { row, .. }) = outcome.plan() {
                        *outcome =
                            RowOutcome::Refused(quantity_conflict(row, None, delivery, columns));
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
            Some(error) if failures == MAX_ATTEMPTS => return Err(error),
            Some(_) => tokio::time::sleep(RETRY_DELAY).await,
            None => {}
        }
    }
    Ok(())
}
