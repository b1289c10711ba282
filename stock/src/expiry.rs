//! Unlocks the units of expired holds.
//!
//! Only one instance does this at a time. It holds a named lock in the database, so no lock nodes
//! are needed. That lock only avoids duplicate work.
//!
//! An order's holds with the same expiry time, such as those from one lock, expire together in one
//! request. The request is rejected if any of them has changed since it was listed, so a hold
//! cannot expire twice, or after it was paid or extended.
//!
//! To leave room for client requests, the holds of a record share a transaction, few such
//! transactions run at a time, and a record that fails is left for the next pass.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use metrics::counter;

use crate::domain::code::Code;
use crate::domain::hold::Hold;
use crate::domain::operation::StockKey;
use crate::domain::request::MAX_CHANGES;
use crate::engine::{Job, JobError, JobResult};
use crate::error_chain::chain;
use crate::repository::{RepositoryError, StockRepository};
use crate::store::{PageSize, StoreError};

/// A pass uses the number of write connections divided by this, but at least one.
const WRITE_CONNECTION_DIVISOR: usize = 4;

/// Unlocks expired holds through a repository.
#[derive(Debug, Clone)]
pub struct HoldExpiry {
    /// The repository that unlocks them.
    pub repository: Arc<dyn StockRepository>,
    /// The pause between two passes. The default is one second.
    pub every: Duration,
    /// How many holds are listed at a time. The default is 100.
    pub page: PageSize,
}

/// The result of a pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ExpiryReport {
    /// Holds that were unlocked.
    pub expired: u64,
    /// Holds that were paid, extended or unlocked by another instance meanwhile.
    pub changed: u64,
    /// Holds that could not be unlocked. The next pass tries again.
    pub failed: u64,
}

impl HoldExpiry {
    /// Unlocks expired holds through this repository.
    #[must_use]
    pub fn new(repository: Arc<dyn StockRepository>) -> Self {
        Self {
            repository,
            every: Duration::from_secs(1),
            page: PageSize::default(),
        }
    }

    /// Runs one pass after another, also after errors.
    ///
    /// # Cancel safety
    ///
    /// Cancel-safe. Another instance then gets the lock.
    pub async fn run(&self) -> Infallible {
        // Remember whether the last pass failed, so that a long database outage is logged only
        // once.
        let mut is_failing = false;
        loop {
            let (name, error) = match self.run_pass_if_lock_is_free().await {
                Ok(Some(PassProgress { error: None, .. })) => ("done", None),
                Ok(Some(PassProgress { error, .. })) => ("failed", error),
                Ok(None) => ("elsewhere", None),
                Err(error) => ("failed", Some(error.into())),
            };
            counter!("stock_sweeps_total", "outcome" => name).increment(1);
            if let Some(error) = error.filter(|_| !is_failing) {
                tracing::warn!(
                    error = %chain(&error),
                    "expired holds cannot be unlocked"
                );
                is_failing = true;
            } else if is_failing && name == "done" {
                tracing::info!("unlocking expired holds works again");
                is_failing = false;
            }
            tokio::time::sleep(self.every).await;
        }
    }

    /// Makes one pass over all expired holds. Returns `None` if another instance has the lock for
    /// that.
    ///
    /// # Errors
    ///
    /// Returns a [`StoreError`] if the database cannot list the expired holds, or does not respond
    /// to the request for the lock.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel-safe, like [`run`](Self::run).
    #[cfg(feature = "internals")]
    pub async fn pass(&self) -> Result<Option<ExpiryReport>, StoreError> {
        Ok(self
            .run_pass_if_lock_is_free()
            .await?
            .map(|pass| pass.report))
    }

    async fn run_pass_if_lock_is_free(&self) -> Result<Option<PassProgress>, StoreError> {
        let Some(lock) = self.repository.store().expiry_lock().await? else {
            return Ok(None);
        };
        let pass = self.unlock_all_expired_holds().await;
        lock.release().await;
        pass.map(Some)
    }

    async fn unlock_all_expired_holds(&self) -> Result<PassProgress, StoreError> {
        let store = self.repository.store();
        let mut pass = PassProgress::default();
        let mut after = None;
        let mut holds: Vec<Hold> = Vec::new();
        loop {
            let page = store.due_holds(after, self.page).await?;
            holds.extend(page.items);
            after = page.next;
            if after.is_none() {
                self.unlock(holds, &mut pass).await;
                return Ok(pass);
            }
            // Carry the holds with the latest expiry time over to the next page. That page may have
            // more holds of the same order, and they must expire together.
            let last = holds.last().and_then(Hold::ends_at);
            let complete = holds.partition_point(|hold| hold.ends_at() < last);
            let rest = holds.split_off(complete);
            self.unlock(std::mem::replace(&mut holds, rest), &mut pass)
                .await;
        }
    }

    /// Unlocks these holds, with one transaction for the jobs of each record.
    async fn unlock(&self, holds: Vec<Hold>, pass: &mut PassProgress) {
        let mut jobs = expiry_jobs(holds);
        for job in jobs.extract_if(.., |job| uses_failed_records(&pass.failed_records, job)) {
            count_swept_holds(&mut pass.report.failed, &job, "failed");
        }
        let at_once = self.repository.store().max_write_connections() / WRITE_CONNECTION_DIVISOR;
        let mut transactions = stream::iter(group_by_record(jobs))
            .map(|jobs| async move { (self.repository.run_together(jobs.clone()).await, jobs) })
            .buffer_unordered(at_once.max(1));
        while let Some((results, jobs)) = transactions.next().await {
            for (job, result) in jobs.iter().zip(results) {
                pass.add(job, result);
            }
        }
    }
}

/// Groups the holds by order and expiry time, and makes a job for each group.
fn expiry_jobs(mut holds: Vec<Hold>) -> Vec<Job> {
    holds.sort_by_cached_key(|hold| (hold.ends_at(), hold.order_id.clone(), hold.key));
    holds
        .chunk_by(|a, b| a.ends_at() == b.ends_at() && a.order_id == b.order_id)
        .flat_map(|together| together.chunks(MAX_CHANGES))
        .filter_map(Hold::request_to_expire_all)
        .map(Job::new)
        .collect()
}

/// Groups jobs into one transaction per record. A job with several records is grouped under the one
/// that appears in the most jobs.
fn group_by_record(jobs: Vec<Job>) -> Vec<Vec<Job>> {
    let mut uses = HashMap::<StockKey, usize>::new();
    for key in jobs.iter().flat_map(|job| &job.keys) {
        *uses.entry(*key).or_default() += 1;
    }
    let mut records = BTreeMap::<_, Vec<_>>::new();
    for job in jobs {
        let busiest = job.keys.iter().copied().max_by_key(|key| uses[key]);
        records.entry(busiest).or_default().push(job);
    }
    records.into_values().collect()
}

/// Whether an earlier job failed that had either the same records as `job`, or just a single one of
/// them.
fn uses_failed_records(failed: &HashSet<Vec<StockKey>>, job: &Job) -> bool {
    failed.contains(&job.keys) || job.keys.chunks(1).any(|key| failed.contains(key))
}

/// What a pass has done so far.
#[derive(Debug, Default)]
struct PassProgress {
    report: ExpiryReport,
    /// The records of each job that has failed.
    failed_records: HashSet<Vec<StockKey>>,
    /// Why the first of these jobs has failed.
    error: Option<RepositoryError>,
}

impl PassProgress {
    /// Counts the outcome of the holds of a job.
    fn add(&mut self, job: &Job, result: JobResult) {
        let changed = [Code::HoldChanged, Code::HoldNotFound, Code::RequestConflict];
        match result.map_err(JobError::into_repository_error) {
            Ok(answer) if !answer.replayed => {
                count_swept_holds(&mut self.report.expired, job, "expired");
            }
            Err(error) if !changed.contains(&error.code()) => {
                count_swept_holds(&mut self.report.failed, job, "failed");
                if self.failed_records.insert(job.keys.clone()) {
                    tracing::debug!(error = %chain(&error), keys = ?job.keys, "cannot unlock expired holds");
                }
                self.error.get_or_insert(error);
            }
            _ => count_swept_holds(&mut self.report.changed, job, "changed"),
        }
    }
}

fn count_swept_holds(total: &mut u64, job: &Job, outcome: &'static str) {
    let holds = job.request.changes.len() as u64;
    *total += holds;
    counter!("stock_swept_holds_total", "outcome" => outcome).increment(holds);
}
