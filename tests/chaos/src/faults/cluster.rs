//! The planned maintenance of a cluster, a frozen host, and a shard that loses its keys.

mod members;

use std::sync::Arc;

use anyhow::Context;
use futures_util::future::BoxFuture;
use testkit::{RedisCluster, RedisServer, Restart};

pub(crate) use self::members::Members;
use self::members::{run, shows};
use super::{Fault, until};

/// What happens to the cluster.
#[derive(Debug)]
pub(crate) enum Maintenance {
    /// The replica of the slot's primary takes over, by `CLUSTER FAILOVER`.
    Failover,
    /// The slot moves to this primary. It is on its way while the fault lasts.
    Move(Arc<RedisServer>),
    /// The guest joins, and gets the slot.
    Join,
    /// The guest gives the slot to this primary, and is removed.
    Leave(Arc<RedisServer>),
    /// The same, and a server of another cluster then gets the guest's address.
    GiveUpAddress(Arc<RedisServer>),
    /// This server hangs (SIGSTOP), too briefly for a failover.
    Freeze(Arc<RedisServer>),
    /// The slot's primary restarts without its data, too quickly for a failover.
    Restart,
    /// The slot's primary runs `FLUSHALL`.
    Flush,
    /// The slot's replica gets no data while the fault lasts, and then takes over by `FORCE`.
    LossyFailover,
}

/// A fault of a cluster.
#[derive(Debug)]
pub(crate) struct ClusterFault {
    pub(crate) members: Arc<Members>,
    /// The slot of a lock.
    pub(crate) slot: i64,
    pub(crate) maintenance: Maintenance,
}

impl ClusterFault {
    /// Lets the replica take over with `command`, whether or not it has the primary's data.
    async fn fail_over(&self, command: &str) -> anyhow::Result<()> {
        let members = &self.members;
        let old = members.owner(self.slot).await?;
        let follows_old = format!("master_port:{}\r\n", old.port());
        let new = members.showing(&follows_old).await.pop();
        let new = new.context("the primary has no replica")?;
        members.until_electable(&new).await?;
        run(&new, command).await?;
        members.until_owned(self.slot, &new).await?;
        let follows = || shows(&old, "INFO replication", "master_link_status:up");
        until("the old primary is a replica", follows).await?;
        Ok(old.allow_replication(true).await?)
    }

    async fn restart(&self) -> anyhow::Result<()> {
        let primary = self.members.owner(self.slot).await?;
        primary.restart(Restart::Empty).await?;
        let has_replica = || shows(&primary, "INFO replication", "state=online");
        until("the restarted primary has its replica", has_replica).await
    }
}

impl Fault for ClusterFault {
    fn name(&self) -> String {
        match &self.maintenance {
            Maintenance::Failover => "a planned failover".to_owned(),
            Maintenance::Move(_) => format!("slot {} moves", self.slot),
            Maintenance::Join => "a shard joins".to_owned(),
            Maintenance::Leave(_) => "a shard leaves".to_owned(),
            Maintenance::GiveUpAddress(_) => "another cluster gets a shard's address".to_owned(),
            Maintenance::Freeze(server) => format!("host {} hung", server.port()),
            Maintenance::Restart => "a shard restarts empty".to_owned(),
            Maintenance::Flush => "a shard is flushed".to_owned(),
            Maintenance::LossyFailover => "a lagging replica takes over".to_owned(),
        }
    }

    fn inject(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        let Self { members, slot, .. } = self;
        Box::pin(async move {
            match &self.maintenance {
                Maintenance::Failover => self.fail_over("CLUSTER FAILOVER").await,
                Maintenance::Move(target)
                | Maintenance::Leave(target)
                | Maintenance::GiveUpAddress(target) => members.begin_move(*slot, target).await,
                Maintenance::Join => {
                    members.admit_guest().await?;
                    members.begin_move(*slot, &members.guest).await
                }
                Maintenance::Freeze(server) => Ok(server.pause().await?),
                Maintenance::Restart => self.restart().await,
                Maintenance::Flush => run(&*members.owner(*slot).await?, "FLUSHALL")
                    .await
                    .map(drop),
                Maintenance::LossyFailover => {
                    Ok(members.owner(*slot).await?.allow_replication(false).await?)
                }
            }
        })
    }

    fn undo(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        let Self { members, slot, .. } = self;
        Box::pin(async move {
            match &self.maintenance {
                Maintenance::Failover | Maintenance::Restart | Maintenance::Flush => Ok(()),
                Maintenance::LossyFailover => self.fail_over("CLUSTER FAILOVER FORCE").await,
                Maintenance::Move(target) => members.finish_move(*slot, target).await,
                Maintenance::Join => members.finish_move(*slot, &members.guest).await,
                Maintenance::Leave(target) => {
                    members.finish_move(*slot, target).await?;
                    members.remove_guest().await
                }
                Maintenance::GiveUpAddress(target) => {
                    members.finish_move(*slot, target).await?;
                    members.remove_guest().await?;
                    Ok(RedisCluster::reuse_address_of(&members.guest).await?)
                }
                Maintenance::Freeze(server) => Ok(server.resume().await?),
            }
        })
    }
}
