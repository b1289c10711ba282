//! Decides where a job runs: here under a lease, at the writer of its record, or here under row locks.

mod routes;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

pub(crate) use self::routes::Writer;
use self::routes::{Route, Routes};
use super::Member;
use super::heat::Heat;
use super::peer::Delivery;
use super::wire::{Reply, WireCopy, WireRequest, of_key};
use crate::domain::operation::StockKey;
use crate::domain::request::{Request, RequestId};
use crate::domain::unit_of_work::Answer;
use crate::engine::{Failure, Fence, Job, Leasing, Role, Verdict};
use crate::failpoint::planted;
use crate::repository::{BoxFuture, RepositoryError, StockRepository, public_view};
use crate::store::Store;
use crate::store::conflict::Cause;

/// How often a job looks for its writer, or is sent to it. Then it runs under row locks, so that it cannot starve.
const ATTEMPTS: u32 = 6;

/// A copy must begin within this time, so that its reply comes before the writer is passed over.
const TIME_TO_BEGIN: Duration = Duration::from_millis(600);

/// A repository that forwards jobs to the writers of their records.
#[derive(Debug)]
pub(super) struct Sender {
    member: Arc<Member>,
    here: Arc<dyn StockRepository>,
    request_timeout: Duration,
    heat: Mutex<Heat>,
    routes: Routes,
    /// Records with copies that have got no response, each with their largest token. Such a copy can take effect until
    /// the record has a larger fence.
    unfenced: Mutex<HashMap<StockKey, u64>>,
}

/// The result of sending a job to a writer.
enum Forwarded {
    Decided(Verdict),
    /// The lease has changed.
    Again,
    /// The writer is passed over, or has returned the job.
    UnderRowLocks,
    /// The holder of the lease is no instance of this database.
    NoWriter,
    /// The copy may have taken effect, or may still do so until this fence is committed.
    InDoubt(Fence),
}

impl Sender {
    pub(super) fn new(
        member: Arc<Member>,
        here: Arc<dyn StockRepository>,
        request_timeout: Duration,
    ) -> Self {
        Self {
            routes: Routes::new(member.clone()),
            member,
            here,
            request_timeout,
            heat: Mutex::new(Heat::new(Instant::now())),
            unfenced: Mutex::default(),
        }
    }

    pub(super) fn writers(&self) -> Vec<Writer> {
        self.routes.writers()
    }

    async fn route(&self, job: Job) -> Verdict {
        job.request.check()?;
        let Some(leasing) = self.leasing(&job) else {
            return self.wait_here(job).await;
        };
        let mut was_sent = false;
        for _ in 0..ATTEMPTS {
            if !self.fences(&job).is_empty() {
                break;
            }
            let Some(route) = self.routes.get(leasing.key) else {
                match self.run_here(job.clone(), Some(leasing.clone())).await {
                    Err(Failure::WrittenBy(owner)) => self.routes.add(leasing.key, &owner),
                    verdict => return verdict,
                }
                continue;
            };
            match self.forward(&job, &route, was_sent).await {
                Forwarded::Decided(verdict) => return verdict,
                Forwarded::Again => was_sent = true,
                Forwarded::UnderRowLocks => break,
                Forwarded::NoWriter => return self.wait_here(job).await,
                Forwarded::InDoubt(fence) => return self.settle(job, fence).await,
            }
        }
        self.run_here(job, None).await
    }

    /// The lease that a job goes by: that of its only record, or that of the hot record of a basket. `None` also while
    /// other instances cannot know this one.
    fn leasing(&self, job: &Job) -> Option<Leasing> {
        if !self.member.is_registered() {
            return None;
        }
        let hot = self.heat.lock().count(&job.keys, job.arrived);
        let (key, role) = match &job.lease {
            Some(lease) => (lease.key, Role::Waiter),
            None => (hot?, Role::Follower),
        };
        let writer = Some(self.member.owner());
        Some(Leasing { key, role, writer })
    }

    async fn forward(&self, job: &Job, route: &Route, again: bool) -> Forwarded {
        let key = route.key;
        let token = route.token();
        let left = self.request_timeout.saturating_sub(job.arrived.elapsed());
        let copy = WireCopy {
            key: of_key(key),
            token,
            millis: u64::try_from(left.min(TIME_TO_BEGIN).as_millis()).unwrap_or_default(),
            again,
            request: WireRequest::of(&job.request),
        };
        let verdict = match route.peer.send(copy, job.size()).await {
            Delivery::Unsent | Delivery::Replied(Reply::Returned) => {
                return Forwarded::UnderRowLocks;
            }
            Delivery::Unregistered => return Forwarded::NoWriter,
            Delivery::Replied(Reply::OtherLease(token)) => {
                self.routes.correct(route, token);
                return Forwarded::Again;
            }
            Delivery::Replied(reply) => reply.verdict(&job.request.request_id),
            Delivery::Silent => None,
        };
        if let Some(verdict) = verdict {
            route.confirm();
            return Forwarded::Decided(verdict);
        }
        if !planted("forwarding-fence-skipped") {
            let mut unfenced = self.unfenced.lock();
            let largest = unfenced.entry(key).or_default();
            *largest = token.max(*largest);
        }
        Forwarded::InDoubt(Fence { key, token })
    }

    /// Decides a job whose copy is in doubt. The transaction finds the copy in the log, or its fence stops the copy.
    async fn settle(&self, job: Job, copy: Fence) -> Verdict {
        let request_id = job.request.request_id.clone();
        let source = match self.run_here(job, None).await {
            Ok(mut answer) => {
                answer.replayed = answer.replayed && !self.is_logged_under(&request_id, copy).await;
                return Ok(answer);
            }
            Err(Failure::Error(RepositoryError::Store(source))) => source,
            Err(Failure::Error(RepositoryError::OutcomeUnknown { source, .. })) => source,
            Err(Failure::Error(_)) => Cause::NotBegunInTime.into(),
            decided => return decided,
        };
        Err(RepositoryError::OutcomeUnknown { request_id, source }.into())
    }

    /// Whether the log has a request under the token of its copy. Then the client has not repeated it, unless it did so
    /// within that one turn.
    async fn is_logged_under(&self, request_id: &RequestId, copy: Fence) -> bool {
        let ids = std::slice::from_ref(request_id);
        let entries = self.store().find_requests(ids).await.unwrap_or_default();
        entries
            .iter()
            .any(|entry| entry.key == copy.key && entry.fence == Some(copy.token))
    }

    /// Runs a job as an instance does that neither forwards nor is a writer.
    async fn wait_here(&self, job: Job) -> Verdict {
        let lease = job.lease.clone();
        self.run_here(job, lease).await
    }

    /// Runs a job in this instance, after the fences that its records need.
    async fn run_here(&self, mut job: Job, lease: Option<Leasing>) -> Verdict {
        let fences = self.fences(&job);
        job.lease = lease;
        job.fences.clone_from(&fences);
        let verdict = self.here.run(job).await;
        let is_committed = matches!(
            verdict,
            Ok(_) | Err(Failure::Refused { .. } | Failure::NeedsRows { .. })
        );
        if is_committed && !fences.is_empty() {
            let mut unfenced = self.unfenced.lock();
            unfenced.retain(|&key, &mut token| !fences.contains(&Fence { key, token }));
        }
        verdict
    }

    fn fences(&self, job: &Job) -> Vec<Fence> {
        let unfenced = self.unfenced.lock();
        let fence = |&key| {
            Some(Fence {
                key,
                token: *unfenced.get(&key)?,
            })
        };
        job.keys.iter().filter_map(fence).collect()
    }
}

impl StockRepository for Sender {
    fn store(&self) -> &Arc<Store> {
        self.here.store()
    }

    fn apply(&self, request: Request) -> BoxFuture<'_, Result<Answer, RepositoryError>> {
        Box::pin(public_view(self.route(Job::new(request))))
    }

    fn run(&self, job: Job) -> BoxFuture<'_, Verdict> {
        Box::pin(self.route(job))
    }

    fn needs_fence(&self, key: StockKey) -> bool {
        self.unfenced.lock().contains_key(&key)
    }
}
