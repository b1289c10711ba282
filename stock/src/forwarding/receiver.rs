//! The writer's side: checks who asks, and runs the copies of a message.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use metrics::{Counter, counter};
use moka::sync::Cache;

use super::Member;
use super::identity::Assertion;
use super::wire::{self, Reply, WireCopy};
use crate::engine::{Job, Leasing, Role};
use crate::repository::StockRepository;

/// How long a checked credential is accepted without the database.
const TRUSTED: Duration = Duration::from_secs(60);

/// Takes forwarded requests.
pub(crate) struct Receiver {
    member: Arc<Member>,
    /// The repository of the instance, which forwards nothing.
    repository: Arc<dyn StockRepository>,
    credentials: Cache<String, ()>,
    received: Counter,
}

impl Receiver {
    pub(super) fn new(member: Arc<Member>, repository: Arc<dyn StockRepository>) -> Self {
        Self {
            member,
            repository,
            credentials: Cache::builder().time_to_live(TRUSTED).build(),
            received: counter!("stock_forwarded_total", "direction" => "received"),
        }
    }

    /// Proves to a registered instance that this is the one that it looks for. `None` for any other caller.
    pub(crate) async fn hello(&self, credential: &str, challenge: &str) -> Option<String> {
        let identity = &self.member.identity;
        let writer = identity.name();
        let hello = Assertion::Hello { writer, challenge };
        let is_member = self.is_by_member(hello, credential).await;
        is_member.then(|| identity.sign(Assertion::Here { challenge }))
    }

    /// Whether the caller with this credential may forward.
    pub(crate) async fn admits(&self, credential: &str) -> bool {
        if self.credentials.contains_key(credential) {
            return true;
        }
        let writer = self.member.identity.name();
        let is_member = self
            .is_by_member(Assertion::Forward { writer }, credential)
            .await;
        if is_member {
            self.credentials.insert(credential.to_owned(), ());
        }
        is_member
    }

    async fn is_by_member(&self, assertion: Assertion<'_>, signed: &str) -> bool {
        let Some(name) = assertion.signer(signed) else {
            return false;
        };
        matches!(self.member.store.find_instance(name).await, Ok(Some(_)))
    }

    /// Runs the copies of an [admitted](Self::admits) caller, and returns the replies.
    pub(crate) async fn run(&self, message: &[u8]) -> serde_json::Result<Vec<u8>> {
        let copies: Vec<WireCopy> = serde_json::from_slice(message)?;
        let new = copies.iter().filter(|copy| !copy.again).count();
        self.received.increment(new as u64);
        let replies = join_all(copies.into_iter().map(|copy| self.reply_to(copy))).await;
        serde_json::to_vec(&replies)
    }

    async fn reply_to(&self, copy: WireCopy) -> Reply {
        if self.member.is_leaving() {
            return Reply::OtherLease(None);
        }
        match self.job(copy) {
            Some(job) => self.repository.run(job).await.into(),
            None => Reply::Returned,
        }
    }

    /// `None` if the copy is invalid.
    fn job(&self, copy: WireCopy) -> Option<Job> {
        let mut job = Job::new(copy.request.parse()?);
        // The job must lock the row whose fence guards it.
        let key = wire::key(copy.key).filter(|key| job.keys.contains(key))?;
        let role = Role::Copy {
            token: copy.token,
            until: Instant::now().checked_add(Duration::from_millis(copy.millis))?,
        };
        let writer = Some(self.member.owner());
        job.lease = Some(Leasing { key, role, writer });
        Some(job)
    }
}

/// Shows no credentials.
impl std::fmt::Debug for Receiver {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Receiver").finish_non_exhaustive()
    }
}
