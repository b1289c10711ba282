//! Faults of a primary behind Sentinels, of one Sentinel, and of a whole machine.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use testkit::{Restart, SentinelGroup};
use tokio::time::timeout;

use super::client::MemberFault;
use super::{Fault, until};

/// What happens to the primary.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PrimaryTrouble {
    /// The Sentinel with this number is told to replace it. It takes writes for about ten more
    /// seconds.
    Replaced { leader: usize },
    /// It is killed, and comes back without its data.
    Killed,
    /// It hangs (SIGSTOP).
    Frozen,
    /// The Sentinels cannot reach it, but clients can.
    CutOff,
}

/// A fault of the primary.
#[derive(Debug)]
pub(crate) struct PrimaryFault {
    pub(crate) group: Arc<SentinelGroup>,
    /// The number of the primary among the servers.
    pub(crate) server: usize,
    pub(crate) trouble: PrimaryTrouble,
}

impl PrimaryFault {
    async fn link_sentinels(&self, is_up: bool) -> anyhow::Result<()> {
        for sentinel in 0..self.group.sentinels.len() {
            self.group.link(sentinel, self.server, is_up).await?;
        }
        Ok(())
    }
}

impl Fault for PrimaryFault {
    fn name(&self) -> String {
        let what = match self.trouble {
            PrimaryTrouble::Replaced { .. } => "replaced by a planned failover",
            PrimaryTrouble::Killed => "dead, then empty",
            PrimaryTrouble::Frozen => "hung",
            PrimaryTrouble::CutOff => "cut off from the Sentinels",
        };
        format!("primary {what}")
    }

    fn inject(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        let server = &self.group.servers[self.server];
        Box::pin(async move {
            match self.trouble {
                PrimaryTrouble::Replaced { leader } => {
                    let leader = &self.group.sentinels[leader];
                    until("a failover begins", || leader.begins_failover()).await
                }
                PrimaryTrouble::Killed => Ok(server.kill().await?),
                PrimaryTrouble::Frozen => Ok(server.pause().await?),
                PrimaryTrouble::CutOff => self.link_sentinels(false).await,
            }
        })
    }

    fn undo(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        let server = &self.group.servers[self.server];
        Box::pin(async move {
            match self.trouble {
                PrimaryTrouble::Replaced { .. } => Ok(()),
                PrimaryTrouble::Killed => Ok(server.restart(Restart::Empty).await?),
                PrimaryTrouble::Frozen => Ok(server.resume().await?),
                // A Sentinel that reaches the server again may close our connection.
                PrimaryTrouble::CutOff => {
                    let is_linked = || async { self.link_sentinels(true).await.is_ok() };
                    until("the Sentinels reach the server", is_linked).await
                }
            }
        })
    }
}

/// What happens to a Sentinel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SentinelTrouble {
    /// It hears of no failover, and so keeps naming the old primary.
    Stale,
    /// It hangs (SIGSTOP).
    Hung,
    /// It gets `SENTINEL RESET`.
    Reset,
    /// It is killed, and comes back with the state that it has saved.
    Restarted,
}

/// A fault of one Sentinel.
#[derive(Debug)]
pub(crate) struct SentinelFault {
    pub(crate) group: Arc<SentinelGroup>,
    pub(crate) sentinel: usize,
    pub(crate) trouble: SentinelTrouble,
}

impl SentinelFault {
    async fn inform(&self, is_informed: bool) -> anyhow::Result<()> {
        let is_done = || async { self.group.inform(self.sentinel, is_informed).await.is_ok() };
        until("all servers respond", is_done).await
    }
}

impl Fault for SentinelFault {
    fn name(&self) -> String {
        let what = match self.trouble {
            SentinelTrouble::Stale => "stale",
            SentinelTrouble::Hung => "hung",
            SentinelTrouble::Reset => "reset",
            SentinelTrouble::Restarted => "dead",
        };
        format!("Sentinel {} {what}", self.sentinel + 1)
    }

    fn inject(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        let sentinel = &self.group.sentinels[self.sentinel];
        Box::pin(async move {
            match self.trouble {
                SentinelTrouble::Stale => self.inform(false).await?,
                SentinelTrouble::Hung => sentinel.pause().await?,
                SentinelTrouble::Reset => drop(sentinel.command("SENTINEL RESET locks").await?),
                SentinelTrouble::Restarted => sentinel.kill().await?,
            }
            Ok(())
        })
    }

    fn undo(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        let sentinel = &self.group.sentinels[self.sentinel];
        Box::pin(async move {
            match self.trouble {
                SentinelTrouble::Stale => self.inform(true).await?,
                SentinelTrouble::Hung => sentinel.resume().await?,
                SentinelTrouble::Reset => {}
                SentinelTrouble::Restarted => sentinel.restart().await?,
            }
            Ok(())
        })
    }
}

/// A machine is cut off from the others, with its server, its Sentinel and its clients.
#[derive(Debug)]
pub(crate) struct MachineFault {
    pub(crate) group: Arc<SentinelGroup>,
    pub(crate) machine: usize,
    /// If the machine also dies: the death of its client. The server comes back without its data.
    pub(crate) death: Option<MemberFault>,
}

impl Fault for MachineFault {
    fn name(&self) -> String {
        let what = self.death.as_ref().map_or("cut off", |_| "dead");
        format!("machine {} {what}", self.machine + 1)
    }

    fn inject(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        let Self { group, machine, .. } = self;
        Box::pin(async move {
            group.cut_off(*machine);
            if let Some(death) = &self.death {
                death.inject().await?;
                group.sentinels[*machine].kill().await?;
                if let Some(server) = group.servers.get(*machine) {
                    server.kill().await?;
                }
            }
            Ok(())
        })
    }

    fn undo(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        let Self { group, machine, .. } = self;
        Box::pin(async move {
            group.reconnect(*machine);
            if let Some(death) = &self.death {
                if let Some(server) = group.servers.get(*machine) {
                    server.restart(Restart::Empty).await?;
                }
                group.sentinels[*machine].restart().await?;
                death.undo().await?;
            }
            Ok(())
        })
    }
}

/// The replicas of a server get none of its writes.
#[derive(Debug)]
pub(crate) struct ReplicasLag {
    pub(crate) group: Arc<SentinelGroup>,
    pub(crate) server: usize,
}

impl Fault for ReplicasLag {
    fn name(&self) -> String {
        "replicas lag".to_owned()
    }

    fn inject(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        let server = &self.group.servers[self.server];
        Box::pin(async move {
            server
                .command(&["ACL", "SETUSER", "default", "-psync", "-sync"])
                .await?;
            server
                .command(&["CLIENT", "KILL", "TYPE", "replica"])
                .await?;
            Ok(())
        })
    }

    fn undo(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        let server = &self.group.servers[self.server];
        let may_sync = move || async move {
            server
                .command(&["ACL", "SETUSER", "default", "+@all"])
                .await
                .is_ok()
        };
        Box::pin(until("the replicas may sync", may_sync))
    }
}

/// A pause that begins when the Sentinels switch, so that the client holds leases which the new
/// primary lacks.
#[derive(Debug)]
pub(crate) struct PausedAtSwitch {
    pub(crate) group: Arc<SentinelGroup>,
    /// The number of the old primary, and of a Sentinel without a fault.
    pub(crate) server: usize,
    pub(crate) witness: usize,
    pub(crate) pause: MemberFault,
}

impl Fault for PausedAtSwitch {
    fn name(&self) -> String {
        format!("{} from the switch on", self.pause.name())
    }

    fn inject(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        let has_switched =
            || async { self.group.named_by(self.witness).await != Some(self.server) };
        Box::pin(async move {
            // An election may fail, and then no switch comes.
            let _ = timeout(Duration::from_secs(5), until("a switch", has_switched)).await;
            self.pause.inject().await
        })
    }

    fn undo(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        self.pause.undo()
    }
}

/// `SCRIPT FLUSH` on each server that responds.
#[derive(Debug)]
pub(crate) struct ScriptsFlushed(pub(crate) Arc<SentinelGroup>);

impl Fault for ScriptsFlushed {
    fn name(&self) -> String {
        "scripts flushed".to_owned()
    }

    fn inject(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        let servers = self.0.servers.iter();
        let flushing = join_all(servers.map(|server| server.command(&["SCRIPT", "FLUSH"])));
        Box::pin(async {
            anyhow::ensure!(
                flushing.await.iter().any(Result::is_ok),
                "no server responds"
            );
            Ok(())
        })
    }

    fn undo(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(std::future::ready(Ok(())))
    }
}
