//! Rungs 12 and 13: a holder that is paused for longer than its lease, and a store that rejects
//! late writes.
//!
//! These writes depend on no read. For one that does, see `fenced_write.rs` among the examples.

use std::sync::mpsc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use redis::cmd;
use redlock::FencingToken;
use tokio::sync::oneshot;

use super::client::Client;
use super::one_node::manager_for;
use super::table::Row;
use super::world::World;

const FENCED_WRITE: &str = include_str!("fenced_write.lua");

/// The ttl of both leases, and so the length of the first holder's pause. It is long enough to
/// renew the second lease on a busy machine.
const TTL: Duration = Duration::from_secs(2);

/// Whether the store checks tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StoreFencing {
    AcceptsAnyWrite,
    ChecksTokens,
}

pub(crate) async fn paused_holder_row(world: &World) -> anyhow::Result<Row> {
    // Run both sets of trials concurrently, because they mostly wait.
    let (seen, seen_after_fix) = tokio::try_join!(
        world.few_trials(|key| is_overwritten_by_paused_holder(
            world,
            StoreFencing::AcceptsAnyWrite,
            key
        )),
        world.few_trials(|key| is_overwritten_by_paused_holder(
            world,
            StoreFencing::ChecksTokens,
            key
        )),
    )?;
    Ok(Row {
        rung: "Redlock, and a paused holder",
        flaw: "the holder wakes after its lease and overwrites newer work",
        seen,
        fixed_by: "fencing tokens, checked by the store",
        seen_after_fix,
    })
}

/// The first holder is paused between its check of the lease and its write. Does its old work
/// overwrite the second holder's work?
async fn is_overwritten_by_paused_holder(
    world: &World,
    store: StoreFencing,
    key: String,
) -> anyhow::Result<bool> {
    let (holds, held) = oneshot::channel();
    let (wake, woken) = mpsc::channel();
    let first = {
        let (world, key) = (world.clone(), key.clone());
        // A thread stands for the paused process.
        tokio::task::spawn_blocking(move || run_paused_holder(&world, store, &key, holds, &woken))
    };
    held.await.context("the first client never got the lock")?;
    let second = manager_for(world.nodes())?;
    let guard = second.lock(key.as_str()).ttl(TTL).await?;
    write(
        &mut world.connect_client().await?,
        store,
        &key,
        "new",
        guard.fence(),
    )
    .await?;
    wake.send(()).context("the first holder is gone")?;
    first.await??;
    let value: String = world
        .connect_client()
        .await?
        .send(cmd("HGET").arg(data_key(&key)).arg("value"))
        .await?;
    ensure!(guard.is_valid(), "the second holder lost its lease");
    guard.release().await?;
    Ok(value == "old")
}

fn run_paused_holder(
    world: &World,
    store: StoreFencing,
    key: &str,
    holds: oneshot::Sender<()>,
    woken: &mpsc::Receiver<()>,
) -> anyhow::Result<()> {
    let process = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    process.block_on(async {
        let redlock = manager_for(world.nodes())?;
        // Not renewed, because a paused process sends nothing.
        let guard = redlock.lock(key).ttl(TTL).renew(false).await?;
        let mut client = world.connect_client().await?;
        ensure!(
            guard.is_valid(),
            "the lease expired right after it was acquired"
        );
        let _ = holds.send(());
        woken.recv()?;
        write(&mut client, store, key, "old", guard.fence()).await
    })
}

async fn write(
    client: &mut Client,
    store: StoreFencing,
    key: &str,
    value: &str,
    fence: FencingToken,
) -> anyhow::Result<()> {
    let data_key = data_key(key);
    match store {
        StoreFencing::AcceptsAnyWrite => {
            client
                .send(cmd("HSET").arg(data_key).arg("value").arg(value))
                .await
        }
        StoreFencing::ChecksTokens => {
            client
                .run_script(FENCED_WRITE, &data_key, &[value, &fence.to_string()])
                .await
        }
    }
}

fn data_key(key: &str) -> String {
    format!("{key}:cell")
}
