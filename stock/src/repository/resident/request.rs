//! Applies requests: in Redis if they only lock, otherwise in the database.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::redis::{NewOrder, RedisRecordState, TakeResult, UnitsToTake};
use super::request_ids::RequestIdUsage;
use super::route::Route;
use super::{Resident, order};
use crate::domain::code::Code;
use crate::domain::record::StockRecord;
use crate::domain::request::{Request, RequestId, ResidentAccess};
use crate::domain::unit_of_work::short_lines::lock_each_line;
use crate::domain::unit_of_work::{Answer, Rejection};
use crate::engine::{Job, JobError, JobResult};
use crate::error_chain::chain;
use crate::repository::StockRepository as _;
use crate::repository::error::RepositoryError;
use crate::store::conflict::ConflictCause;
use crate::store::{Store, StoreError};

/// The pause before a request is retried after a temporary error.
const RETRY_DELAY: Duration = Duration::from_millis(5);

/// How long an order that finds too few units waits for the pending orders to be written.
const SHORTAGE_WRITE_BACK_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a new order waits for its id to be looked up in the log. The wait is limited because
/// Redis accepts orders even when the database is down.
const LOG_SEARCH_TIMEOUT: Duration = Duration::from_secs(2);

impl Resident {
    /// Applies a request, and tries again after temporary errors.
    pub(super) async fn run_with_retries(&self, request: &Request) -> JobResult {
        request.check()?;
        let deadline = Instant::now() + self.retry_timeout;
        let mut lost_response = None;
        loop {
            let error = match self.run_once(request).await {
                Ok(mut answer) => {
                    answer.replayed &= lost_response.is_none();
                    return Ok(answer);
                }
                Err(job_error)
                    if is_final_rejection(&job_error.clone().into_repository_error()) =>
                {
                    return Err(job_error);
                }
                Err(job_error) => job_error.into_repository_error(),
            };
            let is_transient = match &error {
                RepositoryError::ResidentUnavailable { .. } | RepositoryError::Rejected(_) => true,
                error => matches!(error, RepositoryError::Store(StoreError::Conflict(_))),
            };
            // If a response from Redis was lost, Redis may have placed the order. So remember that
            // error in `lost_response`, and retry until the deadline, whatever errors follow. Only
            // a success or a rejection shows what happened.
            match error {
                error @ RepositoryError::ResidentUnknown { .. } => lost_response = Some(error),
                error
                    if lost_response.is_none() && (!is_transient || Instant::now() >= deadline) =>
                {
                    return Err(error.into());
                }
                _ => {}
            }
            if Instant::now() >= deadline
                && let Some(error) = lost_response
            {
                return Err(error.into());
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    async fn run_once(&self, request: &Request) -> JobResult {
        let id = &request.request_id;
        // A request that runs in the database first claims its id in Redis, so that no order can
        // use the same id meanwhile. A request that unlocks an expired hold skips the claim,
        // because no order can have its id.
        let is_expiry = request
            .changes
            .iter()
            .any(|change| change.expired_at.is_some());
        let route = Route::choose(request, self.store()).await?;
        if !matches!(route, Route::Redis) {
            // The database's answer would be wrong while orders wait in another Redis.
            self.recognise_redis().await?;
        }
        match route {
            Route::Redis => self.place_order(request).await,
            Route::Database if is_expiry => self.apply_in_database(request).await,
            Route::Database => {
                self.with_request_id_claimed(id, self.apply_in_database(request))
                    .await
            }
            Route::ReleaseFirst => {
                self.with_request_id_claimed(id, self.move_to_database_and_apply(request))
                    .await
            }
            Route::Replay => self.replay_from_log(request).await,
        }
    }

    /// Applies a request in the database, while no order can take its id.
    async fn with_request_id_claimed(
        &self,
        id: &RequestId,
        work: impl Future<Output = JobResult>,
    ) -> JobResult {
        let claim = loop {
            match self.redis.claim_id_unless_in_stream(id).await? {
                Some(claim) => break claim,
                // The claim failed, because an order that waits in Redis has the same id. Wait
                // until that order is written to the database, and claim again. The database then
                // finds the id in its log, and rejects this request.
                None => self.wait_for_write_back(self.retry_timeout).await?,
            }
        };
        let result = work.await;
        let may_be_logged = [Code::OutcomeUnknown, Code::RequestConflict];
        if let Err(job_error) = &result
            && !may_be_logged.contains(&job_error.clone().into_repository_error().code())
        {
            // Ignore a failure to give the id back, because the claim expires by itself.
            let _ = self.redis.unclaim_id(id, claim).await;
        }
        result
    }

    /// Places an order in Redis.
    async fn place_order(&self, request: &Request) -> JobResult {
        // If a record was recently sold out, first ask Redis whether it still is. The empty text
        // makes `take.lua` check the stock without placing the order. This saves a database query
        // for each buyer of a sold-out record: `reject_or_replay` checks whether the request is a
        // retry, so the same check below is skipped.
        if request
            .changes
            .iter()
            .any(|change| self.residences.recently_lacked_units(change.key))
        {
            let shares = self.ensure_resident_and_sum_units(request).await?;
            if let TakeResult::TooFewUnits(rows) =
                self.send_to_redis(request, &shares, String::new()).await?
                && !self.refresh_records_lacking_units(&shares, &rows).await?
            {
                return self.reject_or_replay(request, &rows).await;
            }
        }
        // Before placing the order, look up its id in the database's log to see whether it is a
        // retry. Redis checks ids too, but it may have lost some, and it never sees requests that
        // bypass it.
        if let Ok(Ok(true)) =
            tokio::time::timeout(LOG_SEARCH_TIMEOUT, self.is_logged(request)).await
        {
            return self.replay_from_log(request).await;
        }
        let shares = self.ensure_resident_and_sum_units(request).await?;
        let mut taken = self
            .send_to_redis(request, &shares, order::encode_changes(request))
            .await?;
        if let TakeResult::TooFewUnits(rows) = &taken
            && self.refresh_records_lacking_units(&shares, rows).await?
        {
            taken = self
                .send_to_redis(request, &shares, order::encode_changes(request))
                .await?;
        }
        match taken {
            TakeResult::Placed(rows) => {
                self.sync.notify_of_new_order();
                let records = records_after_each_change(request, &rows)?;
                Ok(Answer {
                    request_id: request.request_id.clone(),
                    records,
                    replayed: false,
                    expired: Vec::new(),
                })
            }
            TakeResult::TooFewUnits(rows) => self.reject_or_replay(request, &rows).await,
            TakeResult::KnownId => self.handle_known_id(request).await,
            TakeResult::NeedsLoad => {
                shares
                    .iter()
                    .for_each(|share| self.residences.forget_epoch(share.key));
                Err(residence_changed_error().into())
            }
            TakeResult::StreamFull => Err(RepositoryError::Overloaded.into()),
        }
    }

    async fn ensure_resident_and_sum_units(
        &self,
        request: &Request,
    ) -> Result<Vec<UnitsToTake>, RepositoryError> {
        let mut shares = Vec::with_capacity(1);
        for key in request.keys() {
            let changes = request.changes.iter().filter(|change| change.key == key);
            let units = changes.map(|change| change.quantity.get()).sum();
            let epoch = self.ensure_resident(key).await?;
            shares.push(UnitsToTake { key, epoch, units });
        }
        Ok(shares)
    }

    async fn send_to_redis(
        &self,
        request: &Request,
        shares: &[UnitsToTake],
        text: String,
    ) -> Result<TakeResult, RepositoryError> {
        let (id, size, shares) = (request.request_id.clone(), shares.len(), shares.to_vec());
        self.order_batcher
            .submit(NewOrder { id, text, shares }, size)
            .await
    }

    /// Rejects an order because `rows` have too few units. If the order is a retry that already got
    /// its units, replays its response instead.
    async fn reject_or_replay(&self, request: &Request, rows: &[RedisRecordState]) -> JobResult {
        if self.is_logged(request).await? {
            return self.replay_from_log(request).await;
        }
        records_after_each_change(request, rows).and(Err(residence_changed_error().into()))
    }

    /// Brings Redis up to date for the records that seem to have too few units. Returns false if
    /// nothing was refreshed, for example because Redis already has the newest rows.
    async fn refresh_records_lacking_units(
        &self,
        shares: &[UnitsToTake],
        rows: &[RedisRecordState],
    ) -> Result<bool, RepositoryError> {
        let has_too_few = |(share, row): &(&UnitsToTake, &RedisRecordState)| {
            row.with_pending_locked()
                .is_none_or(|record| record.levels.available() < share.units)
        };
        let short: Vec<_> = shares.iter().zip(rows).filter(has_too_few).collect();
        let mut keys: Vec<_> = short.iter().map(|(share, _)| share.key).collect();
        if short.iter().any(|(_, row)| row.pending > 0) {
            // A record seems to have too few units, and has pending orders that Redis has not yet
            // seen written. Such an order can be subtracted twice for a moment: in the row from the
            // database, and in `pending`. So wait until these orders are written, and let the
            // caller try again.
            return Ok(self
                .sync
                .wait_until_written(&keys, SHORTAGE_WRITE_BACK_TIMEOUT)
                .await
                .is_ok());
        }
        keys.retain(|key| self.residences.try_start_refresh(*key));
        if keys.is_empty() {
            return Ok(false);
        }
        let rows = self.store().read_many(&keys).await?;
        self.redis
            .update_rows_and_remove_orders(
                &rows.iter().map(|row| row.record).collect::<Vec<_>>(),
                &[],
            )
            .await?;
        Ok(true)
    }

    /// Handles an order whose request id Redis already knows. Frees the id if the earlier request
    /// was rejected.
    async fn handle_known_id(&self, request: &Request) -> JobResult {
        let id = &request.request_id;
        // NOTE: ask Redis about the id before searching the database's log. An order moves from
        // Redis to the log. If the log were read first, an order that moves between the two reads
        // would be found in neither place.
        let id_use = self.redis.read_id_usage(id).await?;
        if id_use == RequestIdUsage::Waiting {
            self.wait_for_write_back(self.retry_timeout).await?;
        }
        if self.is_logged(request).await? {
            return self.replay_from_log(request).await;
        }
        if let RequestIdUsage::Idle { score } = id_use {
            self.redis.free_id_if_unchanged(id, score).await?;
        }
        Err(ConflictCause::IdInUse.into())
    }

    async fn is_logged(&self, request: &Request) -> Result<bool, RepositoryError> {
        self.log_lookups.submit(request.request_id.clone(), 1).await
    }

    /// Returns the original response to a request whose id is in the log, or a conflict if the
    /// requests differ. Never changes a resident record.
    async fn replay_from_log(&self, request: &Request) -> JobResult {
        let request = Request {
            resident_access: ResidentAccess::InEpochs(Vec::new()),
            ..request.clone()
        };
        self.db_repository.run(Job::new(request)).await
    }

    /// Applies a request in the database, then updates the copies of its records in Redis.
    async fn apply_in_database(&self, request: &Request) -> JobResult {
        self.sync
            .wait_until_written(&request.keys(), self.retry_timeout)
            .await?;
        let answer = self
            .db_repository
            .run(Job::new(Request {
                resident_access: ResidentAccess::AnyEpoch,
                ..request.clone()
            }))
            .await?;
        if let Err(error) = self
            .redis
            .update_rows_and_remove_orders(&answer.records, &[])
            .await
        {
            // The change is committed, and only the copy in Redis is outdated. So just log the
            // failure. The copy is refreshed from the database when it has too few units for an
            // order.
            tracing::warn!(
                error = %chain(&error),
                "failed to update resident records in Redis after a commit"
            );
        }
        Ok(answer)
    }

    /// Moves the request's records out of Redis, then applies the request in the database.
    async fn move_to_database_and_apply(&self, request: &Request) -> JobResult {
        let keys = request.keys();
        let change = async { self.db_repository.run(Job::new(request.clone())).await };
        // Box this large future. Otherwise the future of every request would reserve room for it.
        Box::pin(self.with_records_moved_to_database(&keys, change)).await
    }
}

/// Returns, for each request id, whether it is in the log.
pub(super) async fn are_logged(
    store: Arc<Store>,
    ids: Vec<RequestId>,
) -> Vec<Result<bool, RepositoryError>> {
    match store.find_requests(&ids).await {
        Ok(entries) => {
            let logged: HashSet<_> = entries.iter().map(|entry| &entry.request_id).collect();
            ids.iter().map(|id| Ok(logged.contains(id))).collect()
        }
        Err(error) => vec![Err(error.into()); ids.len()],
    }
}

/// Computes the record after each change of an order. `rows` are the records before the order,
/// sorted by key.
fn records_after_each_change(
    request: &Request,
    rows: &[RedisRecordState],
) -> Result<Vec<StockRecord>, JobError> {
    let records = rows.iter().map(RedisRecordState::with_pending_locked);
    let records: Option<Vec<_>> = records.collect();
    let mut records = records.ok_or_else(residence_changed_error)?;
    let mut after = Vec::with_capacity(request.changes.len());
    let locked = lock_each_line(&request.changes, |_, change| {
        let key = change.key;
        let found = records.binary_search_by_key(&key, |record| record.key);
        let record = &mut records[found.map_err(|_| Rejection::Resident { key })?];
        let levels = record.levels.apply(change.operation, change.quantity);
        record.levels = levels.map_err(|reason| Rejection::not_allowed(key, reason))?;
        after.push(*record);
        Ok(())
    });
    locked.map_err(|rejected| JobError::rejected(rejected, Vec::new()))?;
    Ok(after)
}

/// Whether the request was checked and rejected, which also proves that no earlier attempt has
/// applied it.
pub(super) fn is_final_rejection(error: &RepositoryError) -> bool {
    match error {
        RepositoryError::Rejected(error) => !matches!(error, Rejection::Resident { .. }),
        error => matches!(error, RepositoryError::Invalid(_)),
    }
}

/// Returns the retryable error for a record that is being loaded into Redis or released.
fn residence_changed_error() -> RepositoryError {
    ConflictCause::ResidenceChanged.into()
}
