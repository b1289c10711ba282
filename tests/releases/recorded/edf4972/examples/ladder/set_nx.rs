//! Rungs 2 and 3: `SETNX`, which stays locked if its holder dies, and `SETNX` then `EXPIRE`, which
//! stays locked if the holder dies in between.

use std::time::Duration;

use anyhow::ensure;
use redis::cmd;
use testkit::eventually_within;

use super::client::{BeforeCommand, Client, Died, Phase};
use super::lock::{Lock, acquire, millis};
use super::set_nx_px::SetNxPx;
use super::table::Row;
use super::world::{LONG_TTL, SHORT_TTL, World};

/// The lock is a key without an expiry.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SetNx;

impl Lock for SetNx {
    async fn try_acquire(
        self,
        client: &mut Client,
        key: &str,
        _: Duration,
    ) -> anyhow::Result<Option<String>> {
        let set: bool = client.send(cmd("SETNX").arg(key).arg(1)).await?;
        Ok(set.then(|| "1".to_owned()))
    }

    async fn unlock(self, client: &mut Client, key: &str, _: &str) -> anyhow::Result<()> {
        client.send(cmd("DEL").arg(key)).await
    }
}

/// The lock is a key with an expiry, set by two commands.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SetNxThenExpire;

impl Lock for SetNxThenExpire {
    async fn try_acquire(
        self,
        client: &mut Client,
        key: &str,
        ttl: Duration,
    ) -> anyhow::Result<Option<String>> {
        let set: bool = client.send(cmd("SETNX").arg(key).arg(1)).await?;
        if set {
            client
                .send::<()>(cmd("PEXPIRE").arg(key).arg(millis(ttl)))
                .await?;
        }
        Ok(set.then(|| "1".to_owned()))
    }

    async fn unlock(self, client: &mut Client, key: &str, _: &str) -> anyhow::Result<()> {
        client.send(cmd("DEL").arg(key)).await
    }
}

pub(crate) async fn dead_holder_row(world: &World) -> anyhow::Result<Row> {
    let holding = BeforeCommand(Phase::Work, 1);
    Ok(Row {
        rung: "SETNX",
        flaw: "its holder dies: locked for ever",
        seen: world
            .trials(|key| stays_locked_forever(world, SetNx, holding, key))
            .await?,
        fixed_by: "an EXPIRE after it",
        seen_after_fix: world
            .trials(|key| stays_locked_forever(world, SetNxThenExpire, holding, key))
            .await?,
    })
}

pub(crate) async fn death_before_expire_row(world: &World) -> anyhow::Result<Row> {
    let between = BeforeCommand(Phase::Acquire, 2);
    Ok(Row {
        rung: "SETNX, then EXPIRE",
        flaw: "its holder dies between the two: locked for ever",
        seen: world
            .trials(|key| stays_locked_forever(world, SetNxThenExpire, between, key))
            .await?,
        fixed_by: "SET NX EX, one command",
        seen_after_fix: world
            .trials(|key| stays_locked_forever(world, SetNxPx, between, key))
            .await?,
    })
}

/// The holder dies. Does another client ever get the lock?
async fn stays_locked_forever(
    world: &World,
    lock: impl Lock,
    dies: BeforeCommand,
    key: String,
) -> anyhow::Result<bool> {
    let mut holder = world.connect_client().await?.dying(dies);
    match acquire(lock, &mut holder, &key, SHORT_TTL).await {
        Ok(value) => ensure!(value.is_some(), "the lock is not free"),
        Err(error) => ensure!(error.is::<Died>(), "{error}"),
    }
    drop(holder);
    let mut other = world.connect_client().await?;
    let left: i64 = other.send(cmd("PTTL").arg(&key)).await?;
    if left == -1 {
        // The key never expires, so there is no use in waiting.
        return Ok(acquire(lock, &mut other, &key, LONG_TTL).await?.is_none());
    }
    let other = tokio::sync::Mutex::new(other);
    eventually_within(LONG_TTL, || async {
        matches!(
            acquire(lock, &mut *other.lock().await, &key, LONG_TTL).await,
            Ok(Some(_))
        )
    })
    .await;
    Ok(false)
}
