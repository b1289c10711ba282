//! The contenders.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use redlock::Redlock;
use serde::{Deserialize, Serialize};

use super::conditional::Conditional;
use super::orders::Orders;
use super::over_http::OverHttp;
use super::unit_rows::UnitRows;
use stock::repository::resident::ResidentConfig;
use stock::repository::{Redlocked, Resident, RowLock, StockRepository};
use stock::settings::{RepositoryKind, SettingsError};
use stock::store::{self, Access, DatabaseUrl, Writers};

/// A repository, or plain SQL for comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub(crate) enum Contender {
    /// One of the repositories.
    Repository(RepositoryKind),
    /// `UPDATE … SET available_stock = available_stock - ? … WHERE … AND available_stock >= ?` and a log row, in one
    /// transaction. It supports no other operation.
    Conditional,
    /// One row for each unit, claimed with `SKIP LOCKED`.
    UnitRows,
    /// The repository `redlock` over HTTP, with `/v1/orders/{id}/lock` and SKUs instead of baskets by ids.
    WholeOrders,
}

/// The names of the contenders that are no repository.
const CONDITIONAL: &str = "conditional-update";
const UNIT_ROWS: &str = "unit-rows";
const WHOLE_ORDERS: &str = "whole-orders";

impl Contender {
    /// Opens the contender with the servers in `orders`.
    ///
    /// # Errors
    ///
    /// A database or lock nodes that cannot be used.
    pub(super) async fn open(self, orders: &Orders) -> anyhow::Result<Opened> {
        let url: DatabaseUrl = orders.database.parse()?;
        // The same setting as in production.
        let writers = match self {
            Self::Repository(RepositoryKind::Redlock | RepositoryKind::Resident)
            | Self::WholeOrders => Writers::HoldLeases,
            _ => Writers::Queue,
        };
        let access = Access {
            writers,
            ..Access::default()
        };
        let store = store::open_with(&url, access)
            .await
            .with_context(|| format!("{url} cannot be opened"))?;
        let kind = match self {
            Self::Repository(kind) => kind,
            Self::WholeOrders => RepositoryKind::Redlock,
            Self::Conditional => {
                return Ok(Opened::Plain(Arc::new(Conditional::new(&url, store)?)));
            }
            Self::UnitRows => return Ok(Opened::Plain(Arc::new(UnitRows::new(&url, store)?))),
        };
        if orders.http {
            return Ok(Opened::Http(Box::new(
                OverHttp::open(kind, orders, store).await?,
            )));
        }
        Ok(match kind {
            RepositoryKind::RowLock => Opened::Plain(Arc::new(RowLock::new(store))),
            RepositoryKind::Redlock => {
                let redlock = locks(orders).await?;
                Opened::Redlock(Box::new(Redlocked::new(store, redlock.clone())), redlock)
            }
            RepositoryKind::Resident => {
                let redis = orders
                    .redis
                    .as_deref()
                    .context("there is no Redis for resident levels")?;
                let lag = Duration::from_millis(orders.lag_ms);
                let config = ResidentConfig {
                    lag,
                    ..ResidentConfig::new(redis)
                };
                let resident = Resident::open(store, locks(orders).await?, config).await?;
                Opened::Resident(Arc::new(resident))
            }
        })
    }
}

/// An open contender, and what it needs at its end.
pub(super) enum Opened {
    /// Nothing.
    Plain(Arc<dyn StockRepository>),
    /// Its leases must be released. Otherwise the next contender waits until they expire.
    Redlock(Box<Redlocked>, Redlock),
    /// Its orders must be written to the database.
    Resident(Arc<Resident>),
    /// Its service must end.
    Http(Box<OverHttp>),
}

impl Opened {
    /// The repository for the clients.
    pub(super) fn repository(&self) -> Arc<dyn StockRepository> {
        match self {
            Self::Plain(repository) => repository.clone(),
            Self::Redlock(repository, _) => Arc::new(repository.as_ref().clone()),
            Self::Resident(repository) => repository.clone(),
            Self::Http(repository) => Arc::new(repository.as_ref().clone()),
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
            Self::Http(service) => service.close(within).await,
        }
        Ok(())
    }
}

/// A lock manager on the nodes in `orders`.
async fn locks(orders: &Orders) -> anyhow::Result<Redlock> {
    let guard = match orders.quarantine {
        true => redlock::RestartGuard::MaxTtl,
        false => redlock::RestartGuard::Off,
    };
    let builder = Redlock::builder().nodes(&orders.nodes).restart_guard(guard);
    let redlock = builder
        .build()
        .map_err(|error| SettingsError::of_nodes(&orders.nodes, error))?;
    // Connects now, because connecting is not a part of the measurement.
    redlock.preflight().await;
    Ok(redlock)
}

impl fmt::Display for Contender {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Repository(kind) => kind.fmt(f),
            Self::Conditional => f.write_str(CONDITIONAL),
            Self::UnitRows => f.write_str(UNIT_ROWS),
            Self::WholeOrders => f.write_str(WHOLE_ORDERS),
        }
    }
}

impl FromStr for Contender {
    type Err = InvalidContender;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        match name {
            CONDITIONAL => Ok(Self::Conditional),
            UNIT_ROWS => Ok(Self::UnitRows),
            WHOLE_ORDERS => Ok(Self::WholeOrders),
            _ => clap::ValueEnum::from_str(name, false)
                .map(Self::Repository)
                .map_err(|_| InvalidContender),
        }
    }
}

impl From<Contender> for String {
    fn from(contender: Contender) -> Self {
        contender.to_string()
    }
}

impl TryFrom<String> for Contender {
    type Error = InvalidContender;

    fn try_from(name: String) -> Result<Self, Self::Error> {
        name.parse()
    }
}

/// The error for an unknown contender.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected {CONDITIONAL}, {UNIT_ROWS}, {WHOLE_ORDERS} or a kind of repository")]
pub(crate) struct InvalidContender;
