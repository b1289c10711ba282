//! Runs the transactions that change stock. Callers submit a [`Job`] and get back a [`JobResult`].
//!
//! - `commit_loop`: the waiting jobs, and the task that puts them into shared transactions
//! - `leases`: which record has a lease
//! - `stuck_rows`: rows that frozen processes keep locked
//! - `transaction`: one transaction, its retries, and unique keys that frozen processes have
//!   inserted
//! - `lost_commit`: the outcome of a COMMIT without a response
//! - `waits`: what a request has waited for
//!
//! Three loops can retry a request. Each has its own cause, and an inner loop finishes before the
//! loop around it continues:
//!
//! ```text
//! repository/whole_order.rs   the order has holds in rows that the job has not named     8 attempts
//! └─ commit_loop.rs           a row or a key was stuck, or a lease was lost (3 times)    until the job's deadline
//!    └─ transaction/retry.rs  the database rolled the transaction back                   2 attempts, then in halves; 5 for one job
//! ```

mod commit_loop;
pub(crate) mod error;
mod job;
mod leases;
mod lost_commit;
mod stuck_rows;
mod transaction;
mod waits;

use std::sync::Arc;
use std::time::Duration;

use redlock::Redlock;

use self::commit_loop::Queue;
pub(crate) use self::job::{ForwardingConditions, JobError};
pub use self::job::{Job, JobResult};
use self::transaction::{
    AfterLockTimeout, JobOutcome, Leases, TAKEN_KEY_RETRY_DELAY, TransactionRunner,
};
pub(crate) use self::waits::{Wait, WaitTimeline, Waits};
use crate::domain::unit_of_work::Answer;
use crate::failpoint;
use crate::metrics::RepositoryMetrics;
use crate::store::{RowLockWait, Store};

/// How long a job waits in the commit loop unless [`Engine::with_queue_timeout`] changes it.
const DEFAULT_QUEUE_TIMEOUT: Duration = Duration::from_secs(15);

/// Runs jobs against a store. Clones share the same runner and commit loop.
///
/// Each transaction locks its rows in the database, so the stock is correct even if leases fail.
#[derive(Debug, Clone)]
pub struct Engine {
    runner: Arc<TransactionRunner>,
    /// The handle of the commit loop, if transactions are shared.
    queue: Option<Queue>,
    queue_timeout: Duration,
}

impl Engine {
    /// Runs each job in its own transaction, which waits for its rows. Jobs take no leases. A row
    /// keeps its largest fencing token, so holders of old leases are still rejected.
    pub fn row_lock(store: Arc<Store>) -> Self {
        let runner = TransactionRunner::new(store, RepositoryMetrics::new("row-lock"));
        Self {
            runner: Arc::new(runner),
            queue: None,
            queue_timeout: DEFAULT_QUEUE_TIMEOUT,
        }
    }

    /// Lets waiting jobs share a transaction. With a lock manager, a change of one record takes
    /// that record's lease. A request over several records, a *basket*, takes none. If another
    /// instance holds the lease, or the lock nodes have no quorum, the change continues without it.
    /// Needs a Tokio runtime.
    pub fn group_commit(store: Arc<Store>, redlock: Option<Redlock>) -> Self {
        let runner = TransactionRunner::new(store, RepositoryMetrics::new("redlock"));
        let runner = Arc::new(runner);
        Self {
            queue: Some(Queue::start(runner.clone(), redlock)),
            runner,
            queue_timeout: DEFAULT_QUEUE_TIMEOUT,
        }
    }

    /// Sets how long a job may wait for a shared transaction. After that it is rejected, and never
    /// applied.
    pub fn with_queue_timeout(mut self, queue_timeout: Duration) -> Self {
        self.queue_timeout = queue_timeout;
        self
    }

    pub(crate) fn store(&self) -> &Arc<Store> {
        &self.runner.store
    }

    /// Applies a job completely or not at all, and returns when that is durable.
    pub(crate) async fn run_job(&self, job: Job) -> JobResult {
        job.request.check()?;
        match &self.queue {
            Some(queue) if failpoint::planted("redlocked-answered-early") => {
                Box::pin(self.respond_before_commit(queue.clone(), job)).await
            }
            Some(queue) => queue.submit(job, self.queue_timeout).await,
            None => Box::pin(self.run_in_own_transaction(&job)).await,
        }
    }

    /// Runs a job in a transaction of its own. If another open transaction has inserted one of the
    /// job's unique keys, the job waits without keeping its rows locked.
    async fn run_in_own_transaction(&self, job: &Job) -> JobResult {
        let leases = Leases::new();
        loop {
            let (wait, then) = (RowLockWait::Long, AfterLockTimeout::Retry);
            let mut outcomes = self.runner.run([job], wait, then, &leases).await;
            match outcomes.swap_remove(0) {
                JobOutcome::KeyTaken if job.arrived.elapsed() < self.queue_timeout => {
                    tokio::time::sleep(TAKEN_KEY_RETRY_DELAY).await;
                }
                outcome => return outcome.into_final_result(),
            }
        }
    }

    /// Runs background jobs in a transaction of their own, without leases. Gives up soon if another
    /// transaction keeps a row locked, because clients need the connection.
    pub(crate) async fn run_background_batch(&self, jobs: Vec<Job>) -> Vec<JobResult> {
        if let Err(invalid) = jobs.iter().try_for_each(|job| job.request.check()) {
            return vec![Err(invalid.into()); jobs.len()];
        }
        let (wait, then) = (self.store().background_lock_wait(), AfterLockTimeout::Fail);
        let outcomes = self.runner.run(&jobs, wait, then, &Leases::new()).await;
        outcomes
            .into_iter()
            .map(JobOutcome::into_final_result)
            .collect()
    }

    /// Finishes the waiting jobs, and releases all leases. The commit loop rejects later jobs.
    pub async fn close(&self) {
        if let Some(queue) = &self.queue {
            queue.close().await;
        }
    }

    /// A planted bug: responds with the records as they are if the commit takes more than a moment.
    /// The job keeps running.
    async fn respond_before_commit(&self, queue: Queue, job: Job) -> JobResult {
        let (request_id, keys) = (job.request.request_id.clone(), job.keys.clone());
        let queue_timeout = self.queue_timeout;
        let running = tokio::spawn(async move { queue.submit(job, queue_timeout).await });
        if let Ok(Ok(result)) = tokio::time::timeout(Duration::from_millis(2), running).await {
            return result;
        }
        let rows = self.store().read_many(&keys).await?;
        Ok(Answer {
            request_id,
            records: rows.iter().map(|row| row.record).collect(),
            replayed: false,
            expired: Vec::new(),
        })
    }
}
