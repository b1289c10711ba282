//! The task that starts transactions, one at a time.
//!
//! Each transaction takes all waiting jobs that can begin, oldest first. A job that asks for a
//! lease waits for it, unless another instance holds it or the lock nodes have no quorum. Others
//! can always begin: the transaction locks their rows.
//!
//! If another process keeps the rows of a job locked, that process is probably frozen. Such jobs
//! wait separately. Every few milliseconds a transaction tries them again, without waiting for any
//! row. A job also pauses if such a process has inserted one of the job's unique keys without
//! committing.
//!
//! A job that another instance has forwarded never waits long, because it would hold up the other
//! jobs in the same message. It fails instead, and the sending instance runs it itself.

mod queue;

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use redlock::Redlock;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

pub(super) use self::queue::Queue;
use self::queue::QueuedJob;
use super::error::RepositoryError;
use super::leases::{Admission, KeyedLeaseResponse, LeaseKeeper, LeaseResponse};
use super::stuck_rows::{RowVersions, RowWaiter, StuckRows};
use super::transaction::{
    AfterLockTimeout, JobOutcome, Leases, TAKEN_KEY_RETRY_DELAY, TransactionRunner,
};
use super::waits::Wait;
use crate::domain::operation::StockKey;
use crate::domain::unit_of_work::Rejection;
use crate::failpoint;
use crate::store::RowLockWait;
use crate::store::conflict::ConflictCause;
use crate::timing::FORWARDED_LEASE_WAIT_TIMEOUT;

/// The maximum number of changes in one transaction. A larger transaction would take longer without
/// raising throughput.
const MAX_CHANGES_PER_TRANSACTION: usize = 2_000;

/// While this many jobs are waiting, new ones are rejected as overloaded.
const MAX_WAITING_JOBS: usize = 32_768;

/// The longest wait for more jobs before a transaction starts.
///
/// The clients of one transaction get their responses at the same time, and often send their next
/// requests at the same time too. Without the wait, the fastest client would get a transaction of
/// its own, and all others would wait behind it.
const GATHER_TIMEOUT: Duration = Duration::from_micros(200);

/// A job fails when it has lost this many leases.
const MAX_LOST_LEASES_PER_JOB: u32 = 3;

/// How often the loop checks for unused leases and overdue jobs when nothing else wakes it.
const HOUSEKEEPING_INTERVAL: Duration = Duration::from_millis(5);

/// The jobs of one transaction.
struct SelectedJobs {
    jobs: Vec<QueuedJob>,
    leases: Leases,
    /// [`RowLockWait::None`] for a retry of stuck rows.
    lock_wait: RowLockWait,
}

/// Which waiting jobs a transaction takes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum JobFilter {
    WithStuckRows,
    WithoutStuckRows,
}

/// The state of the task that queues jobs and starts their transactions.
struct CommitLoop {
    runner: Arc<TransactionRunner>,
    arrivals: mpsc::UnboundedReceiver<QueuedJob>,
    waiting: Vec<QueuedJob>,
    leases: LeaseKeeper,
    /// The running transaction, if any. There is at most one.
    transaction: JoinSet<(SelectedJobs, Vec<JobOutcome>)>,
    /// How many jobs the last transaction had.
    last_job_count: usize,
    stuck_rows: StuckRows,
    row_waiter: RowWaiter,
    /// Whether jobs are no longer accepted.
    is_closing: bool,
}

impl CommitLoop {
    fn new(
        runner: Arc<TransactionRunner>,
        redlock: Option<Redlock>,
        arrivals: mpsc::UnboundedReceiver<QueuedJob>,
    ) -> Self {
        Self {
            leases: LeaseKeeper::new(runner.store.clone(), redlock, runner.meters.clone()),
            row_waiter: RowWaiter::new(runner.store.clone()),
            runner,
            arrivals,
            waiting: Vec::new(),
            transaction: JoinSet::new(),
            last_job_count: 0,
            stuck_rows: StuckRows::default(),
            is_closing: false,
        }
    }

    /// Runs until the queue has been closed or dropped and every job has received its result.
    async fn run(mut self, closing: CancellationToken) {
        let mut tick = tokio::time::interval(HOUSEKEEPING_INTERVAL);
        tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        while !self.is_closing || !self.waiting.is_empty() || !self.transaction.is_empty() {
            tokio::select! {
                biased;
                // Ignore a transaction that has panicked. Its jobs were dropped, so their callers
                // get `OutcomeUnknown`.
                Some(finished) = self.transaction.join_next() => if let Ok((selection, outcomes)) = finished {
                    self.finish_transaction(selection, outcomes);
                },
                Some(response) = self.leases.next_response() => self.handle_lease_response(response),
                () = closing.cancelled(), if !self.is_closing => {
                    self.enqueue_arrived_jobs();
                    self.is_closing = true;
                }
                queued = self.arrivals.recv(), if !self.is_closing => match queued {
                    Some(queued) => self.enqueue_or_reject(queued),
                    None => self.is_closing = true,
                },
                _ = tick.tick(), if !self.waiting.is_empty() || !self.leases.table.is_empty() => self.reject_overdue_jobs(),
            }
            if self.transaction.is_empty() {
                self.wait_briefly_for_more_jobs().await;
                self.start_transaction();
            }
            self.leases.request_wanted_leases();
        }
        self.close().await;
    }

    fn enqueue_or_reject(&mut self, mut queued: QueuedJob) {
        if self.waiting.len() >= MAX_WAITING_JOBS {
            self.runner.meters.overloaded.increment(1);
            return queued.finish(Err(RepositoryError::Overloaded.into()));
        }
        if !self.leases.takes_leases() {
            queued.job.lease = None;
        }
        if let Some(key) = queued.job.lease {
            self.leases
                .table
                .request_if_needed(key, queued.deadline, Instant::now());
        }
        self.waiting.push(queued);
    }

    fn enqueue_arrived_jobs(&mut self) {
        while !self.is_closing
            && let Ok(queued) = self.arrivals.try_recv()
        {
            self.enqueue_or_reject(queued);
        }
    }

    /// Rejects jobs whose rows or leases were not free in time.
    fn reject_overdue_jobs(&mut self) {
        let now = Instant::now();
        for late in self.waiting.extract_if(.., |queued| queued.is_overdue(now)) {
            late.finish(Err(ConflictCause::NotStartedInTime.into()));
        }
    }

    /// Receives new jobs until the queue has as many as the last transaction had, or until
    /// `GATHER_TIMEOUT` has passed.
    async fn wait_briefly_for_more_jobs(&mut self) {
        let started = Instant::now();
        loop {
            while let Some(response) = self.leases.try_next_response() {
                self.handle_lease_response(response);
            }
            self.enqueue_arrived_jobs();
            if self.waiting.len() >= self.last_job_count || started.elapsed() >= GATHER_TIMEOUT {
                return;
            }
            tokio::task::yield_now().await;
        }
    }

    /// Starts the next transaction, if there is anything to do.
    fn start_transaction(&mut self) {
        let mut selection = self.select_jobs(Instant::now());
        if selection.jobs.is_empty() {
            return;
        }
        let runner = self.runner.clone();
        self.transaction.spawn(async move {
            failpoint::reached("redlocked-before-claim");
            let leases = std::mem::take(&mut selection.leases);
            let jobs: Vec<_> = selection.jobs.iter().map(|queued| &queued.job).collect();
            let outcomes = runner
                .run(jobs, selection.lock_wait, AfterLockTimeout::Retry, &leases)
                .await;
            (selection, outcomes)
        });
    }

    /// Chooses the jobs for the next transaction: those with stuck rows if their retry is due, or
    /// else the remaining ones.
    fn select_jobs(&mut self, now: Instant) -> SelectedJobs {
        if self.stuck_rows.start_retry_if_due(now) {
            let retry = self.take_jobs_that_can_begin(JobFilter::WithStuckRows, now);
            if !retry.jobs.is_empty() {
                return retry;
            }
        }
        let selection = self.take_jobs_that_can_begin(JobFilter::WithoutStuckRows, now);
        self.last_job_count = selection.jobs.len();
        let is_needed = |key| {
            let mut waiting = self.waiting.iter();
            self.stuck_rows.contains(key) && waiting.any(|queued| queued.job.lease == Some(key))
        };
        self.leases.table.release_unused(now, is_needed);
        selection
    }

    /// Dequeues the jobs that can begin now: either the jobs with a stuck row, or the jobs without.
    /// Drops cancelled jobs, and fails forwarded jobs that would have to wait long.
    fn take_jobs_that_can_begin(&mut self, filter: JobFilter, now: Instant) -> SelectedJobs {
        let mut jobs = Vec::new();
        let mut leases = Leases::new();
        let mut changes = 0;
        for queued in std::mem::take(&mut self.waiting) {
            if !queued.is_caller_waiting() {
                continue;
            }
            let job_size = queued.job.estimated_changes();
            let is_full = changes > 0 && changes + job_size > MAX_CHANGES_PER_TRANSACTION;
            let mut keys = queued.job.keys.iter();
            let is_stuck = keys.any(|key| self.stuck_rows.contains(*key));
            let is_forwarded = queued.job.forwarded.is_some();
            if is_stuck && is_forwarded {
                queued.finish(Err(ConflictCause::RowsLocked.into()));
                continue;
            }
            if is_full || queued.is_paused(now) || is_stuck != (filter == JobFilter::WithStuckRows)
            {
                self.waiting.push(queued);
                continue;
            }
            match self.admit(&queued, &mut leases, now) {
                Admission::Waiting { since }
                    if is_forwarded && now >= since + FORWARDED_LEASE_WAIT_TIMEOUT =>
                {
                    queued.finish(Err(ConflictCause::NotStartedInTime.into()));
                }
                Admission::Waiting { .. } => {
                    queued.job.waits.begin(Wait::Lease);
                    self.waiting.push(queued);
                }
                Admission::UnderLease(_) | Admission::WithoutLease => {
                    changes += job_size;
                    jobs.push(queued);
                }
            }
        }
        SelectedJobs {
            lock_wait: choose_lock_wait(filter, &jobs, now),
            jobs,
            leases,
        }
    }

    /// Decides whether a job may begin. If the job runs under a lease, adds that lease to `leases`.
    fn admit(&mut self, queued: &QueuedJob, leases: &mut Leases, now: Instant) -> Admission {
        let Some(key) = queued.job.lease else {
            return Admission::WithoutLease;
        };
        let admission = self.leases.table.admit(key, queued.deadline, now);
        if let Admission::UnderLease(lease) = &admission {
            leases.entry(key).or_insert_with(|| lease.clone());
        }
        admission
    }

    /// Sends the results of a finished transaction to the callers. Jobs that could not begin go
    /// back to the front of the queue.
    fn finish_transaction(&mut self, finished: SelectedJobs, outcomes: Vec<JobOutcome>) {
        let is_retry = finished.lock_wait == RowLockWait::None;
        let mut tried = HashSet::new();
        let mut locked = RowVersions::new();
        let mut requeued = Vec::new();
        for (mut queued, outcome) in finished.jobs.into_iter().zip(outcomes) {
            if is_retry {
                tried.extend(&queued.job.keys);
            }
            match outcome {
                JobOutcome::Finished(result) => queued.finish(result),
                JobOutcome::NeedsLease { fence_floor, error } => {
                    if self.try_request_newer_lease(&mut queued, fence_floor) {
                        requeued.push(queued);
                    } else {
                        queued.finish(Err(error.into()));
                    }
                }
                JobOutcome::KeyTaken if queued.job.forwarded.is_some() => {
                    queued.finish(Err(ConflictCause::RowsLocked.into()));
                }
                JobOutcome::KeyTaken => {
                    queued.pause_until(Instant::now() + TAKEN_KEY_RETRY_DELAY);
                    requeued.push(queued);
                }
                JobOutcome::RowsLocked(rows) => {
                    queued
                        .job
                        .waits
                        .set_record(rows.first().map(|(key, _)| *key));
                    locked.extend(rows);
                    queued.met_locked_rows = true;
                    requeued.push(queued);
                }
            }
        }
        self.waiting.splice(..0, requeued);
        self.reject_overdue_jobs();
        if let Some(key) = self.row_waiter.take_freed_row() {
            self.stuck_rows.remove(key);
        }
        if is_retry {
            let stuck = self
                .stuck_rows
                .finish_retry(&tried, &locked, Instant::now());
            self.row_waiter.spawn_wait_for_random_row(&stuck);
        } else {
            self.runner
                .meters
                .isolated_rows
                .increment(locked.len() as u64);
            self.stuck_rows.add(locked);
        }
    }

    /// Requests a new lease with a token above `fence_floor`. Returns false if the job has lost too
    /// many leases, or if `fence_floor` is larger than the lock manager accepts.
    fn try_request_newer_lease(&mut self, queued: &mut QueuedJob, fence_floor: u64) -> bool {
        queued.lost_leases += 1;
        if queued.lost_leases >= MAX_LOST_LEASES_PER_JOB || fence_floor > redlock::MAX_FENCE_FLOOR {
            return false;
        }
        if let Some(key) = queued.job.lease {
            self.leases.table.replace(key, fence_floor, queued.deadline);
        }
        true
    }

    /// Applies the result of a lease request to the jobs that are waiting for that lease.
    fn handle_lease_response(&mut self, (key, response): KeyedLeaseResponse) {
        match self.leases.record_response(key, response) {
            // Another instance holds the record's lease. Let the jobs run without
            // it, because the database's row locks keep instances apart. Jobs that arrived after
            // `asked_at` must ask again: a program that is not an instance may have taken the lease
            // since, and they must wait for such a holder.
            Some(LeaseResponse::HeldByInstance { asked_at }) => {
                self.let_jobs_run_without_lease(key, |queued| queued.job.arrived <= asked_at);
            }
            Some(LeaseResponse::NoRecord) => {
                // The record to be leased does not exist. A request for a whole order, such as a
                // payment, names no record, so `key` was only a guess. Let it run without the
                // lease: the transaction looks up the order's real records. All other jobs for this
                // key fail with "not found".
                self.let_jobs_run_without_lease(key, |queued| {
                    queued.job.request.derives_changes_from_holds()
                });
                self.fail_jobs_awaiting_lease(key, &Rejection::NotFound { key }.into(), |_| true);
            }
            Some(LeaseResponse::Failed(error)) => {
                let may_wait = matches!(error, RepositoryError::LockContended { .. });
                let now = Instant::now();
                self.fail_jobs_awaiting_lease(key, &error, |queued| {
                    !may_wait || now >= queued.deadline
                });
            }
            _ => {}
        }
    }

    /// Lets the jobs that wait for the lease of `key` and match `applies` run without a lease,
    /// under row locks alone.
    fn let_jobs_run_without_lease(&mut self, key: StockKey, applies: impl Fn(&QueuedJob) -> bool) {
        for queued in &mut self.waiting {
            if queued.job.lease == Some(key) && applies(queued) {
                queued.job.lease = None;
            }
        }
    }

    /// Fails the jobs that wait for the lease of `key` and match `applies`.
    fn fail_jobs_awaiting_lease(
        &mut self,
        key: StockKey,
        error: &RepositoryError,
        applies: impl Fn(&QueuedJob) -> bool,
    ) {
        let fails = |queued: &mut QueuedJob| queued.job.lease == Some(key) && applies(queued);
        for queued in self.waiting.extract_if(.., fails) {
            queued.finish(Err(error.clone().into()));
        }
    }

    /// Releases all leases and rejects any jobs that have arrived in the meantime. Closing the
    /// channel wakes the callers of [`Queue::close`].
    async fn close(mut self) {
        self.leases.release_all().await;
        self.arrivals.close();
        while let Ok(queued) = self.arrivals.try_recv() {
            queued.finish(Err(RepositoryError::Overloaded.into()));
        }
    }
}

/// How long a transaction with these jobs waits for locked rows.
fn choose_lock_wait(filter: JobFilter, jobs: &[QueuedJob], now: Instant) -> RowLockWait {
    let has_waited = jobs.iter().any(|queued| queued.met_locked_rows);
    let has_time = jobs.iter().all(|queued| now < queued.deadline);
    match filter {
        JobFilter::WithStuckRows => RowLockWait::None,
        JobFilter::WithoutStuckRows if has_waited && has_time => RowLockWait::Medium,
        JobFilter::WithoutStuckRows => RowLockWait::Short,
    }
}

#[cfg(test)]
mod tests;
