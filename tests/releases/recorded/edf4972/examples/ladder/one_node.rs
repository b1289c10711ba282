//! Rungs 10 and 11: one server that restarts without its keys, and Redlock on three servers, one of
//! which does the same.

use anyhow::{Context as _, bail};
use redlock::{LockError, Redlock, RestartGuard};
use testkit::{RedisServer, Restart, eventually_within};

use super::lock::acquire;
use super::set_nx_px::CompareAndDelete;
use super::table::{FlawCount, Row};
use super::world::{LONG_TTL, NODE_TIMEOUT, World};

/// Each trial stops and starts a server.
const TRIALS: usize = 5;

pub(crate) async fn node_failure_row(world: &World) -> anyhow::Result<Row> {
    Ok(Row {
        rung: "renewed, on one node",
        flaw: "the node dies and forgets the lock: two holders",
        seen: trials_on_one_node(world).await?,
        fixed_by: "Redlock over three nodes",
        seen_after_fix: trials_on_three_nodes(world).await?,
    })
}

async fn trials_on_one_node(world: &World) -> anyhow::Result<FlawCount> {
    let mut seen = FlawCount::zero_out_of(TRIALS);
    for _ in 0..TRIALS {
        let key = world.unique_key();
        let mut holder = world.connect_client().await?;
        acquire(CompareAndDelete, &mut holder, &key, LONG_TTL)
            .await?
            .context("the lock is not free")?;
        world.server().restart(Restart::Empty).await?;
        let mut other = world.connect_client().await?;
        seen.record_trial(
            acquire(CompareAndDelete, &mut other, &key, LONG_TTL)
                .await?
                .is_some(),
        );
    }
    Ok(seen)
}

async fn trials_on_three_nodes(world: &World) -> anyhow::Result<FlawCount> {
    let mut seen = FlawCount::zero_out_of(TRIALS);
    for trial in 0..TRIALS {
        let key = world.unique_key();
        let holder = manager_for(world.nodes())?;
        let guard = holder.lock(key.as_str()).await?;
        // `lock` returns as soon as two nodes have replied, so wait until all three have the key.
        for node in world.nodes() {
            eventually_within(LONG_TTL, async || !node.keys(&key).await.is_empty()).await;
        }
        world.nodes()[trial % world.nodes().len()]
            .restart(Restart::Empty)
            .await?;
        let other = manager_for(world.nodes())?;
        match other.try_lock(key.as_str()).await {
            Ok(_) => seen.record_trial(true),
            Err(LockError::Contended { .. }) => seen.record_trial(false),
            Err(error) => bail!(error),
        }
        guard.release().await?;
    }
    Ok(seen)
}

/// Builds a lock manager for these nodes, as one process would.
pub(crate) fn manager_for(nodes: &[RedisServer]) -> anyhow::Result<Redlock> {
    let builder = Redlock::builder().nodes(nodes.iter().map(RedisServer::url));
    // Turn off the restart guard, which would keep the restarted node from voting at all, to show
    // that the two other nodes are enough. The longer node timeout allows for busy machines.
    let builder = builder.restart_guard(RestartGuard::Off);
    Ok(builder.node_timeout(NODE_TIMEOUT).build()?)
}
