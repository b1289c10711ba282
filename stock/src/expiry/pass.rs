//! One pass over the expired holds, in three steps:
//!
//! 1. Unlock the holds whose rows are free. They are found without waiting.
//! 2. Wait for each record that was locked, without keeping another one locked. A record that
//!    becomes free is only *busy*, like the item of a flash sale. The others are *stuck*.
//! 3. Unlock the holds of the busy records, in transactions that queue for them like any order.
//!
//! Step 1 sees only the locks on records and holds. If a page times out on another lock, such as
//! one on the log, its holds get separate transactions, one for each set of records.
//!
//! Holds that cannot be unlocked are left to the next pass.

use std::collections::{HashMap, HashSet};
use std::pin::pin;

use futures_util::{StreamExt as _, stream};
use metrics::counter;

use super::pages::{DuePages, HoldGroup};
use crate::domain::code::Code;
use crate::domain::hold::Hold;
use crate::domain::operation::StockKey;
use crate::engine::{Job, JobError, JobResult};
use crate::error_chain::chain;
use crate::repository::{RepositoryError, StockRepository};
use crate::store::conflict::ConflictCause;
use crate::store::{LockedRows, PageSize, StoreError, WritePace};

/// The waits of step 2 use the number of write connections divided by this, but at least one.
const WRITE_CONNECTION_DIVISOR: usize = 4;

/// Step 2 ends after finding this many stuck records, because each takes a whole wait.
const MAX_STUCK_RECORDS: usize = 2;

/// After this many failures with the same records, a pass leaves their further holds alone. Each
/// failure can cost transactions of its own. One timeout is enough, because it costs a whole wait.
const MAX_FAILURES_PER_RECORD: u32 = 100;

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

/// A pass, and what it has done so far.
pub(super) struct Pass<'a> {
    repository: &'a dyn StockRepository,
    page: PageSize,
    pace: WritePace,
    pub(super) report: ExpiryReport,
    /// How many jobs have failed, by their records.
    failures: HashMap<Vec<StockKey>, u32>,
    /// Why the first hold has failed.
    pub(super) error: Option<RepositoryError>,
}

impl<'a> Pass<'a> {
    pub(super) async fn run(
        repository: &'a dyn StockRepository,
        page: PageSize,
    ) -> Result<Self, StoreError> {
        let mut pass = Self {
            repository,
            page,
            pace: WritePace::new(repository.store()),
            report: ExpiryReport::default(),
            failures: HashMap::new(),
            error: None,
        };
        let locked = pass.unlock_holds_of_free_records().await?;
        if !locked.is_empty() {
            let stuck = pass.wait_for_records(&locked).await;
            pass.unlock_holds_of_busy_records(&locked, &stuck).await?;
        }
        Ok(pass)
    }

    /// Whether a request has failed, which may be the fault of this instance.
    pub(super) fn has_failed_requests(&self) -> bool {
        !self.failures.is_empty()
    }

    /// Returns the records that were locked.
    async fn unlock_holds_of_free_records(&mut self) -> Result<HashSet<StockKey>, StoreError> {
        let mut locked = HashSet::new();
        let mut pages = DuePages::new(self.repository.store(), self.page);
        while let Some(mut groups) = pages.next().await? {
            let found = self.find_locked_rows(&groups).await;
            locked.extend(&found.records);
            groups.retain(|group| !has_any_record(group, &locked));
            // Requests lock a record before its holds, so something else has locked these.
            self.fail_as_locked(&mut groups, |group| has_any_hold(group, &found.holds));
            self.unlock(&groups).await;
        }
        Ok(locked)
    }

    /// Returns the records that were not seen to become free. Each pass tries them in another
    /// order.
    async fn wait_for_records(&self, locked: &HashSet<StockKey>) -> HashSet<StockKey> {
        let store = self.repository.store();
        let at_once = (store.max_write_connections() / WRITE_CONNECTION_DIVISOR).max(1);
        let wait = |key| async move {
            let is_free = store.wait_for_row(key, store.background_lock_wait()).await;
            is_free
                .inspect_err(warn_of_failed_search)
                .unwrap_or(false)
                .then_some(key)
        };
        let waits = stream::iter(Vec::from_iter(locked.iter().copied())).map(wait);
        let mut waits = pin!(waits.buffer_unordered(at_once));
        let (mut stuck, mut timeouts) = (locked.clone(), 0);
        while timeouts < MAX_STUCK_RECORDS
            && let Some(freed) = waits.next().await
        {
            match freed {
                Some(key) => _ = stuck.remove(&key),
                None => timeouts += 1,
            }
        }
        stuck
    }

    async fn unlock_holds_of_busy_records(
        &mut self,
        locked: &HashSet<StockKey>,
        stuck: &HashSet<StockKey>,
    ) -> Result<(), StoreError> {
        let mut pages = DuePages::new(self.repository.store(), self.page);
        while let Some(mut groups) = pages.next().await? {
            groups.retain(|group| has_any_record(group, locked));
            self.fail_as_locked(&mut groups, |group| has_any_record(group, stuck));
            // A locked hold is no failure here, because its order may be paying.
            let found = self.find_locked_rows(&groups).await;
            groups.retain(|group| !has_any_hold(group, &found.holds));
            self.unlock(&groups).await;
        }
        Ok(())
    }

    /// Goes on after an error, because the holds can be unlocked without knowing the locked rows.
    async fn find_locked_rows(&self, groups: &[HoldGroup]) -> LockedRows {
        let holds = Vec::from_iter(groups.iter().flatten());
        let found = self.repository.store().find_locked_rows(&holds).await;
        found.inspect_err(warn_of_failed_search).unwrap_or_default()
    }

    /// Takes the matching groups out, and counts them as failed.
    fn fail_as_locked(&mut self, groups: &mut Vec<HoldGroup>, is_locked: impl Fn(&[Hold]) -> bool) {
        for group in groups.extract_if(.., |group| is_locked(group)) {
            count_holds(&mut self.report.failed, group.len(), "failed");
            self.error.get_or_insert(ConflictCause::RowsLocked.into());
        }
    }

    async fn unlock(&mut self, groups: &[HoldGroup]) {
        let requests = groups
            .iter()
            .filter_map(|group| Hold::request_to_expire_all(group));
        let mut timed_out = Vec::new();
        for (job, result) in self.run_together(requests.map(Job::new).collect()).await {
            if is_lock_timeout(&result) {
                timed_out.push(job);
            } else {
                self.count_result(job, result);
            }
        }
        timed_out.sort_by(|a, b| a.keys.cmp(&b.keys));
        for jobs in timed_out.chunk_by(|a, b| a.keys == b.keys) {
            for (job, result) in self.run_together(jobs.to_vec()).await {
                self.count_result(job, result);
            }
        }
    }

    /// Runs these jobs in one transaction, which the engine splits if one of them makes it fail.
    async fn run_together(&mut self, mut jobs: Vec<Job>) -> Vec<(Job, JobResult)> {
        for job in jobs.extract_if(.., |job| keeps_failing(&self.failures, job)) {
            count_holds(&mut self.report.failed, job.request.changes.len(), "failed");
        }
        if jobs.is_empty() {
            return Vec::new();
        }
        self.pace.pause_if_due().await;
        let results = self.repository.run_together(jobs.clone()).await;
        jobs.into_iter().zip(results).collect()
    }

    fn count_result(&mut self, job: Job, result: JobResult) {
        let changed = [Code::HoldChanged, Code::HoldNotFound, Code::RequestConflict];
        let holds = job.request.changes.len();
        let failures = if is_lock_timeout(&result) {
            MAX_FAILURES_PER_RECORD
        } else {
            1
        };
        match result.map_err(JobError::into_repository_error) {
            Ok(answer) if !answer.replayed => {
                count_holds(&mut self.report.expired, holds, "expired");
            }
            Err(error) if !changed.contains(&error.code()) => {
                count_holds(&mut self.report.failed, holds, "failed");
                if !self.failures.contains_key(&job.keys) {
                    tracing::debug!(error = %chain(&error), keys = ?job.keys, "cannot unlock expired holds");
                }
                *self.failures.entry(job.keys).or_default() += failures;
                self.error.get_or_insert(error);
            }
            _ => count_holds(&mut self.report.changed, holds, "changed"),
        }
    }
}

/// An outage also fails the pass, which reports it once.
fn warn_of_failed_search(error: &StoreError) {
    if !error.is_outage() {
        tracing::warn!(error = %chain(error), "cannot find out which rows are locked, so a locked row may delay the expiry of other holds");
    }
}

fn is_lock_timeout(result: &JobResult) -> bool {
    matches!(result, Err(JobError::Error(RepositoryError::Store(error))) if error.is_lock_timeout())
}

fn has_any_record(group: &[Hold], keys: &HashSet<StockKey>) -> bool {
    group.iter().any(|hold| keys.contains(&hold.key))
}

fn has_any_hold(group: &[Hold], ids: &HashSet<u64>) -> bool {
    let mut own_ids = group.iter().filter_map(|hold| hold.id);
    own_ids.any(|id| ids.contains(&id))
}

/// Whether too many jobs have failed that had either the same records as `job`, or just a single
/// one of them.
fn keeps_failing(failures: &HashMap<Vec<StockKey>, u32>, job: &Job) -> bool {
    let records = job.keys.chunks(1).chain([&job.keys[..]]);
    let mut counts = records.filter_map(|keys| failures.get(keys));
    counts.any(|count| *count >= MAX_FAILURES_PER_RECORD)
}

fn count_holds(total: &mut u64, holds: usize, outcome: &'static str) {
    *total += holds as u64;
    counter!("stock_swept_holds_total", "outcome" => outcome).increment(holds as u64);
}
