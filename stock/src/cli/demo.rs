//! `stock demo`: a flash sale, first unprotected and then on three instances, while lock nodes and
//! instances fail.
//!
//! The demo compares what buyers were told with the database. So it notices units that were sold
//! twice or lost.
//!
//! Reading order: `scenario`, `unprotected`, `sale`, `buyer`, `instances` and `seller`, `crashes`
//! and `nodes`, `report`.

mod buyer;
mod crashes;
mod instances;
mod item;
mod nodes;
mod report;
mod sale;
mod scenario;
mod screen;
mod seller;
mod tally;
mod unprotected;

use std::io::IsTerminal as _;
use std::net::SocketAddr;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use serde_json::json;
use tempfile::TempDir;
use tokio_util::sync::CancellationToken;

use self::instances::Instances;
use self::scenario::Scenario;
use self::screen::{Screen, TERMINAL_WIDTH};
use super::on_heap;
use super::output::print_line;
use super::serve::CLOSE_TIMEOUT;
use super::signals::Signals;
use crate::instance::{Instance, Mode};
use crate::metrics;
use crate::service::{BoundListener, Service};
use crate::settings::{
    RepositoryKind, Secret, ServiceSettings, Settings, SettingsError, Tokens, number_parser,
    parse_repository, seconds_parser,
};
use crate::store::{self, DatabaseUrl};

/// Simulates a flash sale and checks that nothing was oversold.
///
/// The demo first sells one item without protection, to show how a shop oversells. Then three
/// instances sell more items, each with the same stock, while lock nodes and instances fail. Open
/// the printed address to watch the sale and cause failures yourself. The demo ignores STOCK_BIND.
///
/// You do not need to install anything. If DATABASE_URL and REDLOCK_NODES are set, the demo uses
/// that database and those lock nodes. It leaves up to 100 records and their orders in the
/// database, with SKUs that start with DEMO-, and refuses a database with any other records.
///
/// The exit status is 1 if the protected sale oversold or exceeded the per-customer limit, or if
/// the database disagrees with what buyers were told.
#[derive(Debug, Args)]
pub(crate) struct Demo {
    /// Duration of the protected sale, 1 to 3600 seconds [default: until Ctrl-C; 10 without a
    /// terminal]
    #[arg(long, value_parser = seconds_parser(1..=3_600))]
    seconds: Option<Duration>,
    /// Number of concurrent buyers, 1 to 1000
    #[arg(long, default_value_t = 256, value_parser = number_parser(1..=1_000_u64))]
    buyers: u64,
    /// Units of each item, 1 to 1000000000. When one item sells out, the next goes on sale
    #[arg(long, default_value_t = 10_000, value_parser = number_parser(1..=1_000_000_000_u64))]
    stock: u64,
    /// Locking strategy: redlock, row-lock, or resident (needs REDIS_HOST) [default:
    /// STOCK_REPOSITORY, or redlock]
    #[arg(long, value_parser = parse_repository)]
    repository: Option<RepositoryKind>,
    /// Address and port of the control room. If given, tokens apply as in `stock serve`, so
    /// non-loopback addresses require one [default: 127.0.0.1:8080, or a free port if that is
    /// taken]
    #[arg(long, value_name = "ADDRESS:PORT")]
    bind: Option<SocketAddr>,
    /// Open the control room in a browser
    #[arg(long)]
    open: bool,
}

impl Demo {
    /// Runs both sales, and prints the report.
    ///
    /// # Errors
    ///
    /// If the protected sale cannot start, because a setting is invalid, the database is
    /// unreachable, too few lock nodes vote, or the user pressed Ctrl-C first.
    pub(crate) async fn run(&self, settings: Settings) -> anyhow::Result<ExitCode> {
        let stop = token_cancelled_on_signal()?;
        // Without a configured database, `folder` is the temporary folder of a new SQLite file.
        // Keep it until the demo ends, because dropping it deletes the folder.
        let (database_url, folder) = configured_or_temporary_database(&settings)?;
        let settings = Settings {
            database_url,
            repository: self.repository.unwrap_or(settings.repository),
            migrate: true,
            no_migrate: false,
            ..settings
        };
        let opened = stop
            .run_until_cancelled(on_heap(|| self.start_service_and_instances(settings)))
            .await;
        let (service, instances) =
            opened.context("the demo was stopped before the sale started")??;
        // In a configured database, give the demo's SKUs a random prefix, so that they do not
        // collide with the records of an earlier demo. A temporary database is
        // empty, and needs no prefix.
        let prefix = match folder {
            Some(_) => String::new(),
            None => format!("DEMO-{:06X}-", rand::random_range(0..1_u32 << 24)),
        };
        let screen = Screen::new()?;
        let scenario = Scenario {
            demo: self,
            service: &service,
            instances: instances.clone(),
            screen: &screen,
            prefix: &prefix,
            stop: &stop,
        };
        let report = on_heap(|| scenario.run()).await;
        if let Ok(report) = &report {
            let end = json!({ "text": report.conclusion(), "is_over": true, "sales": report.unprotected_and_last_figures() });
            service.show(end).await;
        }
        instances.close().await;
        let instance = service.inventory().instance().clone();
        service.close().await;
        instance.close(CLOSE_TIMEOUT).await;
        screen.remove_status_line();
        let report = report?;
        // Keep each sentence on one line in a pipe or a file, so that `grep` finds it.
        let is_terminal = std::io::stdout().is_terminal();
        let width = if is_terminal {
            TERMINAL_WIDTH
        } else {
            usize::MAX
        };
        print_line(report.render(width))?;
        Ok(if report.is_correct() {
            ExitCode::SUCCESS
        } else {
            ExitCode::FAILURE
        })
    }

    /// Starts the service that hosts the control room, and the instances that take orders.
    async fn start_service_and_instances(
        &self,
        settings: Settings,
    ) -> anyhow::Result<(Service, Arc<Instances>)> {
        metrics::install();
        refuse_database_of_shop(&settings.database()?).await?;
        let listener = listen(settings.clone(), self.bind)?;
        let instance = Arc::new(Instance::open(&settings, Mode::Demo).await?);
        let service = listener.open(instance.clone(), Mode::Demo);
        let instances = Instances::open(settings, instance).await?;
        Ok((service, Arc::new(instances)))
    }
}

/// Fails if the database has records that no demo has created, because records cannot be deleted.
async fn refuse_database_of_shop(url: &DatabaseUrl) -> anyhow::Result<()> {
    let store = store::open(url)
        .await
        .with_context(|| format!("{url} cannot be opened"))?;
    let is_shop = store.has_records_except_skus_like("DEMO-______-%").await;
    store.close().await;
    if is_shop.with_context(|| format!("cannot query {url}"))? {
        let reason = "the database has other records, and the demo's could never be deleted from it; \
            unset the variable, or name an empty database";
        return Err(SettingsError::new("DATABASE_URL", url, reason).into());
    }
    Ok(())
}

/// Returns a token that Ctrl-C or SIGTERM cancels. A second signal exits the program immediately.
fn token_cancelled_on_signal() -> anyhow::Result<CancellationToken> {
    let mut signals = Signals::listen()?;
    let stop = CancellationToken::new();
    let stopped = stop.clone();
    tokio::spawn(async move {
        signals.next().await;
        stopped.cancel();
        signals.next().await;
        std::process::exit(1);
    });
    Ok(stop)
}

/// Listens on `bind` if it is set. Otherwise listens on the loopback address only, where the page
/// needs no token.
fn listen(mut settings: Settings, bind: Option<SocketAddr>) -> anyhow::Result<BoundListener> {
    if let Some(bind) = bind {
        let settings = Settings { bind, ..settings };
        return BoundListener::bind(
            ServiceSettings::new(settings, Tokens::from_env()),
            Mode::Demo,
        );
    }
    settings.api_token = None;
    settings.bind = ([127, 0, 0, 1], 8080).into();
    let bind = |settings| {
        BoundListener::bind(
            ServiceSettings::new(settings, Tokens::default()),
            Mode::Demo,
        )
    };
    bind(settings.clone()).or_else(|_| {
        settings.bind.set_port(0);
        bind(settings)
    })
}

/// The configured database, or a new SQLite file in a temporary folder.
fn configured_or_temporary_database(
    settings: &Settings,
) -> anyhow::Result<(Option<Secret>, Option<TempDir>)> {
    if settings.database_url.is_some() {
        return Ok((settings.database_url.clone(), None));
    }
    let folder =
        TempDir::with_prefix("stock-demo-").context("failed to create a temporary folder")?;
    let url = format!("sqlite:{}", folder.path().join("stock.db").display());
    Ok((Some(url.into()), Some(folder)))
}
