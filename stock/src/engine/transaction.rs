//! Runs many jobs in one transaction, in three steps: lock and read, write, and commit.
//!
//! The transaction locks the rows of its jobs in the order of their keys, so two transactions
//! cannot deadlock. It applies the requests in memory, one after another, writes each row once, and
//! adds each change to the log. If a request is rejected, the others still succeed.

#[cfg(feature = "failpoints")]
mod planted;
mod retry;
mod steps;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use redlock::Lease;
use redlock::internals::Mutex;
use tokio::time::timeout;

// With the feature `failpoints`, use `planted` instead of `steps`. It wraps each step, so that
// tests can inject bugs.
#[cfg(feature = "failpoints")]
use self::planted as steps_in_use;
#[cfg(not(feature = "failpoints"))]
use self::steps as steps_in_use;
use super::error::RepositoryError;
use super::job::{Job, JobError, JobResult};
use super::lost_commit::check_if_committed;
use super::waits::Wait;
use crate::domain::log::LogEntry;
use crate::domain::operation::StockKey;
use crate::domain::record::RowWrite;
use crate::domain::unit_of_work::Changeset;
use crate::error_chain::chain;
use crate::metrics::RepositoryMetrics;
use crate::store::conflict::ConflictCause;
use crate::store::{LockedData, RowLockWait, Store, StoreError, Transaction};
use crate::timing::DEFAULT_LEASE_TTL;

/// The pause before a job tries again after finding that another transaction has taken one of its
/// unique keys.
pub(super) const TAKEN_KEY_RETRY_DELAY: Duration = Duration::from_millis(50);

/// The time limit for one search for taken keys (see [`UncommittedUniqueKeys`]). A search needs a
/// read connection, and slow reads may be using all of them.
const TAKEN_KEY_SEARCH_TIMEOUT: Duration = Duration::from_millis(500);

/// How long transactions keep searching after the last taken key was seen. By then, the database
/// server has closed the frozen process's idle session.
const KEY_SEARCH_PERIOD_AFTER_CONFLICT: Duration =
    DEFAULT_LEASE_TTL.saturating_add(Duration::from_secs(1));

/// The leases that a transaction writes under.
pub(super) type Leases = HashMap<StockKey, Lease>;

/// What happened to one job in a transaction: it either has its final result, or must be queued
/// again.
#[derive(Debug)]
pub(super) enum JobOutcome {
    Finished(JobResult),
    /// Other transactions keep these rows locked. Each key comes with the row's version at the last
    /// read.
    RowsLocked(Vec<(StockKey, u64)>),
    /// Another transaction has inserted a unique key that the job needs, and may not have ended
    /// yet.
    KeyTaken,
    /// The job's lease ended before the commit, or a newer lease has written the row. The job needs
    /// a new lease with a token above `fence_floor`, and fails with `error` if it may not retry.
    NeedsLease {
        fence_floor: u64,
        error: RepositoryError,
    },
}

impl JobOutcome {
    /// Returns the job's result when it will not be queued again. An outcome that calls for a retry
    /// becomes an error.
    pub(super) fn into_final_result(self) -> JobResult {
        match self {
            Self::Finished(result) => result,
            Self::RowsLocked(_) | Self::KeyTaken | Self::NeedsLease { .. } => {
                Err(ConflictCause::RowsLocked.into())
            }
        }
    }
}

/// What happens to a batch if one of its statements has timed out waiting for a lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AfterLockTimeout {
    /// It is retried like any other conflict.
    Retry,
    /// All its jobs fail. Each further attempt would wait again, with all their rows locked.
    Fail,
}

/// Runs transactions on a store.
#[derive(Debug)]
pub(super) struct TransactionRunner {
    pub(super) store: Arc<Store>,
    pub(super) meters: RepositoryMetrics,
    stuck_keys: UncommittedUniqueKeys,
}

impl TransactionRunner {
    pub(super) fn new(store: Arc<Store>, meters: RepositoryMetrics) -> Self {
        Self {
            store,
            meters,
            stuck_keys: UncommittedUniqueKeys::default(),
        }
    }

    /// Applies the jobs, each completely or not at all. Returns their outcomes in the same order.
    pub(super) async fn run(
        &self,
        jobs: impl IntoIterator<Item = &Job>,
        lock_wait: RowLockWait,
        after_lock_timeout: AfterLockTimeout,
        leases: &Leases,
    ) -> Vec<JobOutcome> {
        let mut members: Vec<_> = jobs
            .into_iter()
            .map(|job| BatchMember { job, outcome: None })
            .collect();
        let mut batches = vec![Batch {
            store: &self.store,
            meters: &self.meters,
            stuck_keys: &self.stuck_keys,
            lock_wait,
            after_lock_timeout,
            leases,
            members: members.iter_mut().collect(),
            conflicts: 0,
        }];
        while let Some(mut batch) = batches.pop() {
            match batch.run_transaction().await {
                Ok(results) => {
                    for (member, result) in batch.members.into_iter().zip(results) {
                        member.outcome = Some(JobOutcome::Finished(result));
                    }
                }
                Err(_) if batch.members.is_empty() => {}
                Err(error) => batches.extend(batch.batches_to_retry(&error).await),
            }
        }
        let outcomes = members.into_iter().map(|member| member.outcome);
        outcomes
            .map(|outcome| outcome.expect("a job leaves its batch only with an outcome"))
            .collect()
    }
}

/// A job of a batch.
struct BatchMember<'j> {
    job: &'j Job,
    outcome: Option<JobOutcome>,
}

/// Jobs that share a transaction.
struct Batch<'a, 'j> {
    store: &'a Store,
    meters: &'a RepositoryMetrics,
    stuck_keys: &'a UncommittedUniqueKeys,
    lock_wait: RowLockWait,
    after_lock_timeout: AfterLockTimeout,
    leases: &'a Leases,
    members: Vec<&'a mut BatchMember<'j>>,
    /// How many transactions of this batch have ended in a conflict.
    conflicts: u32,
}

impl Batch<'_, '_> {
    /// Runs one transaction. Returns the results of the jobs that are still in the batch.
    async fn run_transaction(&mut self) -> Result<Vec<JobResult>, StoreError> {
        self.begin_wait_for_all_jobs(Wait::Connection);
        let mut transaction = steps_in_use::begin(self).await?;
        let (results, entries) = match self.lock_and_write(&mut transaction).await {
            Ok((results, Some(entries))) => (results, entries),
            rejected_or_failed => {
                transaction.rollback().await;
                return rejected_or_failed.map(|(results, _)| results);
            }
        };
        self.begin_wait_for_all_jobs(Wait::Commit);
        match steps_in_use::commit(self, transaction).await {
            Ok(()) => {}
            // Return the plain error if the transaction has changed no stock, because then it does
            // not matter whether the COMMIT took effect.
            Err(StoreError::Unknown(error)) if entries.is_empty() => return Err(*error),
            Err(StoreError::Unknown(error)) => {
                let Some(was_committed) = check_if_committed(self.store, &entries, &error).await
                else {
                    return Ok(self
                        .jobs()
                        .map(|job| outcome_unknown_error(job, &error))
                        .collect());
                };
                self.meters.settled_commits.increment(1);
                if !was_committed {
                    return Err(ConflictCause::CommitLost.into());
                }
            }
            Err(error) => return Err(error),
        }
        if !entries.is_empty() {
            self.meters.batch_sizes.record(self.members.len() as f64);
        }
        self.begin_wait_for_all_jobs(Wait::Database);
        Ok(results)
    }

    /// Locks the rows, applies the jobs, and writes the changes. Returns the jobs' results, and the
    /// new log entries if a commit is needed.
    async fn lock_and_write(
        &mut self,
        transaction: &mut Transaction,
    ) -> Result<(Vec<JobResult>, Option<Vec<LogEntry>>), StoreError> {
        self.begin_wait_for_all_jobs(Wait::Rows);
        let locked = steps_in_use::lock(self, transaction).await?;
        self.begin_wait_for_all_jobs(Wait::Database);
        if self.stuck_keys.may_exist(Instant::now()) {
            Box::pin(self.remove_jobs_with_taken_keys(&locked)).await;
        }
        let any_row = locked.rows.first().copied();
        let (results, mut changeset) = self.apply_in_memory(locked);
        if changeset.rows.is_empty() {
            if results.iter().all(Result::is_err) {
                return Ok((results, None));
            }
            // A job has succeeded without changing a row, for example a retry whose first attempt
            // is already in the log. Rewrite one row unchanged, so that this commit must wait for
            // the disk. The first attempt's commit can be visible before it is on disk, but commits
            // reach the disk in order. So the retry never confirms a change that a crash could
            // still undo.
            changeset
                .rows
                .extend(any_row.map(|row| RowWrite::new(&row, row)));
        }
        let saved = steps_in_use::save(self, transaction, changeset).await;
        if saved.as_ref().is_err_and(StoreError::is_lock_timeout) {
            self.stuck_keys.record_conflict(Instant::now());
        }
        let entries = saved?;
        steps_in_use::check_leases(self)?;
        Ok((results, Some(entries)))
    }

    /// Removes the jobs whose inserts would wait for another transaction. Removing a job frees its
    /// units, so a job that was rejected may now succeed and insert keys of its own. The search is
    /// therefore repeated until it removes no job.
    ///
    /// A search that fails or takes too long is abandoned, because the transaction holds its row
    /// locks in the meantime. The unique keys still keep the data correct.
    async fn remove_jobs_with_taken_keys(&mut self, locked: &LockedData) {
        loop {
            let (_, changeset) = self.apply_in_memory(locked.clone());
            let searching = timeout(TAKEN_KEY_SEARCH_TIMEOUT, self.store.taken_keys(&changeset));
            let taken = match searching.await {
                Ok(Ok(taken)) => taken,
                Ok(Err(error)) if !error.is_outage() => {
                    tracing::warn!(error = %chain(&error), "cannot search for keys that other transactions are inserting");
                    return;
                }
                _ => return,
            };
            if !self.remove_jobs(|job| taken.affects(&job.request).then_some(JobOutcome::KeyTaken))
            {
                return;
            }
            self.stuck_keys.record_conflict(Instant::now());
        }
    }

    /// Applies the requests to the rows, in memory.
    fn apply_in_memory(&self, locked: LockedData) -> (Vec<JobResult>, Changeset) {
        let mut work = locked.into_unit_of_work(|row| {
            let token = self.leases.get(&row.record.key)?.fence().get();
            // Ignore the fencing token of a stale lease, which is smaller than the token in the
            // row. The row then keeps its token.
            (token >= row.fence).then_some(token)
        });
        let results = self.jobs().map(|job| {
            work.apply_or_replay(&job.request)
                .map_err(|rejected| JobError::rejected(rejected, work.current_records(&job.keys)))
        });
        (results.collect(), work.into_changeset())
    }

    /// Records what each job waits for from now on. The service logs these waits if a request is
    /// slow.
    fn begin_wait_for_all_jobs(&self, wait: Wait) {
        self.jobs().for_each(|job| job.waits.begin(wait));
    }

    fn jobs(&self) -> impl Iterator<Item = &Job> {
        self.members.iter().map(|member| member.job)
    }

    /// Returns the fence value that the first forwarded job expects. After the first round trip,
    /// all forwarded jobs that remain in the batch expect the same value.
    fn expected_forwarding_fence(&self) -> Option<u64> {
        self.jobs().find_map(|job| Some(job.forwarded?.fence))
    }

    /// The records of all jobs: sorted, without duplicates.
    fn keys(&self) -> Vec<StockKey> {
        let mut keys: Vec<_> = self.jobs().flat_map(|job| &job.keys).copied().collect();
        keys.sort_unstable();
        keys.dedup();
        keys
    }

    /// Removes each job for which `outcome` returns a value, and stores that outcome. Returns
    /// whether any job was removed.
    fn remove_jobs(&mut self, outcome: impl Fn(&Job) -> Option<JobOutcome>) -> bool {
        let before = self.members.len();
        self.members.retain_mut(|member| {
            member.outcome = outcome(member.job);
            member.outcome.is_none()
        });
        self.members.len() < before
    }
}

/// Decides when transactions must search for unique keys that a frozen process has inserted but not
/// committed.
///
/// Such a key is a request's id, a customer's turn, or a cart's revision. Inserting the same key
/// blocks, which holds up every job in that transaction. After the first such wait, each
/// transaction searches for its keys before it writes. A job with a taken key leaves the
/// transaction, and tries again later. The search costs a round trip, so transactions stop
/// searching once the frozen transaction is certain to have ended.
#[derive(Debug, Default)]
struct UncommittedUniqueKeys {
    /// When a transaction last ran into a unique key that another transaction had inserted.
    last_conflict_at: Mutex<Option<Instant>>,
}

impl UncommittedUniqueKeys {
    /// Notes that an insert has timed out, or that a search has found a taken key.
    fn record_conflict(&self, now: Instant) {
        *self.last_conflict_at.lock() = Some(now);
    }

    /// Whether a transaction must search for its keys before it writes.
    fn may_exist(&self, now: Instant) -> bool {
        self.last_conflict_at
            .lock()
            .is_some_and(|at| now < at + KEY_SEARCH_PERIOD_AFTER_CONFLICT)
    }
}

fn outcome_unknown_error(job: &Job, source: &StoreError) -> JobResult {
    Err(JobError::Error(RepositoryError::OutcomeUnknown {
        request_id: job.request.request_id.clone(),
        source: source.clone(),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checks_for_stuck_unique_keys_run_from_a_conflict_until_the_session_timeout() {
        let keys = UncommittedUniqueKeys::default();
        let start = Instant::now();
        assert!(!keys.may_exist(start));
        keys.record_conflict(start);
        assert!(keys.may_exist(start + DEFAULT_LEASE_TTL));
        assert!(!keys.may_exist(start + 2 * DEFAULT_LEASE_TTL));
    }
}
