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

use rand::seq::IndexedRandom as _;
use redlock::{Guard, Lease, Redlock};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::lease_request::{LeaseAnswer, request_lease};
use super::leases::LeaseTable;
use super::queued_request::QueuedRequest;
use super::stuck_rows::{StuckRows, Versions};
use crate::domain::operation::StockKey;
use crate::failpoint;
use crate::metrics::Meters;
use crate::repository::batch::{Batch, LockWait, Outcome, Repeats};
use crate::repository::error::RepositoryError;
use crate::store::Store;
use crate::store::conflict::Cause;

/// How many changes go into one transaction. More make it longer, but not faster.
const CHANGES_PER_TRANSACTION: usize = 2_000;

/// How many requests may wait.
const MAX_WAITING: usize = 32_768;

/// How long the loop waits for the clients that were answered together, so that they come together again.
const GATHER: Duration = Duration::from_micros(200);

/// How many leases a request may lose.
const LEASES: u32 = 3;

/// How often unused leases and late requests are checked while nothing else happens.
const TICK: Duration = Duration::from_millis(5);

/// What callers send to the commit loop.
pub(super) enum Command {
    Apply(Box<QueuedRequest>),
    Close,
}

/// The requests of one transaction.
struct Selection {
    requests: Vec<QueuedRequest>,
    leases: HashMap<StockKey, Lease>,
    /// [`LockWait::None`] for a retry of stuck rows.
    lock_wait: LockWait,
}

/// Which waiting requests a transaction takes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Rows {
    Stuck,
    Others,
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
    transaction: JoinSet<Selection>,
    /// How many requests the last transaction had.
    last_size: usize,
    stuck_rows: StuckRows,
    /// At most one [`probe`] of a stuck row.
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
            last_size: 0,
            stuck_rows: StuckRows::default(),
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
                Some(finished) = self.transaction.join_next() => if let Ok(finished) = finished {
                    self.finish(finished);
                },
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
            let is_late = request.is_late(now);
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
            if self.queue.len() >= self.last_size || began.elapsed() >= GATHER {
                return;
            }
            tokio::task::yield_now().await;
        }
    }

    /// Starts the next transaction, if there is anything to do.
    fn start_transaction(&mut self) {
        let mut selection = self.select(Instant::now());
        if selection.requests.is_empty() {
            return;
        }
        let (store, meters) = (self.store.clone(), self.meters.clone());
        let repeats = self.repeats.clone();
        self.transaction.spawn(async move {
            failpoint::reached("redlocked-before-claim");
            let batch = Batch {
                store: store.as_ref(),
                meters: &meters,
                repeats: &repeats,
                lock_wait: selection.lock_wait,
                leases: std::mem::take(&mut selection.leases),
            };
            let requests = selection.requests.iter_mut();
            batch
                .run(requests.map(|request| &mut request.batch).collect())
                .await;
            selection
        });
    }

    /// Chooses the requests for stuck rows if it is their turn, and otherwise all others.
    fn select(&mut self, now: Instant) -> Selection {
        if self.stuck_rows.take_retry(now) {
            let retry = self.take_requests(Rows::Stuck, now);
            if !retry.requests.is_empty() {
                return retry;
            }
        }
        let selection = self.take_requests(Rows::Others, now);
        self.last_size = selection.requests.len();
        let is_needed = |key| {
            let mut waiting = self.queue.iter();
            self.stuck_rows.contains(key)
                && waiting.any(|request| request.batch.leased_key() == Some(key))
        };
        drop(self.leases.take_unused(now, is_needed));
        selection
    }

    /// Takes the requests for these rows that can begin out of the queue.
    fn take_requests(&mut self, rows: Rows, now: Instant) -> Selection {
        let mut requests = Vec::new();
        let mut leases = HashMap::new();
        let mut changes = 0;
        for request in std::mem::take(&mut self.queue) {
            if !request.is_awaited() {
                continue;
            }
            let more = request.size();
            let is_full = changes > 0 && changes + more > CHANGES_PER_TRANSACTION;
            let mut keys = request.batch.keys.iter();
            let is_stuck = keys.any(|key| self.stuck_rows.contains(*key));
            if is_full
                || is_stuck != (rows == Rows::Stuck)
                || !self.has_lease(&request, &mut leases, now)
            {
                self.queue.push_back(request);
            } else {
                changes += more;
                requests.push(request);
            }
        }
        Selection {
            lock_wait: lock_wait(rows, &requests, now),
            requests,
            leases,
        }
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
    fn finish(&mut self, finished: Selection) {
        let is_retry = finished.lock_wait == LockWait::None;
        let mut tried = HashSet::new();
        let mut locked = Versions::new();
        let mut again = VecDeque::new();
        for mut request in finished.requests {
            if is_retry {
                tried.extend(&request.batch.keys);
            }
            match request.batch.outcome.take() {
                Some(Outcome::Finished(answer)) => request.answer(answer),
                Some(Outcome::NeedsLease { fence_floor, error }) => {
                    if self.replace_lease(&mut request, fence_floor) {
                        again.push_back(request);
                    } else {
                        request.answer(Err(error));
                    }
                }
                Some(Outcome::RowsLocked(rows)) => {
                    locked.extend(rows);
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
            self.stuck_rows.remove(key);
        }
        if is_retry {
            let stuck = self.stuck_rows.retried(&tried, &locked, Instant::now());
            self.probe_one_of(&stuck);
        } else {
            self.meters.alone.increment(locked.len() as u64);
            self.stuck_rows.add(locked);
        }
    }

    /// Starts a [`probe`], unless one runs. With only one write connection, it would block other requests.
    fn probe_one_of(&mut self, stuck: &[StockKey]) {
        let can_probe = self.probe.is_empty() && self.store.has_several_write_connections();
        if can_probe && let Some(key) = stuck.choose(&mut rand::rng()) {
            self.probe.spawn(probe(self.store.clone(), *key));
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
    fn take_lease(&mut self, LeaseAnswer { key, lease }: LeaseAnswer) {
        let now = Instant::now();
        let error = match lease {
            Ok(guard) => {
                let is_contended = guard.was_contended();
                return self.leases.grant(key, guard, is_contended, now);
            }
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

/// How long a transaction with these requests waits for locked rows.
fn lock_wait(rows: Rows, requests: &[QueuedRequest], now: Instant) -> LockWait {
    let has_waited = requests.iter().any(|request| request.met_locked_rows);
    let has_time = requests.iter().all(|request| now < request.until);
    match rows {
        Rows::Stuck => LockWait::None,
        Rows::Others if has_waited && has_time => LockWait::Medium,
        Rows::Others => LockWait::Short,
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
