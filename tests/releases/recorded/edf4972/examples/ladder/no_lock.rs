//! Rung 1: read the stock, decide, write it back. Two buyers who read the same number both sell it.

use std::time::Duration;

use redis::cmd;

use super::client::{BeforeCommand, Client, PausedClient, Phase};
use super::lock::{Lock, acquire, release};
use super::set_nx::SetNx;
use super::table::Row;
use super::world::{LONG_TTL, World};

/// A lock that excludes nobody: every attempt succeeds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NoLock;

impl Lock for NoLock {
    async fn try_acquire(
        self,
        _: &mut Client,
        _: &str,
        _: Duration,
    ) -> anyhow::Result<Option<String>> {
        Ok(Some(String::new()))
    }

    async fn unlock(self, _: &mut Client, _: &str, _: &str) -> anyhow::Result<()> {
        Ok(())
    }
}

pub(crate) async fn overselling_row(world: &World) -> anyhow::Result<Row> {
    Ok(Row {
        rung: "read the stock, then write it",
        flaw: "two buyers read the same number: oversold",
        seen: world.trials(|key| is_oversold(world, NoLock, key)).await?,
        fixed_by: "SETNX",
        seen_after_fix: world.trials(|key| is_oversold(world, SetNx, key)).await?,
    })
}

/// One unit and two buyers. The second buyer comes between the first one's read and write.
async fn is_oversold(world: &World, lock: impl Lock, key: String) -> anyhow::Result<bool> {
    let stock = format!("{key}:stock");
    let mut shop = world.connect_client().await?;
    shop.send::<()>(cmd("SET").arg(&stock).arg(1)).await?;
    let (first, mut second) = (world.connect_client().await?, world.connect_client().await?);
    let buying = {
        let (key, stock) = (key.clone(), stock.clone());
        PausedClient::run_until_pause_point(
            BeforeCommand(Phase::Work, 2),
            first,
            async move |mut client| buy(lock, &mut client, &key, &stock).await,
        )
    };
    let first = buying.await?;
    let sold_to_second = buy(lock, &mut second, &key, &stock).await?;
    let sold_to_first = first.resume().await?;
    Ok(sold_to_first && sold_to_second)
}

/// Whether this buyer got the unit.
async fn buy(lock: impl Lock, client: &mut Client, key: &str, stock: &str) -> anyhow::Result<bool> {
    let Some(value) = acquire(lock, client, key, LONG_TTL).await? else {
        return Ok(false);
    };
    client.enter(Phase::Work);
    let left: i64 = client.send(cmd("GET").arg(stock)).await?;
    if left > 0 {
        client
            .send::<()>(cmd("SET").arg(stock).arg(left - 1))
            .await?;
    }
    release(lock, client, key, &value).await?;
    Ok(left > 0)
}
