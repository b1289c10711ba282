//! Decides where a job runs: at the writer, or in this instance. A job is forwarded once at most.

use std::sync::Arc;
use std::time::{Duration, Instant};

use redlock::internals::Mutex;

use super::busy::BusyRecords;
use super::election::{Election, Writer};
use super::fence::Fence;
use super::member::Member;
use super::peer::{Peer, SendOutcome};
use super::wire::{Reply, WireJob, WireRequest};
use crate::domain::operation::StockKey;
use crate::engine::{Job, JobError, JobResult, Wait};
use crate::repository::{BoxFuture, RepositoryError, StockRepository};
use crate::store::Store;
use crate::store::conflict::ConflictCause;
use crate::timing::FORWARDED_QUEUE_TIMEOUT;

/// A repository that forwards the jobs for busy records to the writer.
#[derive(Debug)]
pub(super) struct Sender {
    local: Arc<dyn StockRepository>,
    member: Arc<Member>,
    election: Arc<Election>,
    request_timeout: Duration,
    busy: Mutex<BusyRecords>,
    fence: Fence,
}

impl Sender {
    pub(super) fn new(
        local: Arc<dyn StockRepository>,
        member: Arc<Member>,
        election: Arc<Election>,
        request_timeout: Duration,
    ) -> Self {
        Self {
            local,
            member,
            election,
            request_timeout,
            busy: Mutex::new(BusyRecords::new(Instant::now())),
            fence: Fence::default(),
        }
    }

    /// Returns the busy records, the busiest first.
    pub(super) fn busy_records(&self) -> Vec<StockKey> {
        self.busy.lock().busiest_first(Instant::now())
    }

    async fn forward_or_run_locally(&self, job: Job) -> JobResult {
        job.request.check()?;
        // If a request that was forwarded to another instance got no response, that instance might
        // still commit it. This job may be a retry of that request. So first raise the fence, a
        // counter in the database: a forwarded request commits only while the counter has the value
        // that the request carries.
        self.fence.raise_if_in_doubt(self.store()).await?;
        if self
            .busy
            .lock()
            .count_and_should_forward(&job.keys, job.arrived)
        {
            self.election.note_busy_record_request();
            if let Writer::Other(peer) = self.election.writer()
                && let Some(result) = self.forward(&job, &peer).await
            {
                return result;
            }
        }
        self.run_locally(job).await
    }

    /// Sends the job to the writer. Returns `None` if the writer has not applied the job and never
    /// will, so that the caller can run it locally. If the outcome is unknown, raises the fence and
    /// resolves the job locally.
    async fn forward(&self, job: &Job, writer: &Peer) -> Option<JobResult> {
        let fence = self.fence.value();
        let left = self.request_timeout.saturating_sub(job.arrived.elapsed());
        let wait = left.min(FORWARDED_QUEUE_TIMEOUT);
        let forwarded = WireJob {
            fence,
            millis: u64::try_from(wait.as_millis()).unwrap_or_default(),
            request: WireRequest::of(&job.request),
            round_trip_micros: self.round_trip_micros(),
        };
        job.waits.begin(Wait::Writer);
        let result = match writer.send(forwarded, job.estimated_changes()).await {
            SendOutcome::Unsent | SendOutcome::Replied(Reply::Returned) => return None,
            SendOutcome::Replied(Reply::OtherFence(value)) => {
                self.fence.set_value(value);
                return None;
            }
            SendOutcome::Replied(reply) => reply.into_result(&job.request),
            SendOutcome::NoReply => None,
        };
        if matches!(&result, Some(Ok(full)) if !full.replayed) {
            self.store().note_that_disk_has_space();
        }
        if result.is_some() {
            return result;
        }
        self.fence.mark_in_doubt(fence);
        Some(Box::pin(self.resolve_in_doubt(job)).await)
    }

    /// The round trip to the database that goes with forwarded requests. An instance that could not
    /// take over as the writer names none.
    fn round_trip_micros(&self) -> Option<u64> {
        if self.member.is_leaving() || self.election.has_failed_to_commit() {
            return None;
        }
        let round_trip = self.member.distance.lock().worst_round_trip()?;
        u64::try_from(round_trip.as_micros()).ok()
    }

    /// Finds out the result of a job that the writer may have applied. Once the fence is raised,
    /// the writer can no longer commit the job, so running it locally either finds it in the log or
    /// applies it.
    async fn resolve_in_doubt(&self, job: &Job) -> JobResult {
        let request_id = job.request.request_id.clone();
        let result = match self.fence.raise_if_in_doubt(self.store()).await {
            Ok(()) => self.run_locally(job.clone()).await,
            Err(error) => Err(error.into()),
        };
        let source = match result {
            Ok(mut full) => {
                full.replayed = full.replayed && !self.was_logged_since_arrival(job).await;
                return Ok(full);
            }
            Err(JobError::Error(RepositoryError::Store(source))) => source,
            Err(JobError::Error(RepositoryError::OutcomeUnknown { source, .. })) => source,
            Err(JobError::Error(_)) => ConflictCause::NotStartedInTime.into(),
            decided => return decided,
        };
        Err(RepositoryError::OutcomeUnknown { request_id, source }.into())
    }

    /// Returns whether the request was logged after this job arrived, which suggests that the
    /// writer has applied this job. Older log entries mean that the job is a client's retry.
    async fn was_logged_since_arrival(&self, job: &Job) -> bool {
        let age = self.store().age_of_request(&job.request.request_id).await;
        matches!(age, Ok(Some(age)) if age <= job.arrived.elapsed())
    }

    async fn run_locally(&self, job: Job) -> JobResult {
        let result = self.local.run(job).await;
        self.election.resign_if_unable_to_commit(&result);
        result
    }
}

impl StockRepository for Sender {
    fn store(&self) -> &Arc<Store> {
        self.local.store()
    }

    fn run(&self, job: Job) -> BoxFuture<'_, JobResult> {
        Box::pin(self.forward_or_run_locally(job))
    }
}
