//! The handle through which callers reach the commit loop, and the jobs that wait in its queue.

use std::sync::Arc;
use std::time::{Duration, Instant};

use redlock::Redlock;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::CommitLoop;
use crate::engine::error::RepositoryError;
use crate::engine::job::{Job, JobResult};
use crate::engine::transaction::TransactionRunner;
use crate::engine::waits::Wait;
use crate::store::StoreError;

/// How long a job stays queued after its deadline. Its lease request may fail meanwhile, which
/// gives the caller a more precise error than a timeout.
///
/// Jobs that have met locked rows get no grace period, because their next wait is longer. Neither
/// do forwarded jobs.
const DEADLINE_GRACE_PERIOD: Duration = Duration::from_millis(300);

/// The handle of a commit loop. The loop finishes its jobs and ends when the last clone is dropped.
#[derive(Debug, Clone)]
pub(in crate::engine) struct Queue {
    jobs: mpsc::UnboundedSender<QueuedJob>,
    closing: CancellationToken,
}

impl Queue {
    /// Starts a commit loop.
    pub(in crate::engine) fn start(
        runner: Arc<TransactionRunner>,
        redlock: Option<Redlock>,
    ) -> Self {
        let (jobs, arrivals) = mpsc::unbounded_channel();
        let closing = CancellationToken::new();
        tokio::spawn(CommitLoop::new(runner, redlock, arrivals).run(closing.clone()));
        Self { jobs, closing }
    }

    /// Queues a job and waits for its result. The job must begin within `queue_timeout` of its
    /// arrival. A job that has begun continues if this future is dropped.
    pub(in crate::engine) async fn submit(&self, job: Job, queue_timeout: Duration) -> JobResult {
        let request_id = job.request.request_id.clone();
        let (queued, result) = QueuedJob::new(job, queue_timeout);
        self.jobs
            .send(queued)
            .map_err(|_| RepositoryError::Overloaded)?;
        result.await.unwrap_or_else(|_| {
            // The channel closed without a result, which happens only if the transaction has
            // panicked. The panic may have come after the commit, so report the outcome as unknown.
            let source = StoreError::from(sqlx::Error::WorkerCrashed);
            Err(RepositoryError::OutcomeUnknown { request_id, source }.into())
        })
    }

    /// Waits until the loop has finished all jobs and has ended.
    pub(in crate::engine) async fn close(&self) {
        self.closing.cancel();
        self.jobs.closed().await;
    }
}

/// A job that waits, or is in a transaction.
#[derive(Debug)]
pub(super) struct QueuedJob {
    pub(super) job: Job,
    /// The job is rejected if it has not begun by this time.
    pub(super) deadline: Instant,
    /// How many leases the job has lost.
    pub(super) lost_leases: u32,
    /// Whether the job has left a transaction because other transactions had its rows locked.
    pub(super) met_locked_rows: bool,
    /// The job joins no transaction before this time.
    paused_until: Option<Instant>,
    /// Closed if the caller was cancelled.
    caller: oneshot::Sender<JobResult>,
}

impl QueuedJob {
    pub(super) fn new(job: Job, queue_timeout: Duration) -> (Self, oneshot::Receiver<JobResult>) {
        job.waits.begin(Wait::Queue);
        let (caller, result) = oneshot::channel();
        let queued = Self {
            deadline: job
                .forwarded
                .map_or(job.arrived + queue_timeout, |forwarded| forwarded.deadline),
            job,
            lost_leases: 0,
            met_locked_rows: false,
            paused_until: None,
            caller,
        };
        (queued, result)
    }

    pub(super) fn finish(self, result: JobResult) {
        let _ = self.caller.send(result);
    }

    /// Keeps the job out of transactions for a while, because another transaction has inserted one
    /// of its unique keys.
    pub(super) fn pause_until(&mut self, until: Instant) {
        self.job.waits.begin(Wait::Rows);
        self.paused_until = Some(until);
    }

    pub(super) fn is_paused(&self, now: Instant) -> bool {
        self.paused_until.is_some_and(|until| now < until)
    }

    /// Whether the caller is still waiting for the result.
    pub(super) fn is_caller_waiting(&self) -> bool {
        !self.caller.is_closed()
    }

    /// Whether the deadline and any grace period have passed, so that the job must be rejected.
    pub(super) fn is_overdue(&self, now: Instant) -> bool {
        let grace_period = if self.met_locked_rows || self.job.forwarded.is_some() {
            Duration::ZERO
        } else {
            DEADLINE_GRACE_PERIOD
        };
        now >= self.deadline + grace_period
    }
}
