//! What must hold before an instance starts: settings that fit together, usable tables, and the
//! lock nodes of the other instances.

use anyhow::Context;

use super::lock_nodes::{Locks, lock_nodes};
use super::mode::Mode;
use crate::settings::{RepositoryKind, Settings, SettingsError};
use crate::store::{DatabaseUrl, Store};

/// Checks settings that depend on each other.
pub(super) fn check(
    settings: &Settings,
    database: &DatabaseUrl,
    mode: Mode,
) -> Result<(), SettingsError> {
    let kind = settings.repository;
    if kind == RepositoryKind::Resident && settings.redis_host.is_none() {
        return Err(no_redis());
    }
    // A database server may have other instances on other machines.
    let needs_nodes = kind != RepositoryKind::RowLock && matches!(database, DatabaseUrl::MySql(_));
    if mode == Mode::Service && needs_nodes && settings.redlock_nodes.is_none() {
        let reason = "the service uses in-process nodes with SQLite only; list Redis nodes, or use STOCK_REPOSITORY=row-lock";
        return Err(SettingsError::NotSet {
            variable: "REDLOCK_NODES",
            reason: reason.into(),
        });
    }
    Ok(())
}

pub(super) fn no_redis() -> SettingsError {
    let reason = "resident records (STOCK_REPOSITORY=resident) are kept in Redis".into();
    SettingsError::NotSet {
        variable: "REDIS_HOST",
        reason,
    }
}

/// Creates or updates the tables, or checks them. For a service, also checks the other requirements.
pub(super) async fn prepare(
    settings: &Settings,
    mode: Mode,
    store: &Store,
    database: &DatabaseUrl,
    locks: &Locks,
) -> anyhow::Result<()> {
    let tables = if settings.migrates() {
        store.migrate().await
    } else {
        store.check_schema().await.map(drop)
    };
    tables.with_context(|| format!("the tables of {database} cannot be used"))?;
    if mode == Mode::Service {
        warn_of_forgetfulness(store, database).await;
    }
    // Row locks need no lock nodes, and the demo has its own record.
    if mode == Mode::Demo || settings.repository == RepositoryKind::RowLock || !locks.knows_nodes()
    {
        return Ok(());
    }
    agree(&settings.nodes()?, store, database).await
}

/// Refuses lock nodes that differ from those of the other instances.
async fn agree(nodes: &[String], store: &Store, database: &DatabaseUrl) -> anyhow::Result<()> {
    let mine = lock_nodes(nodes);
    let agreed = store
        .agree_on_lock_nodes(&mine)
        .await
        .with_context(|| format!("cannot query {database}"))?;
    if agreed == mine {
        return Ok(());
    }
    let reason = format!(
        "the instances on {database} have agreed on other lock nodes. Use their list. To change the list, run \
         `stock locks adopt` with the new REDLOCK_NODES, and restart the instances one after another"
    );
    Err(match nodes {
        [] => SettingsError::NotSet {
            variable: "REDLOCK_NODES",
            reason,
        }
        .into(),
        _ => SettingsError::new(
            "REDLOCK_NODES",
            redlock::node::mask_urls(&nodes.join(",")),
            reason,
        )
        .into(),
    })
}

/// Logs a warning if the database may lose answered changes.
async fn warn_of_forgetfulness(store: &Store, database: &DatabaseUrl) {
    match store.durability_warnings().await {
        Ok(settings) => settings.iter().for_each(|setting| {
            tracing::warn!(%database, "COMMITS ARE NOT DURABLE, answered changes can be lost: {setting}");
        }),
        Err(error) => tracing::warn!(%database, %error, "cannot check whether commits are durable"),
    }
}
