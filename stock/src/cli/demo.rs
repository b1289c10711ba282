//! `stock demo`: simulated buyers, first without a lock and then with it, while lock nodes fail.
//!
//! The demo compares what buyers were told with the database. So it notices units that were sold twice or lost.

mod buyer;
mod nodes;
mod report;
mod sale;
mod screen;
mod tally;
mod unguarded;

use std::convert::Infallible;
use std::io::IsTerminal as _;
use std::net::SocketAddr;
use std::process::{Command, ExitCode, Stdio};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use serde_json::json;
use tempfile::TempDir;
use tokio_util::sync::CancellationToken;

use self::nodes::Nodes;
use self::report::{Report, SaleResult};
use self::sale::Sale;
use self::screen::Screen;
use self::unguarded::Unguarded;
use super::output::say;
use super::serve::LAST_STEPS;
use super::signals::Signals;
use crate::instance::{Instance, Mode};
use crate::metrics;
use crate::service::{BoundListener, Service};
use crate::settings::{RepositoryKind, Secret, Settings, Tokens};

/// How many seconds visitors have to open the control room.
const OPENING: u64 = 5;

/// How long the sale with locks lasts if there is no terminal for Ctrl-C, in seconds.
const UNATTENDED: u64 = 10;

/// Units for each buyer. They are sold out after some seconds.
const UNITS_PER_BUYER: u64 = 5;

/// How long the sale without a lock lasts at most.
const FIRST_AT_MOST: Duration = Duration::from_secs(15);

/// How often the figures are updated. The control room shows each update within a second.
const TICK: Duration = Duration::from_millis(800);

/// Simulates a flash sale and checks that nothing was oversold.
///
/// First a few units are sold without a lock, to show what happens then. The second sale has locks, while lock nodes
/// fail. Open the address that is printed to watch, and to freeze and kill lock nodes. The demo ignores STOCK_BIND.
///
/// Nothing has to be installed. If DATABASE_URL and REDLOCK_NODES are set, the demo uses this database and these lock
/// nodes. It leaves two records and their log in the database.
///
/// The exit status is 1 if the sale with locks oversold, or if the database disagrees with what buyers were told.
#[derive(Debug, Args)]
pub(crate) struct Demo {
    /// Seconds until the sale with locks ends, 1 to 3600 [default: until Ctrl-C; 10 without a terminal]
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=3600))]
    seconds: Option<u64>,
    /// Number of buyers, 1 to 1000
    #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u64).range(1..=1000))]
    buyers: u64,
    /// Number of units in stock, 1 to 1000000000. When they are sold out, as many arrive again [default: 5 for each buyer]
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=1_000_000_000))]
    stock: Option<u64>,
    /// Locking strategy: redlock, row-lock, or resident (needs REDIS_HOST) [default: STOCK_REPOSITORY, or redlock]
    #[arg(long)]
    repository: Option<RepositoryKind>,
    /// Address and port of the control room. Tokens then count as for `stock serve`: addresses other than loopback need one [default: 127.0.0.1:8080, or a free port if that is taken]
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
    /// If the sale with locks cannot begin: an invalid setting, an unreachable database, too few lock nodes that vote,
    /// or an earlier Ctrl-C.
    pub(crate) async fn run(&self, settings: Settings) -> anyhow::Result<ExitCode> {
        let stop = stop()?;
        let settings = Settings {
            repository: self.repository.unwrap_or(settings.repository),
            ..settings
        };
        let stage = tokio::select! {
            stage = Stage::open(&settings, self.bind) => stage?,
            () = stop.cancelled() => anyhow::bail!("stopped before the sale began"),
        };
        let report = stage.play(self, &stop).await;
        if let Ok(report) = &report {
            stage
                .service
                .show(json!({ "text": report.verdict(), "is_over": true, "sales": report.sales() }))
                .await;
        }
        stage.close().await;
        let report = report?;
        say(&report)?;
        Ok(if report.is_right() {
            ExitCode::SUCCESS
        } else {
            ExitCode::FAILURE
        })
    }
}

/// Cancelled by Ctrl-C or SIGTERM. The second one ends the program at once.
fn stop() -> anyhow::Result<CancellationToken> {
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

/// What both sales share.
struct Stage {
    instance: Arc<Instance>,
    service: Service,
    screen: Screen,
    /// The folder of the SQLite file, removed at the end.
    _folder: Option<TempDir>,
}

impl Stage {
    async fn open(settings: &Settings, bind: Option<SocketAddr>) -> anyhow::Result<Self> {
        metrics::install();
        let (database_url, folder) = database(settings)?;
        let settings = Settings {
            database_url,
            migrate: true,
            no_migrate: false,
            ..settings.clone()
        };
        let listener = listen(settings.clone(), bind).await?;
        let instance = Arc::new(Instance::open(&settings, Mode::Demo).await?);
        let service = listener.open(instance.clone(), Mode::Demo);
        Ok(Self {
            instance,
            service,
            screen: Screen::new(),
            _folder: folder,
        })
    }

    async fn play(&self, demo: &Demo, stop: &CancellationToken) -> anyhow::Result<Report> {
        let nodes = (self.instance.kind() == RepositoryKind::Redlock)
            .then(|| Nodes::new(&self.service, self.instance.locks(), &self.screen));
        if let Some(nodes) = &nodes {
            nodes.check().await?;
        }
        let stopped = || anyhow::anyhow!("stopped before the sale with locks began");
        stop.run_until_cancelled(self.announce(demo.open))
            .await
            .ok_or_else(stopped)?;

        let unguarded = Arc::new(Unguarded::new(self.instance.store().clone()));
        let first = Sale::open("Without a lock", unguarded, UNITS_PER_BUYER * demo.buyers).await?;
        let text = "First without a lock: buyers overwrite each other's changes, so the database shows too many units.";
        let sales = [&first];
        self.screen.say(text);
        let end = async {
            tokio::select! {
                () = first.sold_out() => {}
                () = tokio::time::sleep(FIRST_AT_MOST) => {}
                () = stop.cancelled() => {}
                never = self.tell(text, &sales) => match never {},
            }
        };
        first
            .hold(demo.buyers, None, self.service.requests(), end)
            .await;
        let without = SaleResult::of(&first, &self.instance).await;
        self.screen.say(&without.summary());

        if let Some(nodes) = &nodes {
            stop.run_until_cancelled(nodes.ready())
                .await
                .ok_or_else(stopped)??;
        }
        anyhow::ensure!(!stop.is_cancelled(), stopped());
        let units = demo.stock.unwrap_or(UNITS_PER_BUYER * demo.buyers);
        let second = Sale::open("With locks", self.instance.repository().clone(), units).await?;
        let seconds = demo
            .seconds
            .or((!std::io::stdin().is_terminal()).then_some(UNATTENDED));
        self.screen.say(&match seconds {
            Some(seconds) => format!(
                "The second sale has {}, and ends after {seconds} s.",
                self.guard()
            ),
            None => format!("The second sale has {}. Ctrl-C ends it.", self.guard()),
        });
        let text = format!("Now with {}.", self.guard());
        let sales = [&first, &second];
        let end = async {
            tokio::select! {
                () = time_up(seconds) => {}
                () = stop.cancelled() => {}
                never = self.tell(&text, &sales) => match never {},
                never = fail(nodes.as_ref()) => match never {},
            }
        };
        second
            .hold(demo.buyers, Some(units), self.service.requests(), end)
            .await;
        let node_failures = nodes.map(|nodes| nodes.failures());
        Ok(Report {
            without,
            with: SaleResult::of(&second, &self.instance).await,
            node_failures,
        })
    }

    /// Gives visitors time to open the control room, if there is a terminal.
    async fn announce(&self, opens: bool) {
        let url = self.service.url();
        if opens && let Err(error) = browse(url) {
            self.screen
                .say(&format!("No browser could be opened: {error}"));
        }
        if !self.screen.is_terminal() {
            return self.screen.say(&format!("Control room: {url}"));
        }
        let countdown = async {
            for left in (1..=OPENING).rev() {
                self.screen.show(&format!(
                    "Open {url} now; the sale starts in {left} s (Enter: at once)"
                ));
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        };
        tokio::select! {
            () = countdown => {}
            () = screen::enter() => {}
        }
        self.screen.say(&format!("Control room: {url}"));
    }

    /// Shows the figures, on the terminal and in the control room.
    async fn tell(&self, text: &str, sales: &[&Sale]) -> Infallible {
        let mut units = None;
        loop {
            let told: Vec<_> = sales.iter().map(|sale| sale.figures()).collect();
            self.service
                .show(json!({ "text": text, "is_over": false, "sales": told }))
                .await;
            if let Some(now) = told.last() {
                if units.is_some_and(|units| units < now.units) {
                    self.screen.say("Sold out. More units have arrived.");
                }
                units = Some(now.units);
                self.screen.show(&now.to_string());
            }
            tokio::time::sleep(TICK).await;
        }
    }

    /// Names the protection of the second sale.
    fn guard(&self) -> String {
        let locks = self.instance.locks();
        match self.instance.kind() {
            RepositoryKind::RowLock => "row locks".to_owned(),
            RepositoryKind::Resident => "its stock in Redis".to_owned(),
            RepositoryKind::Redlock if locks.local.is_empty() => {
                format!("locks on {} nodes", locks.redlock.node_status().len())
            }
            RepositoryKind::Redlock => format!(
                "locks on {} nodes, which fail now and then",
                locks.local.len()
            ),
        }
    }

    async fn close(self) {
        self.service.close().await;
        self.instance.close(LAST_STEPS).await;
    }
}

/// Listens on the given address, or else on this machine only, where the page needs no token.
async fn listen(mut settings: Settings, bind: Option<SocketAddr>) -> anyhow::Result<BoundListener> {
    if let Some(bind) = bind {
        let settings = Settings { bind, ..settings };
        return BoundListener::with_tokens(&settings, &Tokens::from_env()).await;
    }
    settings.api_token = None;
    settings.bind = ([127, 0, 0, 1], 8080).into();
    if let Ok(listener) = BoundListener::take(&settings).await {
        return Ok(listener);
    }
    settings.bind.set_port(0);
    BoundListener::take(&settings).await
}

/// Makes lock nodes fail during the sale, if there are any.
async fn fail(nodes: Option<&Nodes<'_>>) -> Infallible {
    match nodes {
        Some(nodes) => tokio::select! {
            never = nodes.fail() => never,
            never = nodes.tell() => never,
        },
        None => std::future::pending().await,
    }
}

async fn time_up(seconds: Option<u64>) {
    match seconds {
        Some(seconds) => tokio::time::sleep(Duration::from_secs(seconds)).await,
        None => std::future::pending().await,
    }
}

/// The configured database, or a new SQLite file in a temporary folder.
fn database(settings: &Settings) -> anyhow::Result<(Option<Secret>, Option<TempDir>)> {
    if settings.database_url.is_some() {
        return Ok((settings.database_url.clone(), None));
    }
    let folder = TempDir::with_prefix("stock-demo-").context("no temporary folder can be made")?;
    let url = format!("sqlite:{}", folder.path().join("stock.db").display());
    Ok((Some(url.into()), Some(folder)))
}

/// Opens a page in the default browser.
fn browse(url: &str) -> std::io::Result<()> {
    let program = if cfg!(target_os = "macos") {
        "open"
    } else if cfg!(windows) {
        "explorer"
    } else {
        "xdg-open"
    };
    let mut command = Command::new(program);
    command
        .arg(url)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .map(drop)
}
