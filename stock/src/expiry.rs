//! Unlocks the units of expired holds.
//!
//! One instance at a time does so, under a named lock of the database, so this works without lock nodes. The lock only
//! saves work.
//! Each instance sends the same request for a hold, with an id made of the hold and its expiry time. The request is
//! refused if the hold has changed since it was listed. So a hold cannot expire twice, and not after it was paid or
//! prolonged.
//!
//! Clients come first: the holds of a record share a transaction, few such transactions run at a
//! time, and a record that fails is left for the next pass.

use std::collections::{BTreeMap, HashSet};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use metrics::counter;

use crate::domain::code::Code;
use crate::domain::hold::Hold;
use crate::domain::operation::StockKey;
use crate::domain::unit_of_work::Answer;
use crate::engine::{Failure, Job};
use crate::repository::{RepositoryError, StockRepository};
use crate::store::{PageSize, StoreError};

/// A pass uses one in so many of the connections for writes, and at least one.
const CONNECTION_SHARE: usize = 4;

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
    /// Holds that were paid, prolonged or unlocked by another instance meanwhile.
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
        // A long outage of the database is logged only once.
        let mut is_failing = false;
        loop {
            let (name, error) = match self.pass_under_lock().await {
                Ok(Some(Pass { error: None, .. })) => ("done", None),
                Ok(Some(Pass { error, .. })) => ("failed", error),
                Ok(None) => ("elsewhere", None),
                Err(error) => ("failed", Some(error.into())),
            };
            counter!("stock_sweeps_total", "outcome" => name).increment(1);
            if let Some(error) = error.filter(|_| !is_failing) {
                tracing::warn!(
                    error = &error as &dyn std::error::Error,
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

    /// Makes one pass over all expired holds. `None` if another instance has the lock for that.
    ///
    /// # Errors
    ///
    /// [`StoreError`] if the database cannot list the expired holds, or does not answer about the lock.
    ///
    /// # Cancel safety
    ///
    /// As [`run`](Self::run).
    pub async fn pass(&self) -> Result<Option<ExpiryReport>, StoreError> {
        Ok(self.pass_under_lock().await?.map(|pass| pass.report))
    }

    async fn pass_under_lock(&self) -> Result<Option<Pass>, StoreError> {
        let Some(lock) = self.repository.store().expiry_lock().await? else {
            return Ok(None);
        };
        let pass = self.all_pages().await;
        lock.end().await;
        pass.map(Some)
    }

    async fn all_pages(&self) -> Result<Pass, StoreError> {
        let store = self.repository.store();
        let mut pass = Pass::default();
        let mut after = None;
        loop {
            let page = store.due_holds(after, self.page).await?;
            self.unlock(&page.items, &mut pass).await;
            after = page.next;
            if after.is_none() {
                return Ok(pass);
            }
        }
    }

    /// Unlocks these holds, with one transaction for each record.
    async fn unlock(&self, holds: &[Hold], pass: &mut Pass) {
        let mut records: BTreeMap<StockKey, Vec<Job>> = BTreeMap::new();
        for hold in holds {
            if pass.failed_records.contains(&hold.key) {
                count(&mut pass.report.failed, "failed");
            } else if let Some(request) = hold.expire() {
                records.entry(hold.key).or_default().push(Job::new(request));
            }
        }
        let at_once = self.repository.store().write_connections() / CONNECTION_SHARE;
        let mut transactions = stream::iter(records)
            .map(|(key, jobs)| async move { (key, self.repository.run_together(jobs).await) })
            .buffer_unordered(at_once.max(1));
        while let Some((key, verdicts)) = transactions.next().await {
            for verdict in verdicts {
                pass.add(key, verdict.map_err(Failure::into_error));
            }
        }
    }
}

/// What a pass has done so far.
#[derive(Debug, Default)]
struct Pass {
    report: ExpiryReport,
    failed_records: HashSet<StockKey>,
    /// Why the first of these records has failed.
    error: Option<RepositoryError>,
}

impl Pass {
    /// Counts the outcome of a hold of this record.
    fn add(&mut self, key: StockKey, outcome: Result<Answer, RepositoryError>) {
        match outcome {
            Ok(answer) if !answer.replayed => count(&mut self.report.expired, "expired"),
            Err(error) if ![Code::HoldChanged, Code::HoldNotFound].contains(&error.code()) => {
                count(&mut self.report.failed, "failed");
                if self.failed_records.insert(key) {
                    tracing::debug!(%error, %key, "cannot unlock the expired holds of a record");
                }
                self.error.get_or_insert(error);
            }
            _ => count(&mut self.report.changed, "changed"),
        }
    }
}

fn count(holds: &mut u64, outcome: &'static str) {
    *holds += 1;
    counter!("stock_swept_holds_total", "outcome" => outcome).increment(1);
}
