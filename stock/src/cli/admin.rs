//! Commands for the operator of the service: cache, lock nodes, migrations, settings.

use std::env;
use std::sync::Arc;

use anyhow::Context;
use clap::{ArgMatches, Args, Subcommand};
use comfy_table::Table;
use comfy_table::presets::UTF8_FULL_CONDENSED;
use serde_json::json;

use super::command_inventory::SHARED_CACHE_TIMEOUT;
use super::output::print_line;
use super::show_only_settings;
use crate::cache::{self, Cached, Warmed};
use crate::instance::{check_node_urls, lock_nodes, parsed_lock_nodes};
use crate::redis_address::RedisAddress;
use crate::repository::Engine;
use crate::settings::{SettingValue, Settings, SettingsError, WarmEntry, WarmList, setting_values};
use crate::store::url::shown_path;
use crate::store::{self, DatabaseUrl, Store};

#[derive(Debug, Subcommand)]
pub(crate) enum Cache {
    /// Clears every instance's cache, for example after an edit in SQL.
    #[command(mut_args = show_only_settings(&["database-url", "database-password", "no-migrate", "redis"]))]
    Clear(Clear),
    /// Loads records into the shared Redis of the running instances.
    ///
    /// If STOCK_CACHE_WARM is set, each instance does this at startup, and fills its own cache too.
    #[command(mut_args = show_only_settings(&["database-url", "database-password", "redis", "cache-warm"]))]
    Warm(Warm),
}

#[derive(Debug, Args)]
pub(crate) struct Clear {
    /// Also invalidate all change feed cursors. Works without REDIS_HOST.
    #[arg(long)]
    restored: bool,
    #[command(flatten)]
    settings: Settings,
}

#[derive(Debug, Args)]
pub(crate) struct Warm {
    /// Records to load: a SKU for all its warehouses, or the ids VARIANT/WAREHOUSE [default:
    /// STOCK_CACHE_WARM].
    #[arg(value_name = "RECORD")]
    records: Vec<WarmEntry>,
    #[command(flatten)]
    settings: Settings,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Locks {
    /// Adopts REDLOCK_NODES as the new list of lock nodes.
    ///
    /// From then on, instances refuse to start with any other list. Running instances keep their
    /// old list, so restart them one at a time. It is safe to use both lists in the meantime,
    /// because the database checks every change. To give up lock nodes, set REDLOCK_NODES to an
    /// empty value.
    #[command(mut_args = show_only_settings(&["database-url", "database-password", "redlock"]))]
    Adopt(Settings),
}

/// Creates or updates the database tables.
#[derive(Debug, Args)]
pub(crate) struct Migrate {
    #[command(flatten)]
    pub(crate) settings: Settings,
}

impl Cache {
    pub(crate) fn settings(&self) -> &Settings {
        match self {
            Self::Clear(Clear { settings, .. }) | Self::Warm(Warm { settings, .. }) => settings,
        }
    }

    pub(crate) async fn run(&self, settings: &Settings) -> anyhow::Result<()> {
        let address = settings.redis()?;
        if let Self::Clear(Clear { restored: true, .. }) = self {
            invalidate_change_feed_cursors(settings).await?;
            if address.is_none() {
                return Ok(());
            }
        }
        let missing =
            || SettingsError::not_set("REDIS_HOST", "expected the host name of the shared cache");
        let address = address.ok_or_else(missing)?;
        match self {
            Self::Clear(_) => clear_shared_cache(&address).await?,
            Self::Warm(Warm { records, .. }) => {
                let list = if records.is_empty() {
                    settings.warm_list()?
                } else {
                    records.iter().cloned().collect()
                };
                let Warmed {
                    redis,
                    database,
                    missing,
                } = warm_cache(settings, &address, &list).await?;
                print_line(format_args!(
                    "{database} records loaded into {address}, {redis} were already there, \
                     {missing} do not exist"
                ))?;
            }
        }
        Ok(())
    }
}

async fn clear_shared_cache(address: &RedisAddress) -> anyhow::Result<()> {
    let cleared = cache::clear(address).await;
    let (generation, removed) = cleared.with_context(|| address.to_string())?;
    print_line(format_args!(
        "{removed} records removed from the cache, generation {generation} begins"
    ))
}

async fn invalidate_change_feed_cursors(settings: &Settings) -> anyhow::Result<()> {
    let (url, store) = open_existing_store(settings).await?;
    let schema = store.schema_version().await;
    anyhow::ensure!(
        schema.with_context(|| url.to_string())? > 0,
        "{url} has no stock tables, so no backup was restored there; load the backup before you \
         start an instance"
    );
    // Migrate the tables first, because the restored backup may come from an older version.
    if settings.migrates() {
        store.migrate().await.with_context(|| url.to_string())?;
    }
    store
        .invalidate_cursors()
        .await
        .with_context(|| url.to_string())?;
    store.close().await;
    print_line(format_args!(
        "consumers of the change feed of {url} will get 410, and must start over"
    ))?;
    Ok(())
}

/// Loads the records into the shared Redis by reading them through a temporary cache.
async fn warm_cache(
    settings: &Settings,
    address: &RedisAddress,
    list: &WarmList,
) -> anyhow::Result<Warmed> {
    let (url, store) = open_existing_store(settings).await?;
    let cache_settings = cache::Settings {
        redis: Some(address.clone()),
        ..cache::Settings::default()
    };
    let cache = Cached::new(Arc::new(Engine::row_lock(store.clone())), &cache_settings);
    anyhow::ensure!(
        cache.connected(SHARED_CACHE_TIMEOUT).await,
        "{address} does not respond, or another database is using it"
    );
    let warmed = cache
        .warm_list(list)
        .await
        .with_context(|| url.to_string())?;
    anyhow::ensure!(
        cache.flush(SHARED_CACHE_TIMEOUT).await,
        "failed to write the records to {address}"
    );
    store.close().await;
    Ok(warmed)
}

impl Locks {
    pub(crate) fn settings(&self) -> &Settings {
        let Self::Adopt(settings) = self;
        settings
    }

    pub(crate) async fn run(&self, settings: &Settings) -> anyhow::Result<()> {
        let is_file = matches!(settings.database()?, DatabaseUrl::Sqlite(_));
        let nodes = settings.nodes()?;
        // Look at the variable itself, because the settings treat an empty one as unset.
        let is_set = settings.redlock_nodes.is_some() || env::var_os("REDLOCK_NODES").is_some();
        if !is_file && !is_set {
            return Err(SettingsError::not_set(
                "REDLOCK_NODES",
                "expected the URLs of the new lock nodes, or an empty value for none",
            )
            .into());
        }
        if !nodes.is_empty() {
            // No instance could start if an invalid list were stored.
            check_node_urls(&nodes, settings.redlock_restart_guard)?;
        }
        let (url, store) = open_existing_store(settings).await?;
        let adopted = lock_nodes(&nodes);
        store
            .adopt_lock_nodes(&adopted)
            .await
            .with_context(|| url.to_string())?;
        // Ignore a failure, because the first instance records the same.
        let _ = store
            .note_parsed_lock_nodes(&adopted, &parsed_lock_nodes(&nodes))
            .await;
        store.close().await;
        match nodes.len() {
            0 => print_line(format_args!(
                "{url} now has no lock nodes, because REDLOCK_NODES names none. Instances that list \
                 any will refuse to start. If that is a mistake, run this command again with their \
                 list"
            ))?,
            1 => print_line(format_args!("1 lock node adopted for {url}"))?,
            nodes => print_line(format_args!("{nodes} lock nodes adopted for {url}"))?,
        }
        print_line(
            "running instances keep their old lock nodes: restart them one after another with the \
             new list",
        )?;
        Ok(())
    }
}

/// `stock migrate`: creates or updates the tables.
pub(crate) async fn migrate(settings: &Settings) -> anyhow::Result<()> {
    let (url, store) = open_store(settings).await?;
    store.migrate().await.with_context(|| url.to_string())?;
    store.close().await;
    print_line(format_args!("{url} is up to date"))?;
    Ok(())
}

/// `stock config`: prints every setting with its value and source. Secrets are masked.
pub(crate) fn print_config(matches: &ArgMatches, as_json: bool) -> anyhow::Result<()> {
    let settings = setting_values(matches);
    if as_json {
        let settings = settings.iter().map(|shown| {
            let SettingValue { variable, flag, value, source } = shown;
            json!({ "name": variable, "flag": flag, "value": value, "source": source, "from": describe_setting_source(shown) })
        });
        return print_line(serde_json::to_string_pretty(&settings.collect::<Vec<_>>())?);
    }
    let mut table = Table::new();
    table
        .load_style(UTF8_FULL_CONDENSED)
        .set_header(["setting", "value", "from"]);
    for shown in &settings {
        let value = shown.value.clone().unwrap_or_else(|| "-".to_owned());
        table.add_row([
            shown.variable.clone(),
            value,
            describe_setting_source(shown),
        ]);
    }
    print_line(table)
}

/// The source of a value: `flag --bind`, `env STOCK_BIND`, or `default`.
fn describe_setting_source(shown: &SettingValue) -> String {
    match shown.source {
        "flag" => format!("flag {}", shown.flag),
        "env" => format!("env {}", shown.variable),
        source => source.to_owned(),
    }
}

/// Opens the database, but does not create a missing SQLite file.
pub(super) async fn open_existing_store(
    settings: &Settings,
) -> anyhow::Result<(DatabaseUrl, Arc<Store>)> {
    if let DatabaseUrl::Sqlite(file) = settings.database()?
        && matches!(file.path.try_exists(), Ok(false))
    {
        anyhow::bail!(
            "{} does not exist; set DATABASE_URL, or run `stock migrate` to create it",
            shown_path(&file.path)
        );
    }
    open_store(settings).await
}

async fn open_store(settings: &Settings) -> anyhow::Result<(DatabaseUrl, Arc<Store>)> {
    let url = settings.database()?;
    let store = store::open(&url)
        .await
        .with_context(|| format!("{url} cannot be opened"))?;
    Ok((url, store))
}
