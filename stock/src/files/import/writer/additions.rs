//! Books the rows of a delivery. Each record has a request of its own, and many requests share a
//! transaction.

use super::{ATTEMPTS, RETRY_DELAY, is_temporary, reject, select};
use crate::domain::code::Code;
use crate::domain::note::{Reason, Reference};
use crate::domain::operation::Operation;
use crate::domain::request::{Change, Request};
use crate::files::import::delivery::{other_quantity, request_id};
use crate::files::import::plan::{Outcome, Plan};
use crate::files::read::columns::Columns;
use crate::inventory::{Error, Inventory};

/// Adds the units of each plan to its record, which must exist. Another import of the same delivery
/// may be faster.
pub(super) async fn add_all(
    inventory: &Inventory,
    columns: &Columns,
    outcomes: &mut [Outcome],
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
    let (places, requests) = select(outcomes, request).unwrap_or_default();
    let mut open = Vec::from_iter(places.into_iter().zip(requests));
    let mut failures = 0;
    while !open.is_empty() {
        let requests = open.iter().map(|(_, request)| request.clone());
        let answers = inventory.apply_each(requests).await;
        let sent = std::mem::take(&mut open);
        let (count, mut last_error) = (sent.len(), None);
        for ((place, request), answer) in sent.into_iter().zip(answers) {
            let outcome = &mut outcomes[place];
            match answer {
                Ok(answer) if answer.replayed => *outcome = Outcome::Booked,
                Ok(_) => {}
                Err(error) if is_temporary(inventory, &error) => {
                    open.push((place, request));
                    last_error = Some(error);
                }
                Err(error) if error.code() == Code::RequestConflict => {
                    if let Some(Plan { row, .. }) = outcome.plan() {
                        *outcome = Outcome::Refused(other_quantity(row, None, delivery, columns));
                    }
                }
                Err(error) if error.key().is_some() => reject(outcome, columns, &error),
                Err(error) => return Err(error),
            }
        }
        // A sale keeps some rows locked at each attempt. So only attempts without any progress
        // count.
        failures += u32::from(open.len() == count);
        match last_error {
            Some(error) if failures == ATTEMPTS => return Err(error),
            Some(_) => tokio::time::sleep(RETRY_DELAY).await,
            None => {}
        }
    }
    Ok(())
}
