//! Rungs 4 to 6: `SET NX PX`, released by a plain `DEL`, by `GET` and `DEL` with an owner's value,
//! and by a compare-and-delete script.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use redis::cmd;

use super::client::{BeforeCommand, Client, PausedClient, Phase};
use super::lock::{Lock, acquire, millis, random_owner, release};
use super::table::Row;
use super::world::{LONG_TTL, World};

const COMPARE_AND_DELETE: &str = include_str!("compare_and_delete.lua");

/// Every holder uses the same value, and deletes the key without checking who owns it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SetNxPx;

impl Lock for SetNxPx {
    async fn try_acquire(
        self,
        client: &mut Client,
        key: &str,
        ttl: Duration,
    ) -> anyhow::Result<Option<String>> {
        set_nx_px(client, key, "1".to_owned(), ttl).await
    }

    async fn unlock(self, client: &mut Client, key: &str, _: &str) -> anyhow::Result<()> {
        client.send(cmd("DEL").arg(key)).await
    }
}

/// Every holder has its own value, and compares it before it deletes the key.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OwnerGetThenDel;

impl Lock for OwnerGetThenDel {
    async fn try_acquire(
        self,
        client: &mut Client,
        key: &str,
        ttl: Duration,
    ) -> anyhow::Result<Option<String>> {
        set_nx_px(client, key, random_owner(), ttl).await
    }

    async fn unlock(self, client: &mut Client, key: &str, value: &str) -> anyhow::Result<()> {
        let held: Option<String> = client.send(cmd("GET").arg(key)).await?;
        if held.as_deref() == Some(value) {
            client.send::<()>(cmd("DEL").arg(key)).await?;
        }
        Ok(())
    }
}

/// Compares and deletes in one script. This is the standard lock for one server.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CompareAndDelete;

impl Lock for CompareAndDelete {
    async fn try_acquire(
        self,
        client: &mut Client,
        key: &str,
        ttl: Duration,
    ) -> anyhow::Result<Option<String>> {
        set_nx_px(client, key, random_owner(), ttl).await
    }

    async fn unlock(self, client: &mut Client, key: &str, value: &str) -> anyhow::Result<()> {
        client.run_script(COMPARE_AND_DELETE, key, &[value]).await
    }
}

async fn set_nx_px(
    client: &mut Client,
    key: &str,
    value: String,
    ttl: Duration,
) -> anyhow::Result<Option<String>> {
    let set: Option<String> = client
        .send(
            cmd("SET")
                .arg(key)
                .arg(&value)
                .arg("NX")
                .arg("PX")
                .arg(millis(ttl)),
        )
        .await?;
    Ok(set.map(|_| value))
}

pub(crate) async fn late_release_row(world: &World) -> anyhow::Result<Row> {
    let releasing = BeforeCommand(Phase::Release, 1);
    Ok(Row {
        rung: "SET NX EX, and DEL",
        flaw: "a late holder deletes another client's lock: two holders",
        seen: world
            .trials(|key| has_two_holders_after_late_release(world, SetNxPx, releasing, key))
            .await?,
        fixed_by: "an owner's value, GET before DEL",
        seen_after_fix: world
            .trials(|key| {
                has_two_holders_after_late_release(world, OwnerGetThenDel, releasing, key)
            })
            .await?,
    })
}

pub(crate) async fn expiry_between_get_and_del_row(world: &World) -> anyhow::Result<Row> {
    let between = BeforeCommand(Phase::Release, 2);
    Ok(Row {
        rung: "owner's value, GET then DEL",
        flaw: "the lock expires after GET: DEL deletes the next holder's",
        seen: world
            .trials(|key| has_two_holders_after_late_release(world, OwnerGetThenDel, between, key))
            .await?,
        fixed_by: "compare-and-delete in Lua",
        // A script is a single command, so the pause comes before it.
        seen_after_fix: world
            .trials(|key| {
                has_two_holders_after_late_release(
                    world,
                    CompareAndDelete,
                    BeforeCommand(Phase::Release, 1),
                    key,
                )
            })
            .await?,
    })
}

/// The first holder releases late: its lock has expired, and the second client has it. Does the
/// third client get it too?
async fn has_two_holders_after_late_release(
    world: &World,
    lock: impl Lock,
    late: BeforeCommand,
    key: String,
) -> anyhow::Result<bool> {
    let name = key.clone();
    let first = PausedClient::run_until_pause_point(
        late,
        world.connect_client().await?,
        async move |mut client| {
            let value = acquire(lock, &mut client, &name, LONG_TTL)
                .await?
                .context("the lock is not free")?;
            release(lock, &mut client, &name, &value).await
        },
    )
    .await?;
    world.expire(&key).await?;
    let (mut second, mut third) = (world.connect_client().await?, world.connect_client().await?);
    let value = acquire(lock, &mut second, &key, LONG_TTL).await?;
    ensure!(value.is_some(), "the expired lock is still held");
    first.resume().await?;
    Ok(acquire(lock, &mut third, &key, LONG_TTL).await?.is_some())
}
