//! Many requests in one transaction.
//!
//! The transaction locks the rows of its requests in the order of their keys, so two transactions cannot deadlock. It
//! applies the requests in memory, one after another, writes each row once, and adds each change to the log. If a
//! request is refused, the others still succeed.

mod holds;
#[cfg(feature = "failpoints")]
mod planted;
mod retry;
mod steps;

use std::collections::HashMap;
use std::time::Instant;

use redlock::Lease;

// Tests plant their bugs in steps of the same names.
#[cfg(feature = "failpoints")]
use self::planted as steps_in_use;
#[cfg(not(feature = "failpoints"))]
use self::steps as steps_in_use;
use super::lost_commit::find_commit;
use crate::domain::log::LogEntry;
use crate::domain::operation::StockKey;
use crate::domain::record::{RowWrite, StockRow};
use crate::domain::request::{Request, ResidentAccess};
use crate::domain::unit_of_work::{Answer, Rejection, UnitOfWork};
use crate::metrics::Meters;
use crate::repository::error::RepositoryError;
use crate::store::conflict::Cause;
use crate::store::{Store, StoreError, Transaction};

pub(super) use self::retry::Repeats;

/// A request, the records it changes, and the time of its arrival.
#[derive(Debug)]
pub(super) struct BatchRequest {
    pub(super) request: Request,
    /// Sorted, without duplicates.
    pub(super) keys: Vec<StockKey>,
    pub(super) arrived: Instant,
    /// False if the request may do without the lease of its only record.
    pub(super) takes_lease: bool,
    /// Set at the end of the batch.
    pub(super) outcome: Option<Outcome>,
}

impl BatchRequest {
    pub(super) fn new(request: Request) -> Self {
        Self {
            keys: request.keys(),
            takes_lease: request.resident_access == ResidentAccess::Denied,
            request,
            arrived: Instant::now(),
            outcome: None,
        }
    }

    /// The record whose lease the request needs. Baskets need none, because they lock their rows. Requests for resident
    /// records need none either, so that a killed instance does not delay the others.
    pub(super) fn leased_key(&self) -> Option<StockKey> {
        match self.keys[..] {
            [key] if self.takes_lease => Some(key),
            _ => None,
        }
    }

    /// The error for a request with an unknown outcome.
    fn unknown(&self, source: StoreError) -> RepositoryError {
        RepositoryError::OutcomeUnknown {
            request_id: self.request.request_id.clone(),
            source,
        }
    }
}

/// How long a batch waits for rows that other writers have locked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LockWait {
    /// As long as the database allows, which is some seconds.
    Long,
    /// 900 ms for all rows together, because the short wait was not enough behind busy writers.
    Medium,
    /// A moment for all rows together: see [`Transaction::lock_rows_soon`].
    Short,
    /// Not at all.
    None,
}

/// The outcome of a request.
#[derive(Debug)]
pub(super) enum Outcome {
    Finished(Result<Answer, RepositoryError>),
    /// Other writers keep these rows locked. Each has the version from the last read.
    RowsLocked(Vec<(StockKey, u64)>),
    /// Its lease ended before the commit, or is older than one that has written the row. The next one needs a larger
    /// token. The error is for requests that get no other lease.
    NeedsLease {
        fence_floor: u64,
        error: RepositoryError,
    },
}

/// Carries out requests on a store.
pub(super) struct Batch<'a> {
    pub(super) store: &'a Store,
    pub(super) meters: &'a Meters,
    pub(super) repeats: &'a Repeats,
    pub(super) lock_wait: LockWait,
    /// The leases of records. A request that changes such a record alone needs the lease.
    pub(super) leases: HashMap<StockKey, Lease>,
}

/// Requests that share a transaction.
#[derive(Default)]
struct Group<'a> {
    requests: Vec<&'a mut BatchRequest>,
    conflicts: u32,
    /// Whether the log is searched for the requests before they are applied.
    check_log_first: bool,
}

impl Group<'_> {
    /// The records of all requests: sorted, without duplicates.
    fn keys(&self) -> Vec<StockKey> {
        let keys = self.requests.iter().flat_map(|request| &request.keys);
        let mut keys: Vec<_> = keys.copied().collect();
        keys.sort_unstable();
        keys.dedup();
        keys
    }

    /// Removes the requests that have an outcome. Returns whether there were any.
    fn leave(&mut self, outcome: impl Fn(&BatchRequest) -> Option<Outcome>) -> bool {
        let before = self.requests.len();
        self.requests.retain_mut(|request| {
            request.outcome = outcome(request);
            request.outcome.is_none()
        });
        self.requests.len() < before
    }
}

/// The answers of a group, in the order of its requests.
type Answers = Vec<Result<Answer, RepositoryError>>;

impl Batch<'_> {
    /// Carries the requests out, each completely or not at all. Afterwards each has its outcome.
    pub(super) async fn run(&self, requests: Vec<&mut BatchRequest>) {
        let mut groups = vec![Group {
            requests,
            check_log_first: self.repeats.are_recent(),
            ..Group::default()
        }];
        while let Some(mut group) = groups.pop() {
            match self.attempt(&mut group).await {
                Ok(answers) => {
                    for (request, answer) in group.requests.into_iter().zip(answers) {
                        request.outcome = Some(Outcome::Finished(answer));
                    }
                }
                Err(_) if group.requests.is_empty() => {}
                Err(error) => groups.extend(self.recover(group, &error).await),
            }
        }
    }

    /// One transaction.
    async fn attempt(&self, group: &mut Group<'_>) -> Result<Answers, StoreError> {
        let mut transaction = steps_in_use::begin(self).await?;
        let (answers, entries) = match self.write(&mut transaction, group).await {
            Ok((answers, Some(entries))) => (answers, entries),
            refused_or_failed => {
                transaction.rollback().await;
                return refused_or_failed.map(|(answers, _)| answers);
            }
        };
        match steps_in_use::commit(self, transaction).await {
            Ok(()) => {}
            // All requests were repeated ones, so this transaction changed nothing.
            Err(StoreError::Unknown(error)) if entries.is_empty() => return Err(*error),
            Err(StoreError::Unknown(error)) => {
                let Some(was_committed) = find_commit(self.store, &entries).await else {
                    let requests = group.requests.iter();
                    let unknown = requests.map(|request| Err(request.unknown((*error).clone())));
                    return Ok(unknown.collect());
                };
                self.meters.settled.increment(1);
                if !was_committed {
                    return Err(Cause::CommitLost.into());
                }
            }
            Err(error) => return Err(error),
        }
        if !entries.is_empty() {
            self.meters.batches.record(group.requests.len() as f64);
        }
        Ok(answers)
    }

    /// Everything between BEGIN and COMMIT. Returns the answers and the log entries. Without entries, no commit is needed.
    async fn write(
        &self,
        transaction: &mut Transaction,
        group: &mut Group<'_>,
    ) -> Result<(Answers, Option<Vec<LogEntry>>), StoreError> {
        let rows = steps_in_use::lock_rows(self, transaction, group).await?;
        let (mut work, answers) = self.apply(transaction, &rows, group).await?;
        let is_repeated = answers.iter().flatten().any(|answer| answer.replayed);
        if is_repeated {
            self.repeats.note();
        }
        let answers = answers
            .into_iter()
            .map(|answer| answer.map_err(RepositoryError::from))
            .collect();
        let notes = work.take_notes();
        let mut writes = work.into_writes();
        if writes.entries.is_empty() {
            if !is_repeated {
                return Ok((answers, None));
            }
            // Other sessions can see a commit a moment before it is on disk. A commit of this transaction reaches the
            // disk after that one, so the repeated answer is durable too.
            writes
                .rows
                .extend(rows.first().map(|row| RowWrite::new(row, *row)));
        }
        let entries = steps_in_use::put(self, transaction, writes, &notes).await?;
        steps_in_use::check_leases(self, group)?;
        Ok((answers, Some(entries)))
    }

    /// Applies the requests to the rows, in memory.
    async fn apply(
        &self,
        transaction: &mut Transaction,
        rows: &[StockRow],
        group: &Group<'_>,
    ) -> Result<(UnitOfWork, Vec<Result<Answer, Rejection>>), StoreError> {
        let requests = || group.requests.iter().map(|request| &request.request);
        let mut work = UnitOfWork::default();
        for row in rows {
            let fence = self
                .leases
                .get(&row.record.key)
                .map(|lease| lease.fence().get());
            // A smaller token than the stored one is that of a stale lease.
            work.put_row(*row, fence.filter(|fence| *fence >= row.fence));
        }
        holds::load(transaction, &mut work, &requests().collect::<Vec<_>>()).await?;
        if !group.check_log_first {
            let mut work = work.clone();
            let answers: Vec<_> = requests().map(|request| work.apply(request)).collect();
            let is_refused =
                |answer: &Result<_, _>| !matches!(answer, Ok(_) | Err(Rejection::Conflict { .. }));
            if !answers.iter().any(is_refused) {
                return Ok((work, answers));
            }
        }
        // A request that was carried out before may be refused now. So the log is searched first.
        let mut ids: Vec<_> = requests()
            .map(|request| request.request_id.clone())
            .collect();
        ids.sort_unstable();
        ids.dedup();
        let (entries, notes) = transaction.find_noted_requests(&ids).await?;
        work.put_known_with_notes(entries, notes);
        let answers = requests().map(|request| work.apply(request)).collect();
        Ok((work, answers))
    }

    /// The lease that this request needs.
    fn lease_of(&self, request: &BatchRequest) -> Option<&Lease> {
        self.leases.get(&request.leased_key()?)
    }
}
