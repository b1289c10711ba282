//! Elects the writer: the one instance that has the lease `lock:product_stock:writer:{shop}`.
//!
//! The election runs in the background, and only while this instance has requests for busy records.
//! No request waits for it. The lease decides only where requests run. Two writers at once are
//! slower, but the stock stays correct.
//!
//! `{shop}` is a random number in the table `stock_facts`. So the name is the same on every node of
//! a database cluster, and differs between shops that share lock nodes.
//!
//! The writer keeps its lease while it has work. It releases the lease when it is idle, at a
//! shutdown, when it cannot commit, when it gives way to an instance that is much nearer to the
//! database, and when the shop number changes.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use metrics::gauge;
use redlock::{Guard, LockState, Redlock};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::identity::LEASE_OWNER_PREFIX;
use super::member::Member;
use super::peer::Peer;
use crate::domain::code::Code;
use crate::engine::{JobError, JobResult};
use crate::error_chain::chain;
use crate::metrics::GaugeIncrement;
use crate::repository::RepositoryError;
use crate::rw_lock::RwLock;
use crate::store::StoreError;
use crate::timing::{ELECTION_PAUSE_AFTER_FAILED_COMMIT, WRITER_ELECTION_POLL_INTERVAL};

/// After this long without a request for a busy record, the writer releases its lease, and any
/// other instance forgets who the writer is.
const WRITER_IDLE_TIMEOUT: Duration = Duration::from_secs(2);

/// How long the shop number is cached. A database restore can change the number, and instances with
/// different numbers would elect two writers.
const SHOP_NUMBER_TTL: Duration = Duration::from_secs(2);

/// The writer, as this instance knows it.
#[derive(Debug, Clone)]
pub(super) enum Writer {
    /// No writer is known, so this instance commits its own requests.
    None,
    ThisInstance,
    Other(Peer),
}

/// The state that requests share with the election task.
#[derive(Debug)]
pub(super) struct Election {
    writer: RwLock<Writer>,
    work: Notify,
    resignation: Notify,
    /// Whether this instance was unable to commit, and has committed nothing since.
    has_failed_to_commit: AtomicBool,
}

impl Election {
    pub(super) fn new() -> Self {
        Self {
            writer: RwLock::new(Writer::None),
            work: Notify::new(),
            resignation: Notify::new(),
            has_failed_to_commit: AtomicBool::new(false),
        }
    }

    pub(super) fn writer(&self) -> Writer {
        self.writer.read().clone()
    }

    pub(super) fn is_writer(&self) -> bool {
        matches!(*self.writer.read(), Writer::ThisInstance)
    }

    /// Notes a request for a busy record. That starts an election, or keeps the writer from
    /// releasing its lease as idle.
    pub(super) fn note_busy_record_request(&self) {
        self.work.notify_one();
    }

    /// Gives up the lease if the result of a local transaction shows that this instance cannot
    /// commit.
    pub(super) fn resign_if_unable_to_commit(&self, result: &JobResult) {
        let cannot_commit = [
            Code::StoreUnavailable,
            Code::StoreReadOnly,
            Code::StoreFull,
            Code::OutcomeUnknown,
        ];
        if matches!(result, Ok(full) if !full.replayed) {
            self.has_failed_to_commit.store(false, Ordering::Relaxed);
        }
        let Err(JobError::Error(error)) = result else {
            return;
        };
        let is_denied =
            matches!(error, RepositoryError::Store(error) if error.is_missing_privilege());
        if is_denied || cannot_commit.contains(&error.code()) {
            self.has_failed_to_commit.store(true, Ordering::Relaxed);
            self.resign();
        }
    }

    pub(super) fn has_failed_to_commit(&self) -> bool {
        self.has_failed_to_commit.load(Ordering::Relaxed)
    }

    /// Gives up the lease, if this instance has it.
    pub(super) fn resign(&self) {
        self.resignation.notify_waiters();
    }

    /// Takes part in elections whenever there is work. Never returns.
    pub(super) async fn run(&self, member: Arc<Member>, redlock: Redlock) {
        member.registered.wait().await;
        let mut candidate = Candidate {
            member,
            redlock,
            shop: None,
            peer: None,
            free_since: None,
        };
        loop {
            self.work.notified().await;
            while self.elect_then_wait_for_work(&mut candidate).await {}
            *self.writer.write() = Writer::None;
            candidate.free_since = None;
        }
    }

    /// Finds the writer or becomes it, and waits until the next election is due. Returns whether
    /// there is still work.
    async fn elect_then_wait_for_work(&self, candidate: &mut Candidate) -> bool {
        let result = candidate
            .find_or_become_writer()
            .await
            .unwrap_or_else(|error| {
                tracing::debug!(error = %chain(&error), "cannot elect a writer");
                ElectionResult::Undecided
            });
        match result {
            ElectionResult::Won(lease) => self.act_as_writer(lease, candidate).await,
            ElectionResult::Lost(peer) => *self.writer.write() = Writer::Other(peer),
            ElectionResult::Undecided => *self.writer.write() = Writer::None,
        }
        // Pause for a random time, so that two instances that have split the vote do not collide
        // again.
        sleep(WRITER_ELECTION_POLL_INTERVAL.mul_f64(rand::random_range(0.5..1.0))).await;
        self.work_arrives_before_idle_timeout().await
    }

    /// Makes this instance the writer until it is idle, loses the lease, resigns or shuts down, or
    /// until the shop number changes.
    async fn act_as_writer(&self, lease: Guard, candidate: &mut Candidate) {
        let member = candidate.member.clone();
        // NOTE: subscribe to resignations before checking for a shutdown. Otherwise a resignation
        // between the two is missed.
        let resignation = self.resignation.notified();
        let working = async {
            while !member.is_leaving() && self.work_arrives_before_idle_timeout().await {
                sleep(WRITER_ELECTION_POLL_INTERVAL).await;
            }
        };
        tracing::debug!("this instance is the writer");
        let writer_gauge = GaugeIncrement::new(gauge!("stock_is_writer"));
        *self.writer.write() = Writer::ThisInstance;
        let has_resigned = tokio::select! {
            () = resignation => !member.is_leaving(),
            () = working => false,
            _ = lease.lost() => false,
            () = candidate.until_shop_number_changes() => false,
        };
        *self.writer.write() = Writer::None;
        drop(writer_gauge);
        drop(lease);
        // An instance that has given way needs no pause, and can forward to its successor at once.
        if has_resigned && !member.distance.lock().has_given_way() {
            sleep(ELECTION_PAUSE_AFTER_FAILED_COMMIT).await;
        }
    }

    async fn work_arrives_before_idle_timeout(&self) -> bool {
        timeout(WRITER_IDLE_TIMEOUT, self.work.notified())
            .await
            .is_ok()
    }
}

#[derive(Debug)]
enum ElectionResult {
    Won(Guard),
    Lost(Peer),
    /// The lock nodes have no quorum, the vote was split, the holder is not registered in this
    /// database, or this instance leaves the lease to a nearer one.
    Undecided,
}

/// What an instance remembers between elections.
struct Candidate {
    member: Arc<Member>,
    redlock: Redlock,
    /// The shop number, and when it was read.
    shop: Option<(u64, Instant)>,
    /// The most recent writer other than this instance, kept so that its connections can be
    /// reused.
    peer: Option<Peer>,
    /// Since when this instance has had work, but has left the free lease to a nearer instance.
    free_since: Option<Instant>,
}

impl Candidate {
    async fn find_or_become_writer(&mut self) -> Result<ElectionResult, StoreError> {
        let shop = self.shop_number().await?;
        let name = format!("lock:product_stock:writer:{shop}");
        let free_since = self.free_since.take().unwrap_or_else(Instant::now);
        let waits_for_nearer_instance = || {
            self.member
                .distance
                .lock()
                .waits_for_nearer_instance(free_since.elapsed())
        };
        // Read the lock's state with `watch`, because `inspect` would wait for a node that hangs.
        match self.redlock.watch(&*name).changed().await {
            LockState::Held { owner, .. } => self.look_up_holder(&owner, shop).await,
            LockState::Free if waits_for_nearer_instance() => {
                self.free_since = Some(free_since);
                Ok(ElectionResult::Undecided)
            }
            LockState::Free if !self.member.is_leaving() => {
                let request = self.redlock.try_lock(name);
                let lease = request.owner(&*self.member.identity.owner).await;
                Ok(lease.map_or(ElectionResult::Undecided, ElectionResult::Won))
            }
            _ => Ok(ElectionResult::Undecided),
        }
    }

    async fn shop_number(&mut self) -> Result<u64, StoreError> {
        if let Some((number, read_at)) = self.shop
            && read_at.elapsed() < SHOP_NUMBER_TTL
        {
            return Ok(number);
        }
        let (number, round_trip) = self.member.store.get_or_create_shop_number().await?;
        self.member.distance.lock().note_round_trip(round_trip);
        if self.cached_shop_number() != Some(number) {
            // The shop's number, a random id stored in the database, is new to this instance. The
            // database may have lost data, including the row with this instance's address. So write
            // that row again now.
            self.member.register_again_now();
        }
        self.shop = Some((number, Instant::now()));
        Ok(number)
    }

    fn cached_shop_number(&self) -> Option<u64> {
        self.shop.map(|(number, _)| number)
    }

    /// Completes when the shop number in the database no longer matches the one in the lease's
    /// name.
    async fn until_shop_number_changes(&mut self) {
        let elected = self.cached_shop_number();
        while self.cached_shop_number() == elected {
            sleep(SHOP_NUMBER_TTL).await;
            if let Err(error) = self.shop_number().await {
                tracing::debug!(error = %chain(&error), "cannot read the shop number from the database");
            }
        }
    }

    /// Looks up the lease's holder in the database, which has the address of each instance.
    async fn look_up_holder(
        &mut self,
        owner: &str,
        shop: u64,
    ) -> Result<ElectionResult, StoreError> {
        let name = owner.strip_prefix(LEASE_OWNER_PREFIX).unwrap_or_default();
        if name == self.member.identity.public_key_hex() {
            // The lock nodes name this instance as the holder, but it no longer has the lease: some
            // nodes just still have the old key. Leave the election undecided, so that the instance
            // does not forward requests to itself.
            return Ok(ElectionResult::Undecided);
        }
        if let Some(peer) = self.peer.as_ref().filter(|peer| peer.name() == name) {
            return Ok(ElectionResult::Lost(peer.clone()));
        }
        let Some(endpoint) = self.member.store.find_instance_endpoint(name).await? else {
            // The lease's holder is not registered in this database. So it uses another database
            // with the same shop number, such as a staging copy made from a backup. The number is
            // part of the lease's name. Delete it, so that this database gets a new random number,
            // and with it a lease of its own.
            self.member.store.forget_shop_number(shop).await?;
            self.shop = None;
            return Ok(ElectionResult::Undecided);
        };
        let peer = Peer::new(self.member.clone(), name, endpoint);
        Ok(ElectionResult::Lost(self.peer.insert(peer).clone()))
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::pin::pin;

    use futures_util::FutureExt as _;
    use redlock::SimNode;
    use tempfile::TempDir;

    use super::*;
    use crate::domain::request::RequestId;
    use crate::domain::unit_of_work::Answer;
    use crate::forwarding::advertise::ListenerInfo;
    use crate::store::instances::Endpoint;

    /// Returns a registered instance that has just won the election, and its lease.
    async fn winner(folder: &TempDir) -> (Candidate, Guard) {
        let url = format!("sqlite:{}", folder.path().join("stock.db").display());
        let store = crate::store::open(&url.parse().unwrap()).await.unwrap();
        store.migrate().await.unwrap();
        let listener = ListenerInfo {
            address: None,
            bound: "127.0.0.1:0".parse().unwrap(),
            certificate: None,
        };
        let endpoint = Endpoint {
            address: listener.bound.to_string(),
            certificate: None,
        };
        let member = Member::new(store.clone(), &listener).unwrap();
        let name = member.identity.public_key_hex();
        store.register_instance(name, &endpoint).await.unwrap();
        let builder = Redlock::builder().node(SimNode::new("a"));
        let mut candidate = Candidate {
            member: Arc::new(member),
            redlock: builder
                .node_timeout(Duration::from_secs(2))
                .build()
                .unwrap(),
            shop: None,
            peer: None,
            free_since: None,
        };
        let Ok(ElectionResult::Won(lease)) = candidate.find_or_become_writer().await else {
            panic!("the only candidate has not won");
        };
        (candidate, lease)
    }

    #[tokio::test]
    async fn a_writer_that_resigns_stays_out_of_the_election_for_a_while() {
        let folder = TempDir::new().unwrap();
        let (mut candidate, lease) = winner(&folder).await;
        let election = Election::new();
        let mut term = pin!(election.act_as_writer(lease, &mut candidate));
        assert!(term.as_mut().now_or_never().is_none() && election.is_writer());
        let resigned_at = Instant::now();
        election.resign();
        assert!(term.as_mut().now_or_never().is_none() && !election.is_writer());
        term.await;
        assert!(resigned_at.elapsed() >= ELECTION_PAUSE_AFTER_FAILED_COMMIT);
    }

    #[test]
    fn a_failure_to_commit_is_remembered_until_the_instance_commits_again() {
        let success = |replayed| {
            Ok(Answer {
                request_id: RequestId::new("1").unwrap(),
                records: Vec::new(),
                replayed,
                expired: Vec::new(),
            })
        };
        let outage = StoreError::Unavailable(Arc::new(sqlx::Error::PoolTimedOut));
        let election = Election::new();
        election.resign_if_unable_to_commit(&Err(JobError::Error(outage.into())));
        election.resign_if_unable_to_commit(&success(true));
        assert!(election.has_failed_to_commit(), "a replay proves no commit");
        election.resign_if_unable_to_commit(&success(false));
        assert!(!election.has_failed_to_commit());
    }

    #[tokio::test]
    async fn an_instance_that_finds_its_own_old_key_does_not_forward_to_itself() {
        let folder = TempDir::new().unwrap();
        let (mut candidate, _old_key) = winner(&folder).await;
        let result = candidate.find_or_become_writer().await;
        assert_matches!(result, Ok(ElectionResult::Undecided));
    }
}
