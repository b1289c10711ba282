//! Rungs 7 and 8: a lock whose value is its expiry time, taken over by `GETSET` when that has
//! passed, and a common Lua version of it.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use redis::cmd;

use super::client::{BeforeCommand, Client, PausedClient, Phase};
use super::lock::{Lock, acquire, millis, random_owner, release};
use super::set_nx::SetNx;
use super::set_nx_px::CompareAndDelete;
use super::table::Row;
use super::world::{LONG_TTL, SHORT_TTL, World};

const COMPARE_AND_DELETE: &str = include_str!("compare_and_delete.lua");
const SET_OR_EXPIRE: &str = include_str!("set_or_expire.lua");

/// The value is the expiry time, by the clock of the client that set it. The key itself never
/// expires.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ExpiryInValue;

impl Lock for ExpiryInValue {
    async fn try_acquire(
        self,
        client: &mut Client,
        key: &str,
        ttl: Duration,
    ) -> anyhow::Result<Option<String>> {
        let now = client.now_ms()?;
        let end = (now + millis(ttl)).to_string();
        if client.send(cmd("SETNX").arg(key).arg(&end)).await? {
            return Ok(Some(end));
        }
        let held: Option<String> = client.send(cmd("GET").arg(key)).await?;
        let Some(held) = held else { return Ok(None) };
        if held.parse::<u64>()? >= now {
            return Ok(None);
        }
        // If several clients see an expired lock, the one that gets the old value wins.
        let before: Option<String> = client.send(cmd("GETSET").arg(key).arg(&end)).await?;
        Ok((before == Some(held)).then_some(end))
    }

    async fn unlock(self, client: &mut Client, key: &str, value: &str) -> anyhow::Result<()> {
        client.run_script(COMPARE_AND_DELETE, key, &[value]).await
    }
}

/// `SETNX` and `EXPIRE` in one script, which also sets a ttl on a key without one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SetNxExpireInLua;

impl Lock for SetNxExpireInLua {
    async fn try_acquire(
        self,
        client: &mut Client,
        key: &str,
        ttl: Duration,
    ) -> anyhow::Result<Option<String>> {
        let value = random_owner();
        let got: bool = client
            .run_script(SET_OR_EXPIRE, key, &[&value, &millis(ttl).to_string()])
            .await?;
        Ok(got.then_some(value))
    }

    async fn unlock(self, client: &mut Client, key: &str, value: &str) -> anyhow::Result<()> {
        client.run_script(COMPARE_AND_DELETE, key, &[value]).await
    }
}

pub(crate) async fn clock_skew_row(world: &World) -> anyhow::Result<Row> {
    Ok(Row {
        rung: "expiry in the value, GETSET",
        flaw: "a clock that is ahead takes a lock that is held",
        seen: world
            .trials(|key| is_taken_early_by_fast_clock(world, ExpiryInValue, key))
            .await?,
        fixed_by: "its Lua form: the server's clock",
        seen_after_fix: world
            .trials(|key| is_taken_early_by_fast_clock(world, SetNxExpireInLua, key))
            .await?,
    })
}

pub(crate) async fn losing_getset_row(world: &World) -> anyhow::Result<Row> {
    Ok(Row {
        rung: "expiry in the value, GETSET",
        flaw: "a loser's GETSET overwrites: the winner cannot release",
        seen: world
            .trials(|key| stays_locked_after_release(world, ExpiryInValue, key))
            .await?,
        fixed_by: "its Lua form: losers write nothing",
        seen_after_fix: world
            .trials(|key| stays_locked_after_release(world, SetNxExpireInLua, key))
            .await?,
    })
}

pub(crate) async fn lua_form_row(world: &World) -> anyhow::Result<Row> {
    Ok(Row {
        rung: "its Lua form",
        flaw: "takes over a held lock that has no expiry",
        seen: world
            .trials(|key| takes_over_held_lock(world, SetNxExpireInLua, key))
            .await?,
        fixed_by: "SET NX PX and compare-and-delete",
        seen_after_fix: world
            .trials(|key| takes_over_held_lock(world, CompareAndDelete, key))
            .await?,
    })
}

/// One client holds a long lease, and the other client's clock is a minute ahead. Does the other
/// client get the lock?
async fn is_taken_early_by_fast_clock(
    world: &World,
    lock: impl Lock,
    key: String,
) -> anyhow::Result<bool> {
    let mut holder = world.connect_client().await?;
    acquire(lock, &mut holder, &key, LONG_TTL)
        .await?
        .context("the lock is not free")?;
    let mut other = world.connect_client().await?.with_clock_ahead(2 * LONG_TTL);
    Ok(acquire(lock, &mut other, &key, LONG_TTL).await?.is_some())
}

/// A lock has expired. Two clients see that, and both reach their third command, the GETSET. When
/// the winner has released the lock, is it free?
async fn stays_locked_after_release(
    world: &World,
    lock: impl Lock,
    key: String,
) -> anyhow::Result<bool> {
    let mut gone = world.connect_client().await?;
    acquire(lock, &mut gone, &key, SHORT_TTL)
        .await?
        .context("the lock is not free")?;
    drop(gone);
    // Wait until the lock has expired by every client's clock, even if the key itself remains.
    tokio::time::sleep(SHORT_TTL + Duration::from_millis(5)).await;

    let taking = BeforeCommand(Phase::Acquire, 3);
    // Offset one client's clock, so that the two clients write different values.
    let apart = Duration::from_millis(50);
    let mut contenders = Vec::new();
    for client in [
        world.connect_client().await?,
        world.connect_client().await?.with_clock_ahead(apart),
    ] {
        let key = key.clone();
        let contending =
            PausedClient::run_until_pause_point(taking, client, async move |mut client| {
                let value = acquire(lock, &mut client, &key, LONG_TTL).await?;
                Ok((client, value))
            });
        contenders.push(contending.await?);
    }
    let mut outcomes = Vec::new();
    for contender in contenders {
        outcomes.push(contender.resume().await?);
    }
    let winners: Vec<_> = outcomes
        .into_iter()
        .filter_map(|(client, value)| Some((client, value?)))
        .collect();
    ensure!(
        winners.len() == 1,
        "expected one winner, but {} won",
        winners.len()
    );
    for (mut winner, value) in winners {
        release(lock, &mut winner, &key, &value).await?;
    }
    let mut next = world.connect_client().await?;
    Ok(acquire(lock, &mut next, &key, LONG_TTL).await?.is_none())
}

/// Another client holds the key with a plain SETNX, for example an older version of the program.
async fn takes_over_held_lock(world: &World, lock: impl Lock, key: String) -> anyhow::Result<bool> {
    let mut holder = world.connect_client().await?;
    acquire(SetNx, &mut holder, &key, LONG_TTL)
        .await?
        .context("the lock is not free")?;
    let mut other = world.connect_client().await?;
    Ok(acquire(lock, &mut other, &key, LONG_TTL).await?.is_some())
}
