//! The handle through which callers reach the commit loop.

use std::sync::Arc;
use std::time::Duration;

use redlock::Redlock;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::CommitLoop;
use super::queued::QueuedJob;
use crate::domain::request::RequestId;
use crate::domain::unit_of_work::Answer;
use crate::engine::error::RepositoryError;
use crate::engine::job::Job;
use crate::engine::job_result::JobResult;
use crate::engine::leases::Queuing;
use crate::engine::transaction::TransactionRunner;
use crate::failpoint;
use crate::store::StoreError;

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
        locks: Option<(Redlock, Queuing)>,
    ) -> Self {
        let (jobs, arrivals) = mpsc::unbounded_channel();
        let closing = CancellationToken::new();
        tokio::spawn(CommitLoop::new(runner, locks, arrivals).run(closing.clone()));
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
        if failpoint::planted("redlocked-answered-early") {
            return respond_early(request_id, result).await;
        }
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

/// A planted bug: responds before the commit if that takes more than a moment. The job keeps
/// running.
async fn respond_early(request_id: RequestId, result: oneshot::Receiver<JobResult>) -> JobResult {
    match tokio::time::timeout(Duration::from_millis(2), tokio::spawn(result)).await {
        Ok(Ok(Ok(result))) => result,
        _ => Ok(Answer {
            request_id,
            records: Vec::new(),
            replayed: false,
        }
        .into()),
    }
}
