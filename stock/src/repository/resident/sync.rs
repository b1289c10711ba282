//! The sync task: it writes the orders of the stream to the database, and updates Redis.
//!
//! Orders are written through the normal repository, with their own request ids. So each is written
//! only once, even if several instances try: a transaction locks the order's rows before it looks
//! for the id in the log, and replays a logged order in any epoch. The `election` only avoids
//! duplicate work.
//!
//! The task may have read an order just before Redis lost it. If the record has a new epoch by
//! then, the task drops the order, because Redis may have sold its units again.

mod election;

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use redlock::Redlock;
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use self::election::SyncElection;
use super::order::{PlacedOrder, StreamId};
use super::redis::{ResidentRedis, WrittenOrRejectedOrder};
use super::request::is_final_rejection;
use crate::domain::code::Code;
use crate::domain::operation::StockKey;
use crate::domain::request::{Request, RequestId, ResidentAccess};
use crate::domain::unit_of_work::{Answer, Rejection};
use crate::error_chain::chain;
use crate::failpoint::{planted, reached};
use crate::metrics::RepositoryMetrics;
use crate::repository::error::RepositoryError;
use crate::repository::{Engine, StockRepository as _};
use crate::store::conflict::ConflictCause;

/// The maximum number of orders that one round reads from the stream and writes.
const MAX_ORDERS_PER_ROUND: usize = 1_000;

/// How often the task normally checks for orders that other instances have placed.
const IDLE_STREAM_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// How often the task checks for orders while a caller is waiting for them to be written.
const STREAM_POLL_INTERVAL_WITH_WAITERS: Duration = Duration::from_millis(2);

/// The pause after a round has failed.
const ERROR_RETRY_DELAY: Duration = Duration::from_millis(200);

/// How long an order waits for its record. If the record is stuck, the other orders proceed and
/// this one is retried later.
const ORDER_WAIT_FOR_RECORD_TIMEOUT: Duration = Duration::from_secs(1);

/// Writes the orders of the stream to the database.
#[derive(Debug)]
pub(super) struct WriteBackTask {
    redis: Arc<ResidentRedis>,
    db_repository: Engine,
    redlock: Redlock,
    meters: RepositoryMetrics,
    /// How long orders may wait.
    lag: Duration,
    wake: Notify,
    /// Publishes the oldest unwritten orders to the callers that are waiting for orders to be
    /// written.
    unwritten: watch::Sender<UnwrittenOrders>,
    stop: CancellationToken,
}

/// A snapshot of the oldest orders in the stream.
#[derive(Debug, Default)]
struct UnwrittenOrders {
    /// When the task started taking the snapshot.
    at: Option<Instant>,
    orders: Arc<[PlacedOrder]>,
}

impl UnwrittenOrders {
    /// Whether this snapshot proves that all orders for `keys` are written, up to the order
    /// `newest`, which was in the stream at `since`. An empty `keys` stands for all records.
    fn shows_all_written(&self, keys: &[StockKey], newest: StreamId, since: Instant) -> bool {
        let is_whole = self.orders.len() < MAX_ORDERS_PER_ROUND
            || self
                .orders
                .last()
                .is_some_and(|order| order.stream_id >= newest);
        let mut old = self
            .orders
            .iter()
            .take_while(|order| order.stream_id <= newest);
        let is_new = self.at.is_some_and(|at| at >= since);
        is_new && is_whole && !old.any(|order| keys.is_empty() || order.touches_any(keys))
    }
}

impl WriteBackTask {
    pub(super) fn new(
        redis: Arc<ResidentRedis>,
        db_repository: Engine,
        redlock: Redlock,
        lag: Duration,
    ) -> Self {
        Self {
            redis,
            db_repository: db_repository.with_queue_timeout(ORDER_WAIT_FOR_RECORD_TIMEOUT),
            redlock,
            meters: RepositoryMetrics::new("resident"),
            lag,
            wake: Notify::new(),
            unwritten: watch::Sender::default(),
            stop: CancellationToken::new(),
        }
    }

    /// Tells the task that there is a new order.
    pub(super) fn notify_of_new_order(&self) {
        if self.lag.is_zero() {
            self.wake.notify_one();
        }
    }

    /// Ends [`run`](Self::run).
    pub(super) fn stop(&self) {
        self.stop.cancel();
    }

    /// Waits until the orders that are currently in the stream for these records have been written
    /// to the database. An empty `keys` stands for all records. The orders are written right away,
    /// regardless of the lag.
    ///
    /// # Errors
    ///
    /// [`RepositoryError::Overloaded`] if that takes longer than `within`.
    pub(super) async fn wait_until_written(
        &self,
        keys: &[StockKey],
        within: Duration,
    ) -> Result<(), RepositoryError> {
        let mut pending = self.redis.pending_orders(keys).await?;
        let Some(newest) = pending.newest else {
            return Ok(());
        };
        if !pending.uncounted.is_empty() {
            // For the `uncounted` records, Redis lacks the counter of units in unwritten orders.
            // That counter expires if an instance dies while it moves the record out of Redis, but
            // the orders stay. So assume that such a record has unwritten orders if its row says
            // that it is still in Redis.
            let rows = self
                .db_repository
                .store()
                .read_many(&pending.uncounted)
                .await?;
            let resident = rows.iter().filter(|row| row.resident_epoch.is_some());
            pending.keys.extend(resident.map(|row| row.record.key));
        }
        if !keys.is_empty() && pending.keys.is_empty() {
            return Ok(());
        }
        let since = Instant::now();
        let mut unwritten = self.unwritten.subscribe();
        self.wake.notify_one();
        let done = unwritten
            .wait_for(|unwritten| unwritten.shows_all_written(&pending.keys, newest, since));
        tokio::time::timeout(within, done)
            .await
            .map_err(|_| RepositoryError::Overloaded)
            .map(drop)
    }

    /// Writes orders until it is stopped.
    pub(super) async fn run(self: Arc<Self>) {
        let mut state = WriteBackState {
            election: SyncElection::new(self.redlock.clone()),
            waiting_since: None,
            is_draining: false,
        };
        let mut has_failed = false;
        while !self.stop.is_cancelled() {
            let outcome = self.write_due_orders(&mut state).await;
            if let Err(error) = &outcome {
                if !has_failed {
                    tracing::warn!(
                        error = %chain(error),
                        "cannot move resident orders from Redis to the database"
                    );
                }
                // Release the lease, so that another instance can write the orders. That instance
                // may still reach the database.
                state.election.release_lease().await;
            }
            has_failed = outcome.is_err();
            let pause = match outcome {
                Ok(true) => continue,
                Ok(false) if self.has_waiters() => STREAM_POLL_INTERVAL_WITH_WAITERS,
                Ok(false) => IDLE_STREAM_POLL_INTERVAL,
                Err(_) => ERROR_RETRY_DELAY,
            };
            tokio::select! {
                () = self.wake.notified(), if !has_failed => {}
                () = tokio::time::sleep(pause) => {}
                () = self.stop.cancelled() => {}
            }
        }
        state.election.release_lease().await;
    }

    fn has_waiters(&self) -> bool {
        self.unwritten.receiver_count() > 0
    }

    /// Writes the oldest orders if they are due and no other instance is writing them. Returns
    /// false if there was nothing to do.
    async fn write_due_orders(&self, state: &mut WriteBackState) -> Result<bool, RepositoryError> {
        let at = Instant::now();
        state.is_draining |= self.redis.take_was_full();
        let waiting = self.redis.pending_order_count().await?;
        if state.is_draining {
            self.redis.prune_old_ids().await?;
            state.is_draining = waiting > 0;
        }
        if !self.is_write_back_due(waiting, &mut state.waiting_since) && !state.is_draining {
            if !self.lag.is_zero() {
                // The orders are not due yet, because the configured `lag` lets them wait in Redis.
                // Meanwhile release the lease that makes this instance their writer, because
                // another instance may need to write them sooner.
                state.election.release_lease().await;
            }
            return Ok(false);
        }
        // While Redis is out of memory (`is_draining`), write without the lease, because a full
        // Redis that also serves the locks cannot grant it.
        let should_write = state.election.try_become_writer().await || state.is_draining;
        let orders = if should_write || self.has_waiters() {
            self.read_and_publish_oldest_orders(at).await?
        } else {
            self.redis.oldest_orders(1).await?.into()
        };
        let Some(oldest) = orders.first() else {
            return Ok(false);
        };
        if !should_write {
            if state
                .election
                .restart_timer_if_overdue(oldest.stream_id, Instant::now())
                && self.belongs_to_database(oldest).await?
            {
                state.election.stand_in();
            }
            return Ok(false);
        }
        if planted("resident-kept-out") {
            return Ok(false);
        }
        self.meters.batch_sizes.record(orders.len() as f64);
        self.write_orders(&orders, &mut state.election).await?;
        Ok(true)
    }

    /// Whether this instance's database knows the order or its epoch. An instance with the wrong
    /// `DATABASE_URL` must not stand in, because it would take the orders from the right database.
    async fn belongs_to_database(&self, order: &PlacedOrder) -> Result<bool, RepositoryError> {
        let Some(request) = &order.request else {
            return Ok(false);
        };
        let store = self.db_repository.store();
        let rows = store.read_many(&request.keys()).await?;
        let mut epochs = rows.iter().filter_map(|row| row.resident_epoch);
        if epochs.any(|epoch| request.resident_access.allows(epoch)) {
            return Ok(true);
        }
        let ids = std::slice::from_ref(&request.request_id);
        Ok(!store.find_requests(ids).await?.is_empty())
    }

    /// Reads the orders for a round that began `at` this time, and shows them to waiting callers.
    async fn read_and_publish_oldest_orders(
        &self,
        at: Instant,
    ) -> Result<Arc<[PlacedOrder]>, RepositoryError> {
        let orders: Arc<[_]> = self.redis.oldest_orders(MAX_ORDERS_PER_ROUND).await?.into();
        self.unwritten.send_replace(UnwrittenOrders {
            at: Some(at),
            orders: orders.clone(),
        });
        Ok(orders)
    }

    /// Whether orders have waited long enough, or a caller waits for them, or there are too many.
    fn is_write_back_due(&self, orders: u64, waiting_since: &mut Option<Instant>) -> bool {
        if orders == 0 {
            *waiting_since = None;
        }
        let since = *waiting_since.get_or_insert_with(Instant::now);
        self.has_waiters()
            || (orders > 0 && (since.elapsed() >= self.lag || orders >= self.redis.max_backlog / 2))
    }

    /// Writes orders to the database. Each order that is now written or was rejected is removed
    /// from the stream.
    async fn write_orders(
        &self,
        orders: &[PlacedOrder],
        election: &mut SyncElection,
    ) -> Result<(), RepositoryError> {
        let outcomes = join_all(orders.iter().map(|order| self.write_order(order))).await;
        // Look only at the oldest order. Two instances often each write a part of the others, and
        // both would stand down.
        if matches!(outcomes.first(), Some(Ok((Some(answer), _))) if answer.replayed) {
            election.stand_down();
        }
        let (mut records, mut settled, mut failure) = (Vec::new(), Vec::new(), None);
        for outcome in outcomes {
            match outcome {
                Ok((answer, order)) => {
                    records.extend(answer.into_iter().flat_map(|answer| answer.records));
                    settled.push(order);
                }
                Err(error) => failure = Some(error),
            }
        }
        if reached("resident-before-removal") {
            return Err(ConflictCause::RowChanged.into());
        }
        if !settled.is_empty() {
            self.redis
                .update_rows_and_remove_orders(&records, &settled)
                .await?;
        }
        failure.map_or(Ok(()), Err)
    }

    /// Writes one order. Returns the database's response if the order is in the log now, and its
    /// stream id with the reason if it was rejected.
    async fn write_order(
        &self,
        order: &PlacedOrder,
    ) -> Result<(Option<Answer>, WrittenOrRejectedOrder), RepositoryError> {
        let stream_id = order.stream_id;
        let reason = match &order.request {
            _ if planted("resident-orders-dropped") => return Ok((None, (stream_id, None))),
            None => "the entry cannot be read".to_owned(),
            Some(request) => match self.apply_with_new_id_if_taken(stream_id, request).await {
                Ok(answer) => return Ok((answer, (stream_id, None))),
                Err(error) if is_final_rejection(&error) => error.to_string(),
                Err(error) => return Err(error),
            },
        };
        tracing::error!(place = %stream_id, reason, "the database rejected an accepted order; run `stock reconcile` for details");
        self.meters.diverged.increment(1);
        Ok((None, (stream_id, Some(reason))))
    }

    /// Applies an order. If another request has taken its id in the meantime, the order gets a new
    /// id derived from its stream id, because an acknowledged order must keep its units.
    async fn apply_with_new_id_if_taken(
        &self,
        stream_id: StreamId,
        request: &Request,
    ) -> Result<Option<Answer>, RepositoryError> {
        match self.apply_order_unless_stale(stream_id, request).await {
            Err(error) if error.code() == Code::RequestConflict => {
                let logged_as = RequestId::new_unchecked(format!("resident:{stream_id}"));
                tracing::warn!(
                    request_id = %request.request_id,
                    %logged_as,
                    "another request has used the id of an accepted order; writing the order under \
                     a new id"
                );
                self.apply_order_unless_stale(stream_id, &request.clone().id(logged_as))
                    .await
            }
            outcome => outcome,
        }
    }

    /// Applies an order. Drops it and returns `None` if the stream no longer has it and one of its
    /// records has a new epoch, because Redis may have sold its units again.
    async fn apply_order_unless_stale(
        &self,
        stream_id: StreamId,
        request: &Request,
    ) -> Result<Option<Answer>, RepositoryError> {
        match self.db_repository.apply(request.clone()).await {
            Err(RepositoryError::Rejected(Rejection::Resident { .. })) => {}
            outcome => return outcome.map(Some),
        }
        // The database has rejected the order, because one of its records was loaded into Redis
        // again, under a new epoch, since the order was placed. If Redis still has the order, as
        // after a restore from a backup, apply it under the rows' current epochs.
        // NOTE: read the rows before asking Redis. Otherwise Redis could lose the order and reload
        // the record between the two reads, and the order would take units that Redis is selling
        // again.
        let rows = self
            .db_repository
            .store()
            .read_many(&request.keys())
            .await?;
        if self.redis.has_order(stream_id).await? {
            let mut request = request.clone();
            let epochs = rows.iter().filter_map(|row| row.resident_epoch);
            request.resident_access = ResidentAccess::InEpochs(epochs.collect());
            return self.db_repository.apply(request).await.map(Some);
        }
        tracing::warn!(request_id = %request.request_id, "Redis has lost an accepted order, so the order will not be written to the database");
        Ok(None)
    }
}

/// What the task keeps from one round to the next.
struct WriteBackState {
    election: SyncElection,
    /// The time since which the stream has had orders waiting.
    waiting_since: Option<Instant>,
    /// Whether Redis has run out of memory since the stream was last empty. If so, orders are
    /// written without waiting for the lag.
    is_draining: bool,
}
