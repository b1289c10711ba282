//! Writes the journal's requests to the database while holding their row locks.

use std::collections::HashSet;

use super::entry::AcceptedRequest;
use crate::domain::record::{RowWrite, StockRecord};
use crate::domain::unit_of_work::RejectionWithLine;
use crate::store::{RowLockWait, Store, StoreError, Transaction, TransactionNeeds};

/// How many times a conflicting transaction is tried. Instances that start together compete
/// for the same rows.
const MAX_ATTEMPTS_ON_CONFLICT: u32 = 10;

/// The updated records of the requests that are now in the database, and the rejected requests,
/// each with its reason.
pub(super) type RecordsAndRejections<'a> = (Vec<StockRecord>, Vec<(&'a AcceptedRequest, String)>);

/// Writes the requests in one transaction, in their order.
pub(super) async fn write_requests<'a>(
    store: &Store,
    accepted: &'a [AcceptedRequest],
) -> Result<RecordsAndRejections<'a>, StoreError> {
    if accepted.is_empty() {
        return Ok(RecordsAndRejections::default());
    }
    for _ in 1..MAX_ATTEMPTS_ON_CONFLICT {
        match try_write(store, accepted).await {
            Err(StoreError::Conflict(_)) => {}
            outcome => return outcome,
        }
    }
    try_write(store, accepted).await
}

async fn try_write<'a>(
    store: &Store,
    accepted: &'a [AcceptedRequest],
) -> Result<RecordsAndRejections<'a>, StoreError> {
    let mut transaction = store.begin().await?;
    match apply_requests(&mut transaction, accepted).await {
        Ok(written) => transaction.commit().await.map(|()| written),
        Err(error) => {
            transaction.rollback().await;
            Err(error)
        }
    }
}

async fn apply_requests<'a>(
    transaction: &mut Transaction,
    accepted: &'a [AcceptedRequest],
) -> Result<RecordsAndRejections<'a>, StoreError> {
    let requests: Vec<_> = accepted.iter().map(|accepted| &accepted.request).collect();
    let mut keys: Vec<_> = requests.iter().flat_map(|request| request.keys()).collect();
    keys.sort_unstable();
    keys.dedup();
    let needs = TransactionNeeds {
        keys: &keys,
        wait: RowLockWait::Long,
        requests: &requests,
        fence: false,
    };
    let locked = transaction.try_lock_rows_and_read(needs).await?;
    let locked = locked.expect("a long wait ends with the rows or with an error");
    let logged = locked.logged.iter();
    let known: HashSet<_> = logged.map(|entry| entry.request_id.clone()).collect();
    let epochs: HashSet<_> = locked
        .rows
        .iter()
        .filter_map(|row| Some((row.record.key, row.resident_epoch?)))
        .collect();
    let first_row = locked.rows.first().copied();

    let mut work = locked.into_unit_of_work(|_| None);
    let (mut records, mut rejected) = RecordsAndRejections::default();
    for one in accepted {
        let is_current = one.epochs.iter().all(|epoch| epochs.contains(epoch));
        if !is_current && !known.contains(&one.request.request_id) {
            let reason = "its record was loaded again or released before the request was written";
            rejected.push((one, reason.to_owned()));
            continue;
        }
        match work.apply_or_replay(&one.request) {
            Ok(answer) => records.extend(answer.records),
            Err(RejectionWithLine { rejection, .. }) => rejected.push((one, rejection.to_string())),
        }
    }
    let mut changeset = work.into_changeset();
    if changeset.rows.is_empty() {
        // There is nothing to write, for example because another instance has already written these
        // requests. Its commit may be visible but not yet on disk, and the caller is about to
        // delete the requests from Redis. So rewrite one row unchanged: commits reach the disk in
        // order, so this commit makes the earlier one durable too.
        let unchanged = first_row.map(|row| RowWrite::new(&row, row));
        changeset.rows.extend(unchanged);
    }
    transaction.save(&changeset).await?;
    Ok((records, rejected))
}
