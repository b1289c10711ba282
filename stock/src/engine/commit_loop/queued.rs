//! A job in the queue of the commit loop, with its caller and its deadline.

use std::time::{Duration, Instant};

use tokio::sync::oneshot;

use crate::engine::job::Job;
use crate::engine::job_result::JobResult;
use crate::engine::waits::Wait;

/// How long a job stays queued after its deadline. Its lease request may fail meanwhile, which
/// gives the caller a more precise error than a timeout.
///
/// Jobs that have met locked rows get no grace period, because their next wait is longer. Neither
/// do forwarded jobs.
const DEADLINE_GRACE_PERIOD: Duration = Duration::from_millis(300);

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
                .map_or(job.arrived + queue_timeout, |forwarded| forwarded.until),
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
    pub(super) fn is_awaited(&self) -> bool {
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
