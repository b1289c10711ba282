//! Unlocks the units of expired holds.
//!
//! Only one instance does this at a time. It holds a named lock in the database, so no lock nodes
//! are needed. That lock only avoids duplicate work.
//!
//! An order's holds with the same expiry time, such as those from one lock, expire together in one
//! request. The request is rejected if any of them has changed since it was listed, so a hold
//! cannot expire twice, or after it was paid or extended.
//!
//! A page of holds shares one transaction. `pass` describes how a locked row is kept from delaying
//! the other holds.

mod pages;
mod pass;

use std::sync::Arc;
use std::time::Duration;

use metrics::counter;
use tokio::time::{Instant, sleep_until};

#[cfg(feature = "internals")]
pub use self::pass::ExpiryReport;
use self::pass::Pass;
use crate::error_chain::chain;
use crate::repository::StockRepository;
use crate::store::{MAX_PAGE, PageSize, StoreError};

/// Unlocks expired holds through a repository.
#[derive(Debug, Clone)]
pub struct HoldExpiry {
    /// The repository that unlocks them.
    pub repository: Arc<dyn StockRepository>,
    /// The time from the start of one pass to that of the next. After a failed request, it counts
    /// from the end, so that another instance can take over. The default is one second.
    pub every: Duration,
    /// About how many holds share a transaction. The default is 1,000.
    pub page: PageSize,
}

impl HoldExpiry {
    /// Unlocks expired holds through this repository.
    #[must_use]
    pub fn new(repository: Arc<dyn StockRepository>) -> Self {
        Self {
            repository,
            every: Duration::from_secs(1),
            page: PageSize::clamped(MAX_PAGE),
        }
    }

    /// Runs one pass after another, also after errors.
    ///
    /// # Cancel safety
    ///
    /// Cancel-safe. Another instance then gets the lock.
    pub async fn run(&self) -> ! {
        // Remember whether the last pass failed, so that a long database outage is logged only
        // once.
        let mut is_failing = false;
        loop {
            let started = Instant::now();
            let pass = self.run_pass_if_lock_is_free().await;
            let pause_from = match &pass {
                Ok(Some(pass)) if !pass.has_failed_requests() => started,
                _ => Instant::now(),
            };
            let (name, error) = match pass {
                Ok(Some(Pass { error: None, .. })) => ("done", None),
                Ok(Some(Pass { error, .. })) => ("failed", error),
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
            sleep_until(pause_from + self.every).await;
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

    async fn run_pass_if_lock_is_free(&self) -> Result<Option<Pass<'_>>, StoreError> {
        let Some(lock) = self.repository.store().expiry_lock().await? else {
            return Ok(None);
        };
        let pass = Pass::run(&*self.repository, self.page).await;
        lock.release().await;
        pass.map(Some)
    }
}
