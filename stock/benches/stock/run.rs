//! A run: in each scene the contenders take turns, round after round.

use super::contender::Contender;
use super::database::Database;
use super::plan::Plan;
use super::scene::Scene;
use super::sheet::Sheet;
use super::turn::Turn;

/// The pool sizes that `row-lock` tries in a shop.
const POOLS: [u32; 4] = [4, 8, 16, 32];

/// The connections that MySQL and MariaDB admit by default.
const SERVER_CONNECTIONS: usize = 151;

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
    database.check_unused().await?;
    let has_tls = database.has_tls().await?;
    let tls = if has_tls { "with" } else { "without" };
    let mut sheet = Sheet::new(format!("{server}, {tls} TLS"), plan);
    for &scene in &plan.scenes {
        let mut turns = Vec::new();
        for (scene, contender) in plan.round(scene, has_tls) {
            turns.push(prepare(plan, scene, contender, &database).await?);
        }
        for round in 1..=plan.rounds {
            for turn @ &Turn {
                scene, contender, ..
            } in &turns
            {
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

/// Sets up the turn of a contender. The rate of `row-lock` depends on its pool, so it gets the size that sells most.
async fn prepare<'a>(
    plan: &'a Plan,
    scene: Scene,
    contender: Contender,
    database: &Database,
) -> anyhow::Result<Turn<'a>> {
    let with_pool = |connections| Turn {
        plan,
        scene,
        contender,
        connections,
    };
    if contender != Contender::RowLock || !scene.scales() {
        return Ok(with_pool(None));
    }
    let mut trials = Vec::new();
    for pool in POOLS {
        if pool as usize * scene.instances <= SERVER_CONNECTIONS {
            let measured = with_pool(Some(pool)).run(database).await?;
            eprintln!("{scene}, {contender} with {pool} connections: {measured}");
            trials.push((pool, measured.rate));
        }
    }
    let best = trials.into_iter().max_by(|a, b| a.1.total_cmp(&b.1));
    Ok(with_pool(best.map(|(pool, _)| pool)))
}
