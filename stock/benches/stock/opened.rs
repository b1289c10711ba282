//! A contender that its clients call in their own process.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use redlock::Redlock;
use stock::repository::resident::ResidentConfig;
use stock::repository::{Redlocked, Resident, RowLock, StockRepository};
use stock::settings::SettingsError;
use stock::store::{self, Access, DatabaseUrl, Writers};

use super::conditional::Conditional;
use super::contender::Contender;
use super::orders::Orders;
use super::unit_rows::UnitRows;

/// An open contender, and what it needs at its end.
pub(super) enum Opened {
    /// Nothing.
    Plain(Arc<dyn StockRepository>),
    /// Its leases must be released. Otherwise the next contender waits until they expire.
    Redlock(Arc<Redlocked>, Redlock),
    /// Its orders must be written to the database.
    Resident(Arc<Resident>),
}

impl Opened {
    /// Opens the contender with the servers in `orders`.
    pub(super) async fn open(orders: &Orders) -> anyhow::Result<Self> {
        let url: DatabaseUrl = orders.database.parse()?;
        // The same setting as in production.
        let writers = match orders.contender {
            Contender::Redlock | Contender::Resident => Writers::HoldLeases,
            _ => Writers::Queue,
        };
        let access = Access {
            writers,
            ..Access::default()
        };
        let store = store::open_with(&url, access)
            .await
            .with_context(|| format!("{url} cannot be opened"))?;
        Ok(match orders.contender {
            Contender::RowLock => Self::Plain(Arc::new(RowLock::new(store))),
            Contender::ConditionalUpdate => Self::Plain(Arc::new(Conditional::new(&url, store)?)),
            Contender::UnitRows => Self::Plain(Arc::new(UnitRows::new(&url, store)?)),
            Contender::Redlock => {
                let redlock = locks(orders).await?;
                let repository = Redlocked::new(store, redlock.clone());
                Self::Redlock(Arc::new(repository), redlock)
            }
            Contender::Resident => {
                let config = ResidentConfig {
                    lag: Duration::from_millis(orders.lag_ms),
                    ..ResidentConfig::new(orders.redis.as_str())
                };
                let resident = Resident::open(store, locks(orders).await?, config).await?;
                Self::Resident(Arc::new(resident))
            }
            Contender::WithoutLockNodes
            | Contender::WithoutTls
            | Contender::Replace
            | Contender::BareAxum
            | Contender::Baseline => {
                bail!("{} is measured only over HTTP", orders.contender)
            }
        })
    }

    /// The repository for the clients.
    pub(super) fn repository(&self) -> Arc<dyn StockRepository> {
        match self {
            Self::Plain(repository) => repository.clone(),
            Self::Redlock(repository, _) => repository.clone(),
            Self::Resident(repository) => repository.clone(),
        }
    }

    /// Closes the contender within this time.
    pub(super) async fn close(self, within: Duration) -> anyhow::Result<()> {
        match self {
            Self::Plain(_) => {}
            Self::Redlock(repository, redlock) => {
                repository.close().await;
                redlock.close(within).await;
            }
            Self::Resident(resident) => resident.close(within).await?,
        }
        Ok(())
    }
}

/// A lock manager on the nodes in `orders`.
async fn locks(orders: &Orders) -> anyhow::Result<Redlock> {
    // The bench has just started these nodes, so they cannot have forgotten a lease.
    let builder = Redlock::builder().restart_guard(redlock::RestartGuard::Off);
    let redlock = builder
        .nodes(&orders.nodes)
        .build()
        .map_err(|error| SettingsError::of_nodes(&orders.nodes, error))?;
    // Connects now, because connecting is not a part of the measurement.
    redlock.preflight().await;
    Ok(redlock)
}
