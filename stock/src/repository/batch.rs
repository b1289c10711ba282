//! Many requests in one transaction.
//!
//! The transaction locks the rows of its requests in the order of their keys, so two transactions cannot deadlock. It
//! applies the requests in memory, one after another, writes each row once, and adds each change to the log. If a
//! request is refused, the others still succeed.

mod holds;
mod planted;

use std::collections::{HashMap, HashSet};
use std::time::{Duration, Instant};

use redlock::Lease;

use super::lost_commit::find_commit;
use crate::domain::log::LogEntry;
use crate::domain::operation::StockKey;
use crate::domain::record::{RowWrite, StockRow};
use crate::domain::request::{Request, ResidentAccess};
use crate::domain::unit_of_work::{Answer, Rejection, UnitOfWork};
use crate::failpoint;
use crate::metrics::Meters;
use crate::repository::error::RepositoryError;
use crate::store::{Store, StoreError, Transaction};

/// How often a single request is tried after conflicts with other writers.
const ATTEMPTS: u32 = 5;

/// How often several requests are tried together. After that the halves run alone.
const ATTEMPTS_TOGETHER: u32 = 2;

/// The longest pause before the second attempt. It grows with each attempt.
const PAUSE_MS: u64 = 10;

/// A request, the records it changes, and the time of its arrival.
#[derive(Debug)]
pub(super) struct BatchRequest {
    pub(super) request: Request,
    /// Sorted, without duplicates.
    pub(super) keys: Vec<StockKey>,
    pub(super) arrived: Instant,
    /// Set at the end of the batch.
    pub(super) outcome: Option<Outcome>,
}

impl BatchRequest {
    pub(super) fn new(request: Request) -> Self {
        Self {
            keys: request.keys(),
            request,
            arrived: Instant::now(),
            outcome: None,
        }
    }

    /// The record whose lease the request needs. Baskets need none, because they lock their rows. Requests for resident
    /// records need none either, so that a killed instance does not delay the others.
    pub(super) fn leased_key(&self) -> Option<StockKey> {
        match self.keys[..] {
            [key] if self.request.resident_access == ResidentAccess::Denied => Some(key),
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
            ..Group::default()
        }];
        while let Some(mut group) = groups.pop() {
            match self.attempt(&mut group).await {
                Ok(answers) => {
                    let finished = group.requests.into_iter().zip(answers);
                    finished.for_each(|(request, answer)| {
                        request.outcome = Some(Outcome::Finished(answer));
                    });
                }
                Err(_) if group.requests.is_empty() => {}
                Err(error) => groups.extend(self.recover(group, &error).await),
            }
        }
    }

    /// One transaction.
    async fn attempt(&self, group: &mut Group<'_>) -> Result<Answers, StoreError> {
        if failpoint::is_stalled() {
            return Err(StoreError::Conflict(None));
        }
        let mut transaction = self.store.begin().await?;
        let (answers, entries) = match self.write(&mut transaction, group).await {
            Ok((answers, Some(entries))) => (answers, entries),
            refused_or_failed => {
                transaction.rollback().await;
                return refused_or_failed.map(|(answers, _)| answers);
            }
        };
        // This planted bug shows only if a commit comes after that of a newer log entry.
        if failpoint::planted("changes-gaps-forgotten") && group.requests.len() <= 2 {
            tokio::time::sleep(Duration::from_millis(rand::random_range(0..200))).await;
        }
        let sent = Instant::now();
        let committed = transaction.commit().await;
        self.meters.commits.record(sent.elapsed());
        match committed {
            Ok(()) => {}
            Err(StoreError::Unknown(_)) if failpoint::planted("redlocked-lost-commit-answered") => {
            }
            // All requests were repeated ones, so this transaction changed nothing.
            Err(StoreError::Unknown(error)) if entries.is_empty() => return Err(*error),
            Err(StoreError::Unknown(error)) => {
                let Some(was_committed) = find_commit(self.store, &entries).await else {
                    return Ok(group
                        .requests
                        .iter()
                        .map(|request| Err(request.unknown((*error).clone())))
                        .collect());
                };
                self.meters.settled.increment(1);
                if !was_committed {
                    return Err(StoreError::Conflict(None));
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
        let rows = self.lock_rows(transaction, group).await?;
        self.reached("claimed");
        let (mut work, answers) = self.apply(transaction, &rows, group).await?;
        let is_repeated = answers.iter().flatten().any(|answer| answer.replayed);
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
        planted::spoil(transaction, &mut writes).await?;
        transaction.put_with_notes(&writes, &notes).await?;
        self.reached("written");
        let has_lost_leases = group.leave(|request| {
            let error = RepositoryError::LeaseLost {
                key: request.keys[0],
            };
            let is_lost =
                !self.lease_of(request)?.is_valid() && !planted::compares_at_write_time_only();
            is_lost.then_some(Outcome::NeedsLease {
                fence_floor: 0,
                error,
            })
        });
        if has_lost_leases {
            return Err(StoreError::Conflict(None));
        }
        self.reached("before-commit");
        Ok((answers, Some(writes.entries)))
    }

    /// Locks the rows of all requests. Requests whose rows stay locked by other writers leave the group, and so do those
    /// whose lease is older than one that has written the row.
    async fn lock_rows(
        &self,
        transaction: &mut Transaction,
        group: &mut Group<'_>,
    ) -> Result<Vec<StockRow>, StoreError> {
        let mut keys: Vec<_> = group
            .requests
            .iter()
            .flat_map(|request| &request.keys)
            .copied()
            .collect();
        keys.sort_unstable();
        keys.dedup();
        if planted::compares_at_write_time_only() {
            return self.store.read_many(&keys).await;
        }
        let locked = match self.lock_wait {
            LockWait::Long => Some(transaction.lock_rows(&keys).await?),
            LockWait::Medium => transaction.lock_busy_rows(&keys).await?,
            LockWait::Short => transaction.lock_rows_soon(&keys).await?,
            LockWait::None => None,
        };
        let rows = match locked {
            Some(rows) => rows,
            None => self.lock_free_rows(transaction, &keys, group).await?,
        };
        let fences: HashMap<_, _> = rows.iter().map(|row| (row.record.key, row.fence)).collect();
        group.leave(|request| {
            let fence = self.lease_of(request)?.fence().get();
            let (key, stored) = (request.keys[0], *fences.get(&request.keys[0])?);
            let error = RepositoryError::StaleFence { key, fence, stored };
            (stored > fence).then_some(Outcome::NeedsLease {
                fence_floor: stored,
                error,
            })
        });
        group
            .requests
            .iter()
            .for_each(|request| self.meters.waits.record(request.arrived.elapsed()));
        Ok(rows)
    }

    /// Locks the rows that are free. Requests that need others leave the group.
    async fn lock_free_rows(
        &self,
        transaction: &mut Transaction,
        keys: &[StockKey],
        group: &mut Group<'_>,
    ) -> Result<Vec<StockRow>, StoreError> {
        let rows = transaction.lock_free_rows(keys).await?;
        let free: HashSet<_> = rows.iter().map(|row| row.record.key).collect();
        // Some of the others may not exist.
        let others: Vec<_> = keys
            .iter()
            .filter(|key| !free.contains(key))
            .copied()
            .collect();
        let others = if others.is_empty() {
            Vec::new()
        } else {
            transaction.read_rows(&others).await?
        };
        if !others.is_empty() {
            self.meters.conflicts.increment(1);
        }
        let locked: HashMap<_, _> = others
            .iter()
            .map(|row| (row.record.key, row.record.version))
            .collect();
        group.leave(|request| {
            let locked = request
                .keys
                .iter()
                .filter_map(|key| Some((*key, *locked.get(key)?)));
            let locked: Vec<_> = locked.collect();
            (!locked.is_empty()).then_some(Outcome::RowsLocked(locked))
        });
        Ok(rows)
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

    /// Decides what to do after the database refused a group: the same again, the halves alone, or nothing.
    async fn recover<'r>(&self, mut group: Group<'r>, error: &StoreError) -> Vec<Group<'r>> {
        tracing::debug!(%error, requests = group.requests.len(), "a transaction was rolled back");
        let is_single = group.requests.len() == 1;
        let is_conflict = matches!(
            error,
            StoreError::Conflict(_) | StoreError::DuplicateRequest(_)
        );
        if is_conflict {
            self.meters.conflicts.increment(1);
            group.conflicts += 1;
            group.check_log_first |= matches!(error, StoreError::DuplicateRequest(_));
            if group.conflicts
                < if is_single {
                    ATTEMPTS
                } else {
                    ATTEMPTS_TOGETHER
                }
            {
                pause(group.conflicts).await;
                return vec![group];
            }
        }
        let may_concern_one =
            is_conflict || matches!(error, StoreError::Other(_) | StoreError::Damaged { .. });
        if is_single || !may_concern_one {
            group.leave(|_| Some(Outcome::Finished(Err(error.clone().into()))));
            return Vec::new();
        }
        let half = group.requests.split_off(group.requests.len() / 2);
        let check_log_first = group.check_log_first;
        [half, group.requests]
            .map(|requests| Group {
                requests,
                check_log_first,
                ..Group::default()
            })
            .into()
    }

    /// Marks a point at which tests can stop the process. Its name begins with that of the repository.
    fn reached(&self, moment: &str) {
        if cfg!(feature = "failpoints") {
            let repository = if self.lock_wait == LockWait::Long {
                "row-lock"
            } else {
                "redlocked"
            };
            failpoint::reached(&format!("{repository}-{moment}"));
        }
    }
}

pub(super) async fn pause(attempt: u32) {
    let pause = rand::random_range(0..=PAUSE_MS * u64::from(attempt.min(10)));
    tokio::time::sleep(Duration::from_millis(pause)).await;
}
