//! The writer's side: authenticates the sender, and runs the jobs of a message.
//!
//! The writer hands a job back if it cannot start the job soon, because the other jobs in the
//! message would have to wait too. It also hands back jobs that fail or get a rare rejection, which
//! keeps the reply format small. The sender then runs the job itself. The writer never forwards a
//! job again.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use metrics::{Counter, counter};
use quick_cache::unsync::Cache;
use redlock::internals::Mutex;

use super::election::Election;
use super::identity::Assertion;
use super::member::Member;
use super::wire::{Reply, WireJob};
use crate::engine::{ForwardingConditions, Job};
use crate::repository::StockRepository;

/// How long a verified credential is accepted before it is checked against the database again.
const VERIFIED_CREDENTIAL_TTL: Duration = Duration::from_mins(1);

/// Each sender has one credential, so this is far more than are in use.
const REMEMBERED_CREDENTIALS: usize = 1_024;

/// Receives and runs the requests that other instances forward.
pub(crate) struct Receiver {
    member: Arc<Member>,
    election: Arc<Election>,
    /// Runs the forwarded jobs. It bypasses this instance's cache, because the sender caches the
    /// result.
    local: Arc<dyn StockRepository>,
    /// When each credential was last verified.
    credentials: Mutex<Cache<String, Instant>>,
    received: Counter,
}

impl Receiver {
    pub(super) fn new(
        member: Arc<Member>,
        election: Arc<Election>,
        local: Arc<dyn StockRepository>,
    ) -> Self {
        Self {
            member,
            election,
            local,
            credentials: Mutex::new(Cache::new(REMEMBERED_CREDENTIALS)),
            received: counter!("stock_forwarded_total", "direction" => "received"),
        }
    }

    /// Signs the caller's challenge, which proves this instance's identity. Returns `None` unless a
    /// registered instance has signed `credential` for this instance and this challenge.
    pub(crate) async fn sign_challenge(&self, credential: &str, challenge: &str) -> Option<String> {
        let identity = &self.member.identity;
        let writer = identity.public_key_hex();
        let hello = Assertion::Hello { writer, challenge };
        let is_member = self.is_signed_by_member(hello, credential).await;
        is_member.then(|| identity.sign(Assertion::Proof { challenge }))
    }

    /// Whether the caller with this credential may forward.
    pub(crate) async fn is_authorized(&self, credential: &str) -> bool {
        let verified = self.credentials.lock().get(credential).copied();
        if verified.is_some_and(|at| at.elapsed() < VERIFIED_CREDENTIAL_TTL) {
            return true;
        }
        let writer = self.member.identity.public_key_hex();
        let is_member = self
            .is_signed_by_member(Assertion::Forward { writer }, credential)
            .await;
        if is_member {
            let mut credentials = self.credentials.lock();
            credentials.insert(credential.to_owned(), Instant::now());
        }
        is_member
    }

    async fn is_signed_by_member(&self, assertion: Assertion<'_>, signed: &str) -> bool {
        let Some(name) = assertion.verified_signer(signed) else {
            return false;
        };
        matches!(
            self.member.store.find_instance_endpoint(name).await,
            Ok(Some(_))
        )
    }

    /// Runs the jobs of an [authorized](Self::is_authorized) caller, and returns the replies.
    pub(crate) async fn run_forwarded_jobs(&self, message: &[u8]) -> serde_json::Result<Vec<u8>> {
        let jobs: Vec<WireJob> = serde_json::from_slice(message)?;
        self.received.increment(jobs.len() as u64);
        let replies = if self.election.is_writer() {
            self.election.note_busy_record_request();
            if let Some(micros) = jobs.last().and_then(|job| job.round_trip_micros) {
                self.resign_if_further_than(Duration::from_micros(micros));
            }
            join_all(jobs.into_iter().map(|job| self.run_job_for_reply(job))).await
        } else {
            jobs.iter().map(|_| Reply::Returned).collect()
        };
        serde_json::to_vec(&replies)
    }

    /// Gives up the lease if a sender with this round trip is much nearer to the database.
    fn resign_if_further_than(&self, sender: Duration) {
        let mut distance = self.member.distance.lock();
        if let Some(own) = distance.give_way_if_further_than(sender) {
            tracing::warn!(
                "handing over the writer's role, because a round trip to the database takes at \
                 least {own:.1?} from this instance but at most {sender:.1?} from another. Unless \
                 this instance is meant to be that far away, check its network"
            );
        }
        if distance.has_given_way() {
            self.election.resign();
        }
    }

    async fn run_job_for_reply(&self, job: WireJob) -> Reply {
        let Some(job) = parse_job(job) else {
            return Reply::Returned;
        };
        let result = self.local.run(job).await;
        self.election.resign_if_unable_to_commit(&result);
        result.into()
    }
}

/// Converts a received job. Returns `None` if the job is invalid.
fn parse_job(sent: WireJob) -> Option<Job> {
    let mut job = Job::new(sent.request.parse()?);
    job.forwarded = Some(ForwardingConditions {
        fence: sent.fence,
        deadline: Instant::now().checked_add(Duration::from_millis(sent.millis))?,
    });
    Some(job)
}

/// Written by hand to keep the cached credentials out of the output.
impl std::fmt::Debug for Receiver {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Receiver").finish_non_exhaustive()
    }
}
