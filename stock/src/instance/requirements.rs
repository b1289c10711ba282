//! The startup checks: the tables must be usable, and the lock nodes must match those of the other
//! instances.

use anyhow::Context;

use super::config::{Config, LockSource, Mode};
use super::lock_nodes::{lock_nodes, lock_nodes_in_other_forms, parsed_lock_nodes};
use crate::error_chain::chain;
use crate::settings::{RepositoryKind, SettingsError};
use crate::store::{DatabaseUrl, Store, StoreError};

/// Creates or updates the tables, or checks them. For a service, also checks the other
/// requirements.
pub(super) async fn prepare_database(config: &Config, store: &Store) -> anyhow::Result<()> {
    let database = &config.database;
    let tables = if config.migrates {
        store.migrate().await
    } else {
        match store.check_schema().await {
            // Accept a read-only database, because its tables are right, and a host that takes
            // writes may appear later.
            Ok(_) | Err(StoreError::ReadOnly(_)) => Ok(()),
            Err(error) => Err(error),
        }
    };
    tables.with_context(|| format!("the tables of {database} cannot be used"))?;
    // Skip the other checks for the demo, because it shares no records with other instances.
    if config.mode == Mode::Demo {
        return Ok(());
    }
    warn_if_not_durable(store, database).await;
    match (config.repository, &config.locks) {
        // Do not compare this instance's lock nodes with the list in the database. `row-lock` uses
        // no lock nodes. If the caller has supplied its own lock manager, the addresses of its
        // nodes are unknown here.
        (RepositoryKind::RowLock, _) | (_, LockSource::Caller(_)) => Ok(()),
        (_, LockSource::None) => warn_if_only_others_use_lock_nodes(store, database).await,
        #[cfg(feature = "service")]
        _ => check_lock_nodes_match(&config.node_urls(), store, database).await,
    }
}

/// Logs a warning if other instances use lock nodes, because this instance has none and so ignores
/// their leases.
async fn warn_if_only_others_use_lock_nodes(
    store: &Store,
    database: &DatabaseUrl,
) -> anyhow::Result<()> {
    let agreed = store.agreed_lock_nodes().await;
    let agreed = agreed.with_context(|| format!("cannot query {database}"))?;
    if agreed.is_some_and(|agreed| agreed != lock_nodes(&[])) {
        tracing::warn!(
            %database,
            "the database has been used with lock nodes, but this instance has none \
             (REDLOCK_NODES); the stock stays correct, but busy records sell more slowly"
        );
    }
    Ok(())
}

/// Rejects lock nodes that differ from those of the other instances.
async fn check_lock_nodes_match(
    nodes: &[String],
    store: &Store,
    database: &DatabaseUrl,
) -> anyhow::Result<()> {
    let mine = lock_nodes(nodes);
    let agreed = match store.agree_on_lock_nodes(&mine).await {
        // Skip the comparison if the database is read-only and has no list of nodes yet, because it
        // cannot store this list now.
        Err(StoreError::ReadOnly(_)) => return Ok(()),
        agreed => agreed.with_context(|| format!("cannot query {database}"))?,
    };
    let parsed = parsed_lock_nodes(nodes);
    if matches!(
        store.are_parsed_lock_nodes(&agreed, &parsed).await,
        Ok(true)
    ) {
        return Ok(());
    }
    if agreed == mine || lock_nodes_in_other_forms(nodes).contains(&agreed) {
        // Ignore a failure, as on a read-only database, because the next start tries again.
        let _ = store.note_parsed_lock_nodes(&agreed, &parsed).await;
        return Ok(());
    }
    let before = if agreed == lock_nodes(&[]) {
        "without REDLOCK_NODES"
    } else {
        "with other lock nodes"
    };
    let reason = format!(
        "{database} was last used {before}; keep that setting. To \
         change the list, run `stock locks adopt` with the new REDLOCK_NODES, then restart any \
         running instances one at a time"
    );
    Err(match nodes {
        [] => SettingsError::not_set("REDLOCK_NODES", reason).into(),
        _ => SettingsError::hidden("REDLOCK_NODES", reason).into(),
    })
}

/// Logs a warning if the database may lose acknowledged changes.
async fn warn_if_not_durable(store: &Store, database: &DatabaseUrl) {
    match store.durability_warnings().await {
        Ok(settings) => settings.iter().for_each(|setting| {
            tracing::warn!(%database, "COMMITS ARE NOT DURABLE, so acknowledged changes can be lost: {setting}");
        }),
        Err(error) => tracing::warn!(%database, error = %chain(&error), "cannot check whether commits are durable"),
    }
}
