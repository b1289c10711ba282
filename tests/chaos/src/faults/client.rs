//! Faults of clients and instances: paused for longer than a lease, killed, or told to drop their
//! waiting futures.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use futures_util::future::BoxFuture;
use tokio::sync::Mutex;

use super::Fault;
use crate::child::Child;

/// Starts the process of a member again. The number counts its processes.
type Start = Box<dyn Fn(u32) -> BoxFuture<'static, anyhow::Result<Arc<Child>>> + Send + Sync>;

/// A client or an instance, with all its successive processes.
pub(crate) struct Member {
    pub(crate) name: String,
    start: Start,
    child: Mutex<(u32, Option<Arc<Child>>)>,
}

impl fmt::Debug for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

impl Member {
    /// Starts the first process.
    pub(crate) async fn start(name: String, start: Start) -> anyhow::Result<Arc<Self>> {
        let child = start(0)
            .await
            .with_context(|| format!("{name} does not start"))?;
        Ok(Arc::new(Self {
            name,
            start,
            child: Mutex::new((0, Some(child))),
        }))
    }

    /// The process, unless it is dead.
    pub(crate) async fn child(&self) -> Option<Arc<Child>> {
        self.child.lock().await.1.clone()
    }

    /// The number of the latest process. The first one has 0.
    pub(crate) async fn life(&self) -> u32 {
        self.child.lock().await.0
    }

    /// Kills the process.
    pub(crate) async fn kill(&self) {
        if let Some(child) = self.child.lock().await.1.take() {
            child.kill().await;
        }
    }

    /// Starts the next process.
    async fn revive(&self) -> anyhow::Result<()> {
        let life = self.life().await + 1;
        let child = (self.start)(life).await?;
        *self.child.lock().await = (life, Some(child));
        Ok(())
    }
}

/// How long a graceful shutdown may take.
const SHUTDOWN: Duration = Duration::from_secs(30);

/// The kind of fault.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum How {
    /// It is paused (SIGSTOP).
    Pause,
    /// It pauses itself at the given failpoint. Only for `stock serve`.
    PauseAt(&'static str),
    /// It is killed, and started again.
    Kill,
    /// It is shut down gracefully, and started again.
    Restart,
    /// Every future that waits for a lock is dropped.
    DropFutures,
}

/// A fault of one member.
#[derive(Debug)]
pub(crate) struct MemberFault {
    pub(crate) member: Arc<Member>,
    pub(crate) how: How,
}

impl MemberFault {
    async fn living(&self) -> anyhow::Result<Arc<Child>> {
        self.member
            .child()
            .await
            .with_context(|| format!("{} is dead", self.member.name))
    }
}

impl Fault for MemberFault {
    fn name(&self) -> String {
        let what = match self.how {
            How::Pause => "paused".to_owned(),
            How::PauseAt(moment) => format!("paused at {moment}"),
            How::Kill => "killed".to_owned(),
            How::Restart => "restarted".to_owned(),
            How::DropFutures => "drops what it waits for".to_owned(),
        };
        format!("{} {what}", self.member.name)
    }

    fn inject(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async {
            match &self.how {
                How::Pause => Ok(self.living().await?.process().pause().await?),
                How::PauseAt(moment) => Ok(self.living().await?.service()?.pause_at(moment)?),
                How::Kill => {
                    self.member.kill().await;
                    Ok(())
                }
                How::Restart => {
                    self.living().await?.finish(SHUTDOWN).await?;
                    self.member.kill().await;
                    Ok(())
                }
                How::DropFutures => Ok(self.living().await?.process().say("drop").await?),
            }
        })
    }

    fn bites(&self) -> BoxFuture<'_, bool> {
        Box::pin(async {
            match &self.how {
                // The process may never reach this point.
                How::PauseAt(_) => self
                    .member
                    .child()
                    .await
                    .is_some_and(|child| child.process().is_paused()),
                How::Pause | How::Kill | How::Restart | How::DropFutures => true,
            }
        })
    }

    fn undo(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async {
            match &self.how {
                How::Pause => Ok(self.living().await?.process().resume()?),
                How::PauseAt(moment) => {
                    let child = self.living().await?;
                    Ok(child.service()?.end_pause_at(moment).await?)
                }
                How::Kill | How::Restart => self.member.revive().await,
                How::DropFutures => Ok(()),
            }
        })
    }
}

/// A fault during all of which a member is paused. So the member learns of the fault only when it
/// is over.
#[derive(Debug)]
pub(crate) struct Unnoticed<F> {
    pub(crate) pause: MemberFault,
    pub(crate) fault: F,
}

impl<F: Fault> Fault for Unnoticed<F> {
    fn name(&self) -> String {
        format!("{}, {}", self.fault.name(), self.pause.name())
    }

    fn inject(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async {
            self.pause.inject().await?;
            self.fault.inject().await
        })
    }

    fn undo(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async {
            self.fault.undo().await?;
            self.pause.undo().await
        })
    }
}
