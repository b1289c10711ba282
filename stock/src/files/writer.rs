//! Applies the plans of a batch: one request creates records and gives SKUs, a second one resets.
//!
//! Each request is all or nothing. If the stock has changed since it was read and a row is refused,
//! the request is sent again without that row.

use std::collections::HashMap;
use std::time::Duration;

use super::columns::{Columns, Role};
use super::plan::{Outcome, Plan};
use crate::domain::code::Code;
use crate::domain::note::Reason;
use crate::domain::operation::{Id, Operation, Quantity};
use crate::domain::request::{Change, Request};
use crate::inventory::{Error, Inventory, NewRecord};

/// The reason that the log has for each reset.
const REASON: &str = "import";

/// How often a request is sent while the database is busy or its answer is lost.
const ATTEMPTS: u32 = 5;

const PAUSE: Duration = Duration::from_millis(500);

/// Applies each [`Outcome::Changed`], or turns it into [`Outcome::Refused`].
pub(super) async fn write(
    inventory: &Inventory,
    columns: &Columns,
    outcomes: &mut [Outcome],
) -> anyhow::Result<()> {
    let named = select(outcomes, |plan| {
        Some(plan.record.filter(|_| plan.names)?.id)
    });
    let (_, named) = named.unwrap_or_default();
    let first_stocks = patiently(|| inventory.first_stocks(&named)).await?;
    while let Some((places, records)) = select(outcomes, |plan| new_record(plan, &first_stocks)) {
        let Err(error) = patiently(|| inventory.create_all(records.clone())).await else {
            break;
        };
        let index = error.line().filter(|_| error.code() == Code::AlreadyExists);
        let place = index.and_then(|line| places.get(line - 1));
        let place = *place.ok_or_else(|| error.clone())?;
        refuse(&mut outcomes[place], columns, &error);
    }
    let reason = Reason::new(REASON)?;
    while let Some((places, changes)) = select(outcomes, |plan| reset(plan, &reason)) {
        let request = Request::batch(changes);
        let Err(error) = patiently(|| inventory.apply(request.clone())).await else {
            break;
        };
        let is_refused = |change: &Change| Some(change.key) == error.key();
        let index = request.changes.iter().position(is_refused);
        let index = index.ok_or_else(|| error.clone())?;
        refuse(&mut outcomes[places[index]], columns, &error);
    }
    Ok(())
}

/// The lines of a request, and the place of each among the outcomes. `None` if there are none.
fn select<T>(
    outcomes: &[Outcome],
    line_of: impl Fn(&Plan) -> Option<T>,
) -> Option<(Vec<usize>, Vec<T>)> {
    let selected = |(place, outcome): (usize, &Outcome)| match outcome {
        Outcome::Changed(plan) => Some((place, line_of(plan)?)),
        _ => None,
    };
    let (places, lines): (Vec<_>, _) = outcomes.iter().enumerate().filter_map(selected).unzip();
    (!places.is_empty()).then_some((places, lines))
}

/// To repeat the creation of a record only gives it the SKU. The repeat has the first stock, because
/// a sale can change the present one. If the log has lost the first, any stock is accepted.
fn new_record(plan: &Plan, first_stocks: &HashMap<u64, u64>) -> Option<NewRecord> {
    let first = plan
        .record
        .and_then(|record| first_stocks.get(&record.id).copied());
    (plan.creates() || plan.names).then(|| NewRecord {
        sku: plan.row.sku.as_ref().map(ToString::to_string),
        variant_id: plan.row.variant_id.map(Id::get),
        warehouse_id: plan.row.warehouse_id.get(),
        product_id: plan.row.product_id.map(Id::get),
        stock: first.unwrap_or(plan.stock.get()),
    })
}

fn reset(plan: &Plan, reason: &Reason) -> Option<Change> {
    let mut change = Change::new(plan.resets()?.key, Operation::Reset, plan.stock);
    change.expected_stock = plan.row.expected.map(Quantity::get);
    Some(change.reason(reason.clone()))
}

fn refuse(outcome: &mut Outcome, columns: &Columns, error: &Error) {
    if let Outcome::Changed(plan) = outcome {
        let cause = format!("{}: {}", plan.row, error.kind());
        *outcome = Outcome::Refused(plan.row.problem(columns, Role::Quantity, cause));
    }
}

/// Repeats a call that may succeed later. Both kinds of requests are carried out only once.
async fn patiently<T, F>(call: impl Fn() -> F) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    for _ in 1..ATTEMPTS {
        match call().await {
            Err(error) if error.code().status() == 503 && error.key().is_none() => {
                tokio::time::sleep(PAUSE).await;
            }
            outcome => return outcome,
        }
    }
    call().await
}
