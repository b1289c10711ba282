//! Rung 9: work that takes longer than the lease, and a lease that is renewed during the work.

use std::time::Duration;

use anyhow::Context as _;
use tokio::task::JoinHandle;

use super::client::Client;
use super::lock::{acquire, millis, release};
use super::set_nx_px::CompareAndDelete;
use super::table::Row;
use super::world::{LONG_TTL, World};

const COMPARE_AND_EXPIRE: &str = include_str!("compare_and_expire.lua");

/// Long enough for renewals on a busy machine.
const TTL: Duration = Duration::from_secs(2);
/// The work takes as long as this many leases.
const WORK_DURATION_IN_LEASES: u32 = 2;

pub(crate) async fn work_outlasts_lease_row(world: &World) -> anyhow::Result<Row> {
    // Run both sets of trials concurrently, because they mostly wait.
    let (seen, seen_after_fix) = tokio::try_join!(
        world.trials(|key| has_two_holders(world, false, key)),
        world.trials(|key| has_two_holders(world, true, key)),
    )?;
    Ok(Row {
        rung: "compare-and-delete, no renewal",
        flaw: "the work outlives the lease: two holders",
        seen,
        fixed_by: "renewal at a third of the ttl",
        seen_after_fix,
    })
}

/// The work takes two leases. Does another client get the lock before it is done?
async fn has_two_holders(world: &World, renewed: bool, key: String) -> anyhow::Result<bool> {
    let mut holder = world.connect_client().await?;
    let value = acquire(CompareAndDelete, &mut holder, &key, TTL)
        .await?
        .context("the lock is not free")?;
    let renewal = if renewed {
        Some(spawn_renewal_loop(
            world.connect_client().await?,
            key.clone(),
            value.clone(),
        ))
    } else {
        None
    };
    // Simulate the work.
    tokio::time::sleep(WORK_DURATION_IN_LEASES * TTL).await;
    let mut other = world.connect_client().await?;
    let got = acquire(CompareAndDelete, &mut other, &key, LONG_TTL)
        .await?
        .is_some();
    if let Some(renewal) = renewal {
        renewal.abort();
    }
    release(CompareAndDelete, &mut holder, &key, &value).await?;
    Ok(got)
}

fn spawn_renewal_loop(
    mut client: Client,
    key: String,
    value: String,
) -> JoinHandle<anyhow::Result<()>> {
    tokio::spawn(async move {
        loop {
            tokio::time::sleep(TTL / 3).await;
            client
                .run_script::<()>(
                    COMPARE_AND_EXPIRE,
                    &key,
                    &[&value, &millis(TTL).to_string()],
                )
                .await?;
        }
    })
}
