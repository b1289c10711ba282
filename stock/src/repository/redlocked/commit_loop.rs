//! The task that starts transactions, one at a time.
//!
//! Each transaction takes all waiting requests that can begin, oldest first. A request over several records, a *basket*,
//! can always begin: the transaction locks its rows. A change of a single record needs the lease of the record first.
//!
//! If another writer keeps the rows of a request locked, that writer has probably stopped. Such requests wait
//! separately. Every few milliseconds another transaction tries them again, without waiting for any row.
//! Meanwhile [`probe`] checks whether the other writers are only busy.

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rand::seq::IteratorRandom as _;
use redlock::{Guard, Lease, Redlock};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;

use super::lease_request::{LeaseAnswer, request_lease};
use super::leases::LeaseTable;
use crate::domain::operation::StockKey;
use crate::domain::request::Request;
use crate::domain::unit_of_work::Answer;
use crate::failpoint;
use crate::metrics::Meters;
use crate::repository::batch::{Batch, BatchRequest, LockWait, Outcome, Repeats};
use crate::repository::error::RepositoryError;
use crate::store::Store;
use crate::store::conflict::Cause;

/// How many changes go into one transaction. More make it longer, but not faster.
const MAX_CHANGES: usize = 2_000;

/// How many requests may wait.
const MAX_WAITING: usize = 32_768;

/// How long the loop waits for the clients that were answered together, so that they come together again.
const GATHER: Duration = Duration::from_micros(200);

/// How many leases a request may lose.
const LEASES: u32 = 3;

/// The pause before requests are tried again if other writers keep their rows locked.
const RETRY_LOCKED: Duration = Duration::from_millis(10);

/// How often unused leases and late requests are checked while nothing else happens.
const TICK: Duration = Duration::from_millis(5);

/// How long a late request is kept before it is refused. A refused lease, which may come meanwhile, gives a better
/// reason. Requests that have met locked rows get no margin, because their next wait is longer.
const MARGIN: Duration = Duration::from_millis(300);

/// What a caller gets.
pub(super) type AnswerOrError = Result<Answer, RepositoryError>;

/// What callers send to the commit loop.
pub(super) enum Command {
    Apply(Box<QueuedRequest>),
    Close,
}

/// A request that waits, or is being carried out.
pub(super) struct QueuedRequest {
    batch: BatchRequest,
    /// When the request is refused if it has not begun.
    until: Instant,
    /// How many leases it has lost.
    lost_leases: u32,
    /// Whether the request has left a transaction because other writers had its rows locked.
    met_locked_rows: bool,
    /// Closed if the caller was cancelled.
    caller: Option<oneshot::Sender<AnswerOrError>>,
}

impl QueuedRequest {
    pub(super) fn new(
        request: Request,
        wait: Duration,
    ) -> (Self, oneshot::Receiver<AnswerOrError>) {
        let (batch, (caller, answer)) = (BatchRequest::new(request), oneshot::channel());
        let until = batch.arrived + wait;
        (
            Self {
                until,
                batch,
                lost_leases: 0,
                met_locked_rows: false,
                caller: Some(caller),
            },
            answer,
        )
    }

    fn answer(&mut self, answer: AnswerOrError) {
        if let Some(caller) = self.caller.take() {
            let _ = caller.send(answer);
        }
    }
}

/// The state of the task.
pub(super) struct CommitLoop {
    store: Arc<Store>,
    redlock: Redlock,
    meters: Meters,
    repeats: Repeats,
    commands: mpsc::UnboundedReceiver<Command>,
    queue: VecDeque<QueuedRequest>,
    leases: LeaseTable,
    lease_requests: JoinSet<LeaseAnswer>,
    /// The transaction under way.
    transaction: JoinSet<Vec<QueuedRequest>>,
    /// How the transaction under way waits for locked rows.
    lock_wait: LockWait,
    /// How many requests the last transaction had.
    last_batch: usize,
    /// Rows that other writers keep locked, with their versions.
    locked_rows: HashMap<StockKey, u64>,
    retry_locked_at: Instant,
    /// At most one [`probe`] of a locked row. With only one write connection, a probe would block other requests.
    probe: JoinSet<Option<StockKey>>,
    /// Whether requests are no longer accepted.
    is_closing: bool,
}

impl CommitLoop {
    pub(super) fn new(
        store: Arc<Store>,
        redlock: Redlock,
        meters: Meters,
        commands: mpsc::UnboundedReceiver<Command>,
    ) -> Self {
        Self {
            store,
            redlock,
            leases: LeaseTable::new(meters.clone()),
            meters,
            repeats: Repeats::default(),
            commands,
            queue: VecDeque::new(),
            lease_requests: JoinSet::new(),
            transaction: JoinSet::new(),
            lock_wait: LockWait::Short,
            last_batch: 0,
            locked_rows: HashMap::new(),
            retry_locked_at: Instant::now(),
            probe: JoinSet::new(),
            is_closing: false,
        }
    }

    /// Runs until the repository is closed or dropped, and everything is answered.
    pub(super) async fn run(mut self) {
        let mut tick = tokio::time::interval(TICK);
        tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        while !self.is_closing || !self.queue.is_empty() || !self.transaction.is_empty() {
            tokio::select! {
                biased;
                // The callers of a transaction that has panicked notice that its requests were dropped.
                Some(finished) = self.transaction.join_next() => self.finish(finished.unwrap_or_default()),
                Some(Ok(answer)) = self.lease_requests.join_next() => self.take_lease(answer),
                command = self.commands.recv(), if !self.is_closing => self.receive(command.unwrap_or(Command::Close)),
                _ = tick.tick(), if !self.queue.is_empty() || !self.leases.is_empty() => self.refuse_late(),
            }
            if self.transaction.is_empty() {
                self.gather().await;
                self.start_transaction();
            }
            for wanted in self.leases.take_wanted() {
                let (store, redlock) = (self.store.clone(), self.redlock.clone());
                self.lease_requests
                    .spawn(async move { request_lease(wanted, store.as_ref(), &redlock).await });
            }
        }
        self.close().await;
    }

    fn receive(&mut self, command: Command) {
        match command {
            Command::Apply(mut request) if self.queue.len() >= MAX_WAITING => {
                self.meters.overloaded.increment(1);
                request.answer(Err(RepositoryError::Overloaded));
            }
            Command::Apply(request) => {
                if let Some(key) = request.batch.leased_key() {
                    self.leases.want(key, request.until);
                }
                self.queue.push_back(*request);
            }
            Command::Close => self.is_closing = true,
        }
    }

    /// Refuses requests whose rows or leases were not free in time.
    fn refuse_late(&mut self) {
        let now = Instant::now();
        self.queue.retain_mut(|request| {
            let is_late = now
                >= request.until
                    + if request.met_locked_rows {
                        Duration::ZERO
                    } else {
                        MARGIN
                    };
            if is_late {
                request.answer(Err(Cause::NotBegunInTime.into()));
            }
            !is_late
        });
    }

    /// Receives new commands. Gives clients that were answered together a moment to ask again.
    async fn gather(&mut self) {
        let began = Instant::now();
        loop {
            while let Some(Ok(answer)) = self.lease_requests.try_join_next() {
                self.take_lease(answer);
            }
            while !self.is_closing
                && let Ok(command) = self.commands.try_recv()
            {
                self.receive(command);
            }
            if self.queue.len() >= self.last_batch || began.elapsed() >= GATHER {
                return;
            }
            tokio::task::yield_now().await;
        }
    }

    /// Starts the next transaction, if there is anything to do.
    fn start_transaction(&mut self) {
        let (now, mut requests, mut leases): (_, Vec<QueuedRequest>, _) =
            (Instant::now(), Vec::new(), HashMap::new());
        if !self.locked_rows.is_empty() && now >= self.retry_locked_at {
            self.retry_locked_at = now + RETRY_LOCKED;
            self.lock_wait = LockWait::None;
            (requests, leases) = self.next_batch(now, true);
        }
        if requests.is_empty() {
            (requests, leases) = self.next_batch(now, false);
            let is_retry = requests.iter().any(|request| request.met_locked_rows);
            let has_time = requests.iter().all(|request| now < request.until);
            self.lock_wait = if is_retry && has_time {
                LockWait::Medium
            } else {
                LockWait::Short
            };
            self.last_batch = requests.len();
            let is_wanted = |key| {
                self.queue
                    .iter()
                    .any(|request| request.batch.leased_key() == Some(key))
            };
            drop(self.leases.take_unused(now, |key| {
                self.locked_rows.contains_key(&key) && is_wanted(key)
            }));
        }
        if requests.is_empty() {
            return;
        }
        let (store, meters, lock_wait) = (self.store.clone(), self.meters.clone(), self.lock_wait);
        let repeats = self.repeats.clone();
        self.transaction.spawn(async move {
            failpoint::reached("redlocked-before-claim");
            let batch = Batch {
                store: store.as_ref(),
                meters: &meters,
                repeats: &repeats,
                lock_wait,
                leases,
            };
            batch
                .run(
                    requests
                        .iter_mut()
                        .map(|request| &mut request.batch)
                        .collect(),
                )
                .await;
            requests
        });
    }

    /// Takes the requests that can begin out of the queue, with their leases: those that need locked rows, or all others.
    fn next_batch(
        &mut self,
        now: Instant,
        needs_locked_rows: bool,
    ) -> (Vec<QueuedRequest>, HashMap<StockKey, Lease>) {
        let (mut batch, mut leases, mut changes) = (Vec::new(), HashMap::new(), 0);
        for request in std::mem::take(&mut self.queue) {
            if request
                .caller
                .as_ref()
                .is_none_or(oneshot::Sender::is_closed)
            {
                continue;
            }
            let more = request
                .batch
                .request
                .changes
                .len()
                .max(request.batch.keys.len());
            let is_full = changes > 0 && changes + more > MAX_CHANGES;
            let is_locked = request
                .batch
                .keys
                .iter()
                .any(|key| self.locked_rows.contains_key(key));
            if is_full
                || is_locked != needs_locked_rows
                || !self.has_lease(&request, &mut leases, now)
            {
                self.queue.push_back(request);
            } else {
                changes += more;
                batch.push(request);
            }
        }
        (batch, leases)
    }

    /// Whether the request has the lease that it needs.
    fn has_lease(
        &mut self,
        request: &QueuedRequest,
        leases: &mut HashMap<StockKey, Lease>,
        now: Instant,
    ) -> bool {
        let Some(key) = request.batch.leased_key() else {
            return true;
        };
        if !leases.contains_key(&key) {
            leases.extend(
                self.leases
                    .use_lease(key, request.until, now)
                    .map(|lease| (key, lease)),
            );
        }
        leases.contains_key(&key)
    }

    /// Answers the requests of a transaction. Those that could not begin go back to the front of the queue.
    fn finish(&mut self, finished: Vec<QueuedRequest>) {
        let tried: HashSet<_> = finished
            .iter()
            .flat_map(|request| &request.batch.keys)
            .copied()
            .collect();
        let (mut again, mut locked_rows) = (VecDeque::new(), HashMap::new());
        for mut request in finished {
            match request.batch.outcome.take() {
                Some(Outcome::Finished(answer)) => request.answer(answer),
                Some(Outcome::NeedsLease { fence_floor, error }) => {
                    match self.replace_lease(&mut request, fence_floor) {
                        true => again.push_back(request),
                        false => request.answer(Err(error)),
                    }
                }
                Some(Outcome::RowsLocked(rows)) => {
                    locked_rows.extend(rows);
                    request.met_locked_rows = true;
                    again.push_back(request);
                }
                None => {}
            }
        }
        again.append(&mut self.queue);
        self.queue = again;
        self.refuse_late();
        if let Some(Ok(Some(key))) = self.probe.try_join_next() {
            self.locked_rows.remove(&key);
        }
        if self.lock_wait != LockWait::None {
            self.meters.alone.increment(locked_rows.len() as u64);
            self.locked_rows.extend(locked_rows);
        } else {
            // The pause begins now, so that slow attempts leave time for other requests.
            self.retry_locked_at = Instant::now() + RETRY_LOCKED;
            // If a row has changed since the last attempt, its writers are only busy.
            self.locked_rows.retain(|key, version| {
                !tried.contains(key) || locked_rows.get(key) == Some(version)
            });
            let unchanged = locked_rows
                .into_keys()
                .filter(|key| self.locked_rows.contains_key(key));
            let can_probe = self.probe.is_empty() && self.store.has_several_write_connections();
            if can_probe && let Some(key) = unchanged.choose(&mut rand::rng()) {
                self.probe.spawn(probe(self.store.clone(), key));
            }
        }
    }

    /// Requests another lease, whose token is larger. Returns false if the request has lost too many.
    fn replace_lease(&mut self, request: &mut QueuedRequest, fence_floor: u64) -> bool {
        request.lost_leases += 1;
        if request.lost_leases >= LEASES || fence_floor > redlock::MAX_FENCE_FLOOR {
            return false;
        }
        self.leases
            .replace(request.batch.keys[0], fence_floor, request.until);
        true
    }

    /// A lease was granted or refused.
    fn take_lease(&mut self, LeaseAnswer { key, lease, waited }: LeaseAnswer) {
        let now = Instant::now();
        let error = match lease {
            Ok(guard) => return self.leases.grant(key, guard, waited, now),
            Err(error) => error,
        };
        let is_contended = matches!(error, RepositoryError::LockContended { .. });
        self.leases.refuse(key);
        self.queue.retain_mut(|request| {
            let waits_longer = is_contended && now < request.until;
            if request.batch.leased_key() != Some(key) || waits_longer {
                return true;
            }
            request.answer(Err(error.clone()));
            false
        });
    }

    /// Releases all leases and refuses what has arrived in the meantime. Callers of `close` wait for the end of the channel.
    async fn close(mut self) {
        self.lease_requests.shutdown().await;
        let releases: JoinSet<_> = self
            .leases
            .take_all()
            .into_iter()
            .map(Guard::release)
            .collect();
        releases.join_all().await;
        self.commands.close();
        while let Ok(command) = self.commands.try_recv() {
            if let Command::Apply(mut request) = command {
                request.answer(Err(RepositoryError::Overloaded));
            }
        }
    }
}

/// Waits for a row in the database's queue. Returns the key if it gets the row, which shows that no writer has stopped.
/// Versions cannot show this for a sold-out article, whose buyers keep the row locked and change nothing.
async fn probe(store: Arc<Store>, key: StockKey) -> Option<StockKey> {
    let mut transaction = store.begin().await.ok()?;
    let rows = transaction.lock_busy_rows(&[key]).await;
    transaction.rollback().await;
    rows.ok()?.map(|_| key)
}

#[cfg(test)]
mod tests;
