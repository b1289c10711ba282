//! `stock reconcile` and `stock residents`: compare resident records with the database, list them,
//! and move them out of Redis.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context;
use clap::{Args, Subcommand};

use super::admin::open_existing_store;
use super::output::print_line;
use super::show_only_settings;
use crate::domain::levels::StockLevels;
use crate::domain::operation::StockKey;
use crate::domain::record::StockRecord;
use crate::instance::{Config, Instance, Mode};
use crate::redis_owner::Purpose;
use crate::repository::Resident;
use crate::repository::resident::Reconciliation;
use crate::settings::{RepositoryKind, Settings};
use crate::store::{MAX_PAGE, PageSize};

/// The prefixes of the settings that these commands use.
pub(super) const SHOWN_FLAG_PREFIXES: &[&str] =
    &["database", "migrate", "no-migrate", "redlock", "redis"];

/// How long to wait for the remaining orders to be written from Redis to the database.
const WRITE_BACK_TIMEOUT: Duration = Duration::from_secs(30);

/// How many records share their round trips.
const RECORDS_PER_BATCH: usize = 500;

/// Lists resident records where Redis and the database disagree (STOCK_REPOSITORY=resident).
///
/// Writes any waiting orders to the database first, and also lists accepted orders that the
/// database later rejected. It is safe to run while instances are selling. The exit status is 1 if
/// a record disagrees or an order was rejected.
///
/// To compare records with their log and their holds, run `stock check`.
#[derive(Debug, Args)]
pub(crate) struct Reconcile {
    #[command(flatten)]
    pub(crate) settings: Settings,
}

/// Resident records.
#[derive(Debug, Subcommand)]
pub(crate) enum Residents {
    /// Lists resident records, and any accepted orders that the database later rejected.
    ///
    /// The exit status is 1 if the database rejected any order.
    #[command(mut_args = show_only_settings(SHOWN_FLAG_PREFIXES))]
    List {
        #[command(flatten)]
        settings: Settings,
    },
    /// Moves resident records from Redis back to the database, so that you can change
    /// STOCK_REPOSITORY.
    ///
    /// Stop all instances first, because an instance that is still selling a record makes it
    /// resident again.
    #[command(mut_args = show_only_settings(SHOWN_FLAG_PREFIXES))]
    Release {
        /// Records to move, as VARIANT/WAREHOUSE [default: all].
        #[arg(value_name = "RECORD")]
        records: Vec<StockKey>,
        /// Also move records that are missing from this Redis. Their pending orders are lost.
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        settings: Settings,
    },
}

impl Residents {
    pub(crate) fn settings(&self) -> &Settings {
        let (Self::List { settings } | Self::Release { settings, .. }) = self;
        settings
    }

    /// `stock residents …`.
    pub(crate) async fn run(&self, settings: &Settings) -> anyhow::Result<ExitCode> {
        let instance = open_instance(settings, Purpose::Resident).await?;
        let status = match self {
            Self::List { .. } => list(&instance).await,
            Self::Release { records, force, .. } => release(&instance, records, *force).await,
        };
        instance.close(WRITE_BACK_TIMEOUT).await;
        status
    }
}

/// `stock reconcile`.
pub(crate) async fn reconcile(settings: &Settings) -> anyhow::Result<ExitCode> {
    let instance = open_instance(settings, Purpose::Reconciliation).await?;
    let comparison = compare_redis_with_database(&instance).await;
    instance.close(WRITE_BACK_TIMEOUT).await;
    let Comparison {
        agree,
        disagree,
        refused,
    } = comparison?;
    print_line(format_args!(
        "{agree} resident records agree, {disagree} do not"
    ))?;
    if refused > 0 {
        print_line(format_args!(
            "the database rejected {refused} accepted orders. Settle them with the customers, then \
             delete the stream: redis-cli DEL product_stock:resident:refused"
        ))?;
    }
    print_line(
        "this command only compares Redis with the database; `stock check` compares records with \
         their log and holds",
    )?;
    Ok(if disagree == 0 && refused == 0 {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

/// How many records agree, how many do not, and how many orders the database has rejected.
#[derive(Default)]
struct Comparison {
    agree: u64,
    disagree: u64,
    refused: usize,
}

/// Compares all resident records, and prints what is wrong.
async fn compare_redis_with_database(instance: &Instance) -> anyhow::Result<Comparison> {
    let resident = resident_repository(instance)?;
    resident.wait_for_write_back(WRITE_BACK_TIMEOUT).await?;
    let mut comparison = Comparison::default();
    for keys in resident_keys(instance).await?.chunks(RECORDS_PER_BATCH) {
        for state in resident.reconcile(keys).await? {
            if state.agrees() {
                comparison.agree += 1;
            } else {
                comparison.disagree += 1;
                let difference = describe_difference(&state);
                print_line(format_args!("{}: {difference}", state.key))?;
            }
        }
    }
    comparison.refused = print_rejected_orders(resident).await?;
    Ok(comparison)
}

async fn list(instance: &Instance) -> anyhow::Result<ExitCode> {
    for record in all_residents(instance).await? {
        print_line(format_args!(
            "{}: version {} is written",
            record.key, record.version
        ))?;
    }
    Ok(
        match print_rejected_orders(resident_repository(instance)?).await? {
            0 => ExitCode::SUCCESS,
            _ => ExitCode::FAILURE,
        },
    )
}

/// Prints the orders that the database has rejected, and returns their number.
async fn print_rejected_orders(resident: &Resident) -> anyhow::Result<usize> {
    let refused = resident.rejected_orders().await?;
    for order in &refused {
        print_line(format_args!(
            "refused: request {}, {}: {}",
            order.request_id, order.order, order.reason
        ))?;
    }
    Ok(refused.len())
}

/// Describes how Redis and the database disagree about a record.
fn describe_difference(state: &Reconciliation) -> String {
    let units = |levels: StockLevels| {
        format!(
            "{} available, {} locked and {} reserved",
            levels.available(),
            levels.locked(),
            levels.reserved()
        )
    };
    match (state.redis, state.database) {
        (None, _) => "Redis does not have this record, or has an outdated copy. Check REDIS_HOST and REDIS_DB. The \
                      next read or order loads the record again"
            .to_owned(),
        (Some((version, _)), None) => {
            format!("Redis has version {version}, which the newest log entries do not explain")
        }
        (Some((version, redis)), Some(database)) if redis != database => {
            format!("at version {version}, Redis has {}, but the database has {}", units(redis), units(database))
        }
        _ => format!("Redis counts {} pending units, but its unwritten orders have {}", state.pending, state.ordered),
    }
}

/// Releases these records, or all if none is named.
async fn release(instance: &Instance, named: &[StockKey], force: bool) -> anyhow::Result<ExitCode> {
    let resident = resident_repository(instance)?;
    let keys = match named {
        [] => resident_keys(instance).await?,
        named => named.to_vec(),
    };
    if !force {
        ensure_resident_in_this_redis(resident, &keys).await?;
    }
    let mut released = 0;
    for keys in keys.chunks(RECORDS_PER_BATCH) {
        released += release_batch(resident, keys).await?;
    }
    print_line(format_args!("{released} records released"))?;
    Ok(ExitCode::SUCCESS)
}

/// Fails if one of these records may be resident in a different Redis, which could still hold
/// waiting orders for it.
async fn ensure_resident_in_this_redis(
    resident: &Resident,
    keys: &[StockKey],
) -> anyhow::Result<()> {
    for keys in keys.chunks(RECORDS_PER_BATCH) {
        if let Some(key) = resident.find_resident_elsewhere_or_lost(keys).await? {
            anyhow::bail!(
                "nothing was released: {key} is resident, but this Redis does not have it, so its \
                 waiting orders would be lost. Use the REDIS_HOST, REDIS_PORT and REDIS_DB of the \
                 instances. If their Redis has lost its data, add --force"
            );
        }
    }
    Ok(())
}

async fn resident_keys(instance: &Instance) -> anyhow::Result<Vec<StockKey>> {
    let records = all_residents(instance).await?;
    Ok(records.iter().map(|record| record.key).collect())
}

/// Returns how many records were resident. If the batch fails, releases one record after another,
/// so that the error names the one that is at fault.
async fn release_batch(resident: &Resident, keys: &[StockKey]) -> anyhow::Result<usize> {
    if let Ok(released) = resident.release(keys).await {
        return Ok(released);
    }
    let mut released = 0;
    for &key in keys {
        let result = resident.release(&[key]).await;
        released += result.with_context(|| key.to_string())?;
    }
    Ok(released)
}

/// Reads all resident records from the database.
async fn all_residents(instance: &Instance) -> anyhow::Result<Vec<StockRecord>> {
    let mut records = Vec::new();
    let mut after = None;
    loop {
        let page = instance
            .store()
            .residents(after, PageSize::clamped(MAX_PAGE))
            .await?;
        records.extend(page.items.iter().map(|row| row.record));
        after = page.next;
        if after.is_none() {
            return Ok(records);
        }
    }
}

async fn open_instance(settings: &Settings, resident_purpose: Purpose) -> anyhow::Result<Instance> {
    let settings = Settings {
        repository: RepositoryKind::Resident,
        ..settings.clone()
    };
    let config = Config {
        resident_purpose,
        trusts_redis: true,
        ..Config::from_settings(&settings, Mode::Service)?
    };
    ensure_shop_exists(&settings).await?;
    Instance::open_with_config(&config).await
}

/// Keeps an instance from creating a database, which would reject every waiting order.
async fn ensure_shop_exists(settings: &Settings) -> anyhow::Result<()> {
    let (url, store) = open_existing_store(settings).await?;
    let schema = store.schema_version().await;
    store.close().await;
    anyhow::ensure!(
        schema.with_context(|| url.to_string())? > 0,
        "{url} has no stock tables; use the DATABASE_URL of the instances"
    );
    Ok(())
}

fn resident_repository(instance: &Instance) -> anyhow::Result<&Resident> {
    instance
        .resident()
        .context("the instance has no resident records")
}
