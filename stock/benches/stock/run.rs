//! A run: in each scene the contenders take turns, round after round.

use super::database::Database;
use super::plan::Plan;
use super::sheet::Sheet;
use super::turn::Turn;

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
    let mut sheet = Sheet::new(server, plan);
    for &scene in &plan.scenes {
        for round in 1..=plan.rounds {
            for (scene, contender) in plan.round(scene) {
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
