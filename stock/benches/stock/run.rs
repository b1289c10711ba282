//! A run of the service: in each round, every contender has a turn in each of its scenes.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use anyhow::ensure;
use testkit::RedisServer;
use testkit::measure::Sheet;

use crate::arguments::Arguments;
use crate::baskets::Shape;
use crate::contender::Contender;
use crate::database::Database;
use crate::scene::{self, Asks, Scene};
use crate::turn::Turn;

const LOCK_NODES: usize = 3;

/// The pool sizes that `row-lock` tries in a shop. Four instances stay below the 151 connections
/// that MySQL admits.
const POOLS: [u32; 4] = [4, 8, 16, 32];

/// The longest trial of a pool size.
const TRIAL: Duration = Duration::from_millis(1_500);

/// Measures the chosen scenes, with progress on standard error. The other turns still run if one
/// fails.
pub(crate) async fn run(arguments: &Arguments, sheet: &mut Sheet) -> anyhow::Result<()> {
    let scenes = scenes(arguments);
    if scenes.is_empty() {
        return Ok(());
    }
    let database = match &arguments.database {
        Some(url) => Database::open(url).await?,
        None => {
            let needs_binary_log = scenes.iter().any(|scene| scene.asks == Asks::GrowingCarts);
            Database::start(arguments.engine, needs_binary_log).await?
        }
    };
    println!("{}\n", database.check_durable().await?);
    database.check_unused().await?;
    let nodes = RedisServer::fleet(LOCK_NODES).await?;
    let mut turns = Vec::new();
    for scene in scenes {
        let baseline = arguments.baseline.as_ref().map(|_| &Contender::Baseline);
        let contenders = scene.contenders.iter().chain(baseline);
        turns.extend(contenders.map(|&contender| Turn {
            arguments,
            database: &database,
            nodes: &nodes,
            scene,
            contender,
            pool: None,
            length: arguments.seconds,
        }));
    }
    choose_pools(&mut turns).await?;
    let failed = run_rounds(&turns, arguments.rounds, sheet).await;
    ensure!(failed == 0, "{failed} turns have failed");
    Ok(())
}

fn scenes(arguments: &Arguments) -> Vec<Scene> {
    let mut scenes = scene::ALL.to_vec();
    scenes.retain(|scene| arguments.includes(scene.name));
    if arguments.orders.is_none() {
        for scene in scenes.extract_if(.., |scene| scene.shape == Shape::History) {
            eprintln!("{} is not measured: it needs --orders FILE", scene.name);
        }
    }
    if let Some(clients) = arguments.clients {
        for scene in scenes.iter_mut().filter(|scene| scene.clients > 1) {
            scene.clients = clients.into();
        }
    }
    scenes
}

/// Returns the number of turns that have failed.
async fn run_rounds(turns: &[Turn<'_>], rounds: u16, sheet: &mut Sheet) -> usize {
    let started = Instant::now();
    let mut failed = 0;
    for round in 1..=rounds {
        for turn in turns {
            let outcome = turn.run().await;
            eprint!("{:.0?}, round {round}, {turn}: ", started.elapsed());
            match outcome {
                Ok(outcome) => {
                    eprintln!("{outcome}");
                    sheet.add(turn.scene.name, turn.contender.name(), outcome.figures);
                }
                Err(error) => {
                    eprintln!("{error:#}");
                    failed += 1;
                }
            }
        }
    }
    failed
}

/// Gives `row-lock` in each shop the pool size that sells most, because its rate depends on the
/// pool. Scenes with the same baskets share a trial.
async fn choose_pools(turns: &mut [Turn<'_>]) -> anyhow::Result<()> {
    let mut best = HashMap::new();
    for turn in turns {
        if turn.contender == Contender::RowLock && turn.scene.is_shop() {
            let baskets = (turn.scene.shape, turn.scene.records);
            let pool = match turn.arguments.pool.or(best.get(&baskets).copied()) {
                Some(pool) => pool,
                None => try_pools(*turn).await?,
            };
            best.insert(baskets, pool);
            turn.pool = Some(pool);
        }
    }
    Ok(())
}

async fn try_pools(mut trial: Turn<'_>) -> anyhow::Result<u32> {
    trial.scene.arrivals = None;
    trial.length = trial.length.min(TRIAL);
    let mut best = POOLS[0];
    let mut best_rate = 0.0;
    for pool in POOLS {
        trial.pool = Some(pool);
        let outcome = trial.run().await?;
        eprintln!("trial of {trial}: {outcome}");
        if outcome.rate > best_rate {
            best = pool;
            best_rate = outcome.rate;
        }
    }
    Ok(best)
}
