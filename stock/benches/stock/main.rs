//! Compares the speed of the repositories, in one run on one database.
//!
//! `cargo bench -p stock` starts its own servers: MariaDB, MySQL 9 if containers are available, and five Redis servers
//! as lock nodes. `--database URL` uses another database. Choose scenes with
//! `cargo bench -p stock -- --scene hot --rounds 3`. `--help` lists all options.
//!
//! Clients are tasks that call a repository in an instance, and ask again as soon as they are answered. Each request
//! has its own id. Instances are processes: this program started again, with its orders on standard input. Contenders
//! take turns in each round. Figures are medians of the rounds, and a ratio is the median of the rounds' ratios. So a
//! disturbance affects both sides of a ratio. After every turn the levels are compared with the log, and the log with
//! the answers.
//!
//! For comparison there is plain SQL: one conditional `UPDATE` with a log row in a transaction
//! ([`Contender::Conditional`]), and a row for each unit ([`Contender::UnitRows`]).

#![cfg_attr(
    test,
    allow(
        dead_code,
        unused_imports,
        reason = "its own tests run in tests/system/bench.rs"
    )
)]

mod arguments;
mod child;
mod conditional;
mod contender;
mod count;
mod database;
pub(crate) mod feed;
mod import;
mod instance;
mod orders;
mod over_http;
mod ratio;
mod sheet;
mod times;
mod turn;
mod unit_rows;

use std::time::Duration;

use stock::settings::RestartGuard;

pub(crate) use self::child::INSTANCE;
pub(crate) use self::contender::Contender;
pub(crate) use self::import::Imported;
pub(crate) use self::instance::serve;
pub(crate) use self::orders::Scene;
pub(crate) use self::sheet::Sheet;

use self::database::Database;
use self::turn::Turn;

/// The plan of a run.
#[derive(Debug, Clone)]
pub(crate) struct Plan {
    /// The URL of a MySQL or MariaDB database. Records are created in it, and stay there.
    pub(crate) database: String,
    /// The URLs of the lock nodes, for contenders that take leases.
    pub(crate) nodes: Vec<String>,
    /// The URL of the Redis for resident records.
    pub(crate) redis: Option<String>,
    /// Whether restarted lock nodes vote at once.
    pub(crate) restart_guard: RestartGuard,
    /// The contenders.
    pub(crate) contenders: Vec<Contender>,
    /// The scenes.
    pub(crate) scenes: Vec<Scene>,
    /// The number of clients over all instances, if it replaces that of the scenes.
    pub(crate) clients: Option<usize>,
    /// The number of rounds.
    pub(crate) rounds: usize,
    /// The length of each turn, after the warm-up.
    pub(crate) measured: Duration,
    /// The length of bursts.
    pub(crate) burst: Duration,
}

/// The usual length of bursts.
pub(crate) const BURST: Duration = Duration::from_secs(10);

/// The warm-up before each turn.
const WARM_UP: Duration = Duration::from_millis(700);

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    if std::env::var_os(INSTANCE).is_some() {
        return serve().await;
    }
    arguments::measure().await
}

/// Runs all scenes, with progress on standard error. Returns the figures.
///
/// # Errors
///
/// A missing database, or one without durable commits. An instance that fails. Levels that the log does not explain.
///
/// # Cancel safety
///
/// If it is dropped, it kills its instances. The records stay.
pub(crate) async fn run(plan: &Plan) -> anyhow::Result<Sheet> {
    let database = Database::open(&plan.database).await?;
    let server = database.check_durable().await?;
    let mut sheet = Sheet::new(server, plan);
    for &scene in &plan.scenes {
        for round in 1..=plan.rounds {
            for &contender in plan
                .contenders
                .iter()
                .filter(|contender| scene.has(**contender))
            {
                let turn = Turn {
                    plan,
                    scene,
                    contender,
                };
                let measured = turn.run(&database).await?;
                eprintln!(
                    "{scene}, round {round} of {}: {contender} {measured}",
                    plan.rounds
                );
                sheet.add(scene, contender, measured);
            }
        }
    }
    database.close().await;
    Ok(sheet)
}
