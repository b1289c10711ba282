//! The arguments of `cargo bench -p stock -- …`, and the servers for the measurement.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use clap::{Parser, ValueEnum};
use testkit::{RedisServer, SqlServer};

use super::baskets::{History, Shape};
use super::chart;
use super::check::{self, Checked};
use super::contender::Contender;
use super::copy::{self, Copied};
use super::feed;
use super::import::{self, Imported};
use super::plan::Plan;
use super::run::run;
use super::scene::Scene;
use super::sheet::Sheet;

/// Databases to measure on.
#[derive(Debug, Clone, Copy, PartialEq, ValueEnum)]
enum Engine {
    Mariadb,
    Mysql9,
}

/// Compares the speed of the repositories with each other and with plain SQL.
#[derive(Debug, Parser)]
#[command(args_override_self = true)]
struct Arguments {
    /// The databases.
    #[arg(long, value_delimiter = ',', default_values = ["mariadb", "mysql9"])]
    engine: Vec<Engine>,
    /// Use this database instead: a mysql:// or mariadb:// URL. Its commits must be durable, and no service may use it.
    /// The bench creates records in it, and leaves them there with their log.
    #[arg(long, value_name = "URL", conflicts_with = "engine")]
    database: Option<String>,
    /// The contenders.
    #[arg(long, value_delimiter = ',', default_values_t = Contender::value_variants().to_vec())]
    repository: Vec<Contender>,
    /// Another program `stock`, such as the build of a release. It takes part in the scenes over HTTP. A relative path
    /// begins in the folder `stock`.
    #[arg(long, value_name = "PROGRAM", value_parser = existing_path)]
    baseline: Option<PathBuf>,
    /// The order history for the scene shop-history: one order on each line, as the numbers of its articles with spaces
    /// between them. Without it, that scene is left out. A relative path begins in the folder `stock`.
    #[arg(long, value_name = "FILE", value_parser = |path: &str| History::read(path))]
    orders: Option<History>,
    /// The scenes. In a shop, every server is 1 ms away, and 256 buyers lock and pay orders by SKU: shop-hot (one
    /// article), shop-limited (the same with a limit for each customer), shop-sizes (one of 24 articles), shop-cold (one
    /// of 5,000), shop-web (1 to 6 lines of 5,000 articles, by Zipf's law), shop-steady (200 such orders a second),
    /// shop-history (the orders of --orders, 64 buyers), shop-alone (the round trips of one buyer).
    ///
    /// On the loopback: hot (one record), hot-512 (the same, 512 clients), many (200 records), hot-4 (one record, four
    /// instances), alone (one client), burst (redlock and resident), burst-behind (the same, written back afterwards),
    /// http (one record, 256 clients over HTTP), http-sold-out, http-reads.
    #[arg(long, value_name = "NAME", value_delimiter = ',', default_values = Scene::ALL.map(|(name, _)| name))]
    scene: Vec<Scene>,
    /// The numbers of instances in the scenes of a shop, each 1 to 12.
    #[arg(long, value_delimiter = ',', default_values_t = [4], value_parser = clap::value_parser!(u16).range(1..=12))]
    instances: Vec<u16>,
    /// Measures only the change feed, in under a minute for each database. A run of all scenes includes it.
    #[arg(long, conflicts_with_all = ["scene", "repository", "baseline", "orders", "instances", "clients", "rounds", "seconds", "json"])]
    feed: bool,
    /// The number of clients over all instances, 1 to 4096, instead of the scenes' own.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=4096))]
    clients: Option<u16>,
    /// The number of rounds, 1 to 99.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=99))]
    rounds: u16,
    /// The length of each turn in seconds, 1 to 600.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u64).range(1..=600))]
    seconds: u64,
    /// The length of bursts in seconds, 1 to 600.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=600))]
    burst_seconds: u64,
    /// Measures only `stock import`, with 100,000 and 1,000,000 rows on MariaDB. A run of all scenes includes it.
    #[arg(long, conflicts_with_all = ["database", "engine", "scene", "json"])]
    import: bool,
    /// Measures only `stock copy`, with 100,000 and 1,000,000 log entries from SQLite to MariaDB.
    #[arg(long, conflicts_with_all = ["database", "engine", "scene", "json", "import"])]
    copy: bool,
    /// Measures only `stock check`, with 100,000 and 1,000,000 log entries on MariaDB, alone and beside a sale.
    #[arg(long, conflicts_with_all = ["database", "engine", "scene", "json", "import", "copy"])]
    check: bool,
    /// Also writes all figures to this file, as JSON.
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Also draws shop-hot, shop-web and shop-cold into this file, as SVG: on the last database, and with the first number
    /// of instances.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["feed", "import", "copy"])]
    chart: Option<PathBuf>,
    /// Passed by `cargo bench`.
    #[arg(long, hide = true)]
    bench: bool,
}

fn existing_path(path: &str) -> std::io::Result<PathBuf> {
    std::fs::canonicalize(path)
}

/// Runs the bench, and prints the figures.
pub(super) async fn measure() -> anyhow::Result<()> {
    let arguments = Arguments::parse();
    // `cargo test` also runs benches, and must not take minutes.
    if !arguments.bench {
        eprintln!("measures only when started by `cargo bench -p stock`");
        return Ok(());
    }
    if arguments.import {
        return measure_import().await;
    }
    if arguments.copy {
        return measure_copy().await;
    }
    if arguments.check {
        return measure_check().await;
    }
    let mut sheets = Vec::new();
    let (nodes, levels) = tokio::try_join!(RedisServer::fleet(5), RedisServer::start())?;
    let nodes: Vec<_> = nodes.iter().map(RedisServer::url).collect();
    if let Some(database) = &arguments.database {
        sheets.extend(
            arguments
                .run(database.clone(), &nodes, levels.url())
                .await?,
        );
    } else {
        for &engine in &arguments.engine {
            if engine == Engine::Mysql9 && !testkit::containers_available() {
                eprintln!(
                    "MySQL 9 is not measured: it needs a container engine, its image, and \
                     `--features testkit/containers`"
                );
                continue;
            }
            let (_server, database) = start(engine).await?;
            sheets.extend(arguments.run(database, &nodes, levels.url()).await?);
        }
    }
    if let Some(path) = &arguments.json {
        std::fs::write(path, serde_json::to_vec_pretty(&sheets)?)
            .with_context(|| format!("cannot write {}", path.display()))?;
    }
    if let Some((path, sheet)) = arguments.chart.as_ref().zip(sheets.last()) {
        std::fs::write(path, chart::draw(sheet, arguments.instances[0].into())?)
            .with_context(|| format!("cannot write {}", path.display()))?;
    }
    if arguments.includes_import() {
        measure_import().await?;
    }
    Ok(())
}

/// Gives each file a new server, so that neither import finds the rows of the other.
async fn measure_import() -> anyhow::Result<()> {
    let mut figures = Vec::new();
    for rows in import::SIZES {
        let (_server, database) = start(Engine::Mariadb).await?;
        let imported = Imported::measure(&database, rows).await?;
        println!("{imported}");
        figures.push(imported);
    }
    println!("{}", figures[1].compared_with(&figures[0]));
    Ok(())
}

async fn measure_copy() -> anyhow::Result<()> {
    let mut figures = Vec::new();
    for entries in copy::SIZES {
        let (_server, database) = start(Engine::Mariadb).await?;
        let copied = Copied::measure(&database, entries).await?;
        println!("{copied}");
        figures.push(copied);
    }
    println!("{}", figures[1].compared_with(&figures[0]));
    Ok(())
}

async fn measure_check() -> anyhow::Result<()> {
    let mut figures = Vec::new();
    for entries in check::SIZES {
        let (_server, database) = start(Engine::Mariadb).await?;
        let checked = Checked::measure(&database, entries).await?;
        println!("{checked}");
        figures.push(checked);
    }
    println!("{}", figures[1].compared_with(&figures[0]));
    Ok(())
}

impl Arguments {
    fn includes_import(&self) -> bool {
        let has_mariadb = self.database.is_none() && self.engine.contains(&Engine::Mariadb);
        has_mariadb && !self.feed && self.scene.len() == Scene::ALL.len()
    }

    async fn run(
        &self,
        database: String,
        nodes: &[String],
        redis: String,
    ) -> anyhow::Result<Option<Sheet>> {
        if self.scene.len() == Scene::ALL.len() {
            println!(
                "{}",
                feed::run(&database, nodes, 3, Duration::from_secs(3)).await?
            );
        }
        if self.feed {
            return Ok(None);
        }
        let history = self.orders.clone().unwrap_or_default();
        let mut scenes = self.scene.clone();
        if history.is_empty() && scenes.iter().any(|it| it.shape == Shape::History) {
            eprintln!("shop-history is not measured: it needs --orders FILE");
            scenes.retain(|scene| scene.shape != Shape::History);
        }
        let plan = Plan {
            database,
            nodes: nodes.to_vec(),
            redis,
            contenders: self.repository.clone(),
            baseline: self.baseline.clone(),
            instances: self.instances.iter().copied().map(usize::from).collect(),
            history,
            scenes,
            clients: self.clients.map(usize::from),
            rounds: self.rounds.into(),
            measured: Duration::from_secs(self.seconds),
            burst: Duration::from_secs(self.burst_seconds),
        };
        let sheet = run(&plan).await?;
        println!("{sheet}");
        Ok(Some(sheet))
    }
}

/// Starts a server with enough memory for the bench. MySQL has its binary log and TLS, as by default.
/// Returns the URL of its database.
async fn start(engine: Engine) -> anyhow::Result<(SqlServer, String)> {
    let builder = SqlServer::builder().arg("--innodb-buffer-pool-size=1G");
    match engine {
        Engine::Mariadb => {
            let server = builder.arg("--innodb-log-file-size=1G").start().await?;
            let url = server.url("test");
            Ok((server, url))
        }
        Engine::Mysql9 => {
            let server = builder
                .arg("--innodb-redo-log-capacity=1G")
                .arg("--log-bin=binlog")
                .start_container()
                .await?;
            let url = server.direct_url("test").await?;
            Ok((server, url))
        }
    }
}

#[test]
fn the_documented_arguments_are_valid() {
    let runs =
        testkit::documents::Document::read("stock/docs/benchmarks.md").bench_arguments("stock");
    assert!(runs.len() >= 3, "{runs:?}");
    for arguments in runs {
        Arguments::try_parse_from(["stock".to_owned()].into_iter().chain(arguments)).unwrap();
    }
}
