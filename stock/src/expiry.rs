//! Unlocks the units of expired holds.
//!
//! Instances take turns by a named lock of the database, so this works without lock nodes. The turn only saves work.
//! Each instance sends the same request for a hold, with an id made of the hold and its expiry time. The request is
//! refused if the hold has changed since it was listed. So a hold cannot expire twice, and not after it was paid or
//! prolonged.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use metrics::counter;

use crate::domain::code::Code;
use crate::domain::hold::Hold;
use crate::repository::{RepositoryError, StockRepository};
use crate::store::{PageSize, StoreError};

/// How many holds are unlocked at the same time.
const AT_ONCE: usize = 16;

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
    /// Cancel-safe. Another instance then takes the turn.
    pub async fn run(&self) -> Infallible {
        // A long outage of the database is logged only once.
        let mut is_failing = false;
        loop {
            let (name, error) = match self.pass().await {
                Ok(Some(_)) => ("done", None),
                Ok(None) => ("elsewhere", None),
                Err(error) => ("failed", Some(error)),
            };
            counter!("stock_sweeps_total", "outcome" => name).increment(1);
            match &error {
                Some(error) if !is_failing => {
                    tracing::warn!(
                        error = error as &dyn std::error::Error,
                        "expired holds cannot be unlocked"
                    );
                }
                None if is_failing => tracing::info!("unlocking expired holds works again"),
                _ => {}
            }
            is_failing = error.is_some();
            tokio::time::sleep(self.every).await;
        }
    }

    /// Makes one pass over all expired holds. `None` if another instance has the turn.
    ///
    /// # Errors
    ///
    /// [`StoreError`] if the database cannot list the expired holds, or does not answer about the turn.
    ///
    /// # Cancel safety
    ///
    /// As [`run`](Self::run).
    pub async fn pass(&self) -> Result<Option<ExpiryReport>, StoreError> {
        let Some(turn) = self.repository.store().expiry_lock().await? else {
            return Ok(None);
        };
        let report = self.all_pages().await;
        turn.end().await;
        report.map(Some)
    }

    async fn all_pages(&self) -> Result<ExpiryReport, StoreError> {
        let (mut report, mut after) = (ExpiryReport::default(), None);
        loop {
            let page = self.repository.store().due_holds(after, self.page).await?;
            let mut ended = stream::iter(page.items)
                .map(|hold| self.end(hold))
                .buffer_unordered(AT_ONCE);
            while let Some(outcome) = ended.next().await {
                let (count, name) = match outcome {
                    Ok(true) => (&mut report.expired, "expired"),
                    Ok(false) => (&mut report.changed, "changed"),
                    Err(_) => (&mut report.failed, "failed"),
                };
                *count += 1;
                counter!("stock_swept_holds_total", "outcome" => name).increment(1);
            }
            after = page.next;
            if after.is_none() {
                return Ok(report);
            }
        }
    }

    /// Unlocks a hold. False if it has changed since it was listed.
    async fn end(&self, hold: Hold) -> Result<bool, RepositoryError> {
        let Some(request) = hold.expire() else {
            return Ok(false);
        };
        match self.repository.apply(request).await {
            Ok(answer) => Ok(!answer.replayed),
            Err(error) if [Code::HoldChanged, Code::HoldNotFound].contains(&error.code()) => {
                Ok(false)
            }
            Err(error) => {
                tracing::debug!(%error, order_id = %hold.order_id, key = %hold.key, "cannot unlock an expired hold");
                Err(error)
            }
        }
    }
}
