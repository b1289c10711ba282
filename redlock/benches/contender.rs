//! The contenders behind one interface.

mod bare;

use std::time::{Duration, Instant};

use anyhow::bail;
use redlock::{Guard, NodeState, Redlock, RestartGuard};
use rslock::{LockGuard, LockManager};
use serde::{Deserialize, Serialize};

use self::bare::{Bare, Claim, Commands};

/// The ttl of the locks, except in `many-leases`. It is longer than any turn, so that a key
/// that is left behind does not expire before it is counted.
pub(crate) const TTL: Duration = Duration::from_mins(1);
/// The longest warm-up.
const WARM_UP: Duration = Duration::from_secs(1);

/// The contenders, by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    /// This crate with its defaults. Only the restart guard takes no time, because the nodes have
    /// just been started. It is not off, so that locks still carry the marker.
    Redlock,
    /// The same in the program of `--release`.
    Release,
    /// This crate with shared locks.
    Readers,
    /// `SET NX PX`, then compare and delete, through the redis crate.
    Bare,
    /// A short script with a fencing token, through the redis crate.
    PlainScript,
    /// The published crate with its defaults: random pauses of up to 200 ms between attempts, and a
    /// response timeout of 500 ms.
    Rslock,
}

/// A connected contender.
#[derive(Clone)]
pub(crate) enum Contender {
    Redlock(Redlock),
    Readers(Redlock),
    Bare(Bare),
    Rslock(LockManager),
}

/// A lock that is held.
pub(crate) enum Held {
    Redlock(Guard),
    Bare(Claim),
    Rslock(LockGuard),
}

impl Kind {
    /// The name in the tables.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Redlock => "redlock",
            Self::Release => "release",
            Self::Readers => "readers",
            Self::Bare => "bare lock",
            Self::PlainScript => "plain script",
            Self::Rslock => "rslock",
        }
    }

    /// Connects the contender to the nodes. `far` nodes are behind a network with latency.
    pub(crate) async fn connect(self, urls: &[String], far: bool) -> anyhow::Result<Contender> {
        let contender = match self {
            Self::Redlock | Self::Release => Contender::Redlock(ours(urls, TTL).await?),
            Self::Readers => Contender::Readers(ours(urls, TTL).await?),
            Self::Bare => Contender::Bare(Bare::connect(urls, Commands::Bare, far).await?),
            Self::PlainScript => Contender::Bare(Bare::connect(urls, Commands::Plain, far).await?),
            Self::Rslock => Contender::Rslock(LockManager::new(urls.to_vec())),
        };
        contender.warm_up().await?;
        Ok(contender)
    }

    /// Connects the contender to the Redis Cluster that has the shards at `urls`.
    pub(crate) async fn connect_to_cluster(self, urls: Vec<String>) -> anyhow::Result<Contender> {
        let contender = match self {
            Self::Redlock | Self::Release => Contender::Redlock(ours_on_cluster(&urls)?),
            Self::Rslock => Contender::Rslock(LockManager::new_cluster(urls)?),
            _ => bail!("{} cannot use a cluster", self.name()),
        };
        contender.warm_up().await?;
        Ok(contender)
    }
}

impl Contender {
    /// Loads scripts and takes memory before anything is measured. Far nodes get fewer cycles.
    pub(crate) async fn warm_up(&self) -> anyhow::Result<()> {
        let started = Instant::now();
        for _ in (0..100).take_while(|_| started.elapsed() < WARM_UP) {
            let held = self.acquire("bench:warm-up").await?;
            self.release(held).await?;
        }
        Ok(())
    }

    /// Acquires the lock. Waits for it if another task holds it.
    pub(crate) async fn acquire(&self, key: &str) -> anyhow::Result<Held> {
        Ok(match self {
            Self::Redlock(redlock) => Held::Redlock(redlock.lock(key).await?),
            Self::Readers(redlock) => Held::Redlock(redlock.lock_shared(key).await?),
            Self::Bare(bare) => Held::Bare(bare.acquire(key, TTL).await?),
            Self::Rslock(manager) => Held::Rslock(manager.acquire(key, TTL).await?),
        })
    }

    /// Acquires a lock of this crate with its own `ttl`.
    pub(crate) async fn acquire_for(&self, key: &str, ttl: Duration) -> anyhow::Result<Held> {
        let Self::Redlock(redlock) = self else {
            bail!("the contender has only one ttl");
        };
        Ok(Held::Redlock(redlock.lock(key).ttl(ttl).await?))
    }

    /// Asks the nodes once, without waiting and without a second try. `None` if the lock is
    /// refused.
    pub(crate) async fn try_acquire(&self, key: &str) -> Option<Held> {
        match self {
            Self::Redlock(redlock) => redlock.try_lock(key).await.ok().map(Held::Redlock),
            Self::Readers(_) => self.acquire(key).await.ok(),
            Self::Bare(bare) => bare.acquire(key, TTL).await.ok().map(Held::Bare),
            Self::Rslock(manager) => {
                let mut manager = manager.clone();
                manager.set_retry(1, Duration::ZERO);
                manager
                    .lock(key, TTL)
                    .await
                    .ok()
                    .map(|lock| Held::Rslock(LockGuard { lock }))
            }
        }
    }

    /// Releases the lock in the background, as dropping a guard of this crate does.
    pub(crate) fn let_go(&self, held: Held) {
        if let Held::Redlock(guard) = held {
            drop(guard);
        } else {
            let contender = self.clone();
            // A release that fails leaves a key, and keys that are left are counted.
            tokio::spawn(async move { contender.release(held).await });
        }
    }

    /// Ends the scope of a guard. Only this crate releases a guard that is dropped, so the others
    /// wait for their release.
    pub(crate) async fn end_scope(&self, held: Held) -> anyhow::Result<()> {
        match held {
            Held::Redlock(guard) => drop(guard),
            held => self.release(held).await?,
        }
        Ok(())
    }

    /// Releases the lock. Fails if the lease was lost before.
    pub(crate) async fn release(&self, held: Held) -> anyhow::Result<()> {
        match (self, held) {
            (Self::Redlock(_) | Self::Readers(_), Held::Redlock(guard)) => guard.release().await?,
            (Self::Bare(bare), Held::Bare(claim)) => bare.release(claim).await?,
            (Self::Rslock(_), Held::Rslock(guard)) => guard.release().await,
            _ => bail!("the lock is another contender's"),
        }
        Ok(())
    }

    /// Waits until all releases have reached the nodes.
    pub(crate) async fn settle(&self) {
        match self {
            Self::Redlock(redlock) | Self::Readers(redlock) => {
                redlock.close(Duration::from_secs(20)).await;
            }
            Self::Bare(bare) => bare.settle().await,
            Self::Rslock(_) => {}
        }
    }
}

/// Returns a manager of this crate that is connected to all nodes.
pub(crate) async fn ours(urls: &[String], ttl: Duration) -> anyhow::Result<Redlock> {
    let builder = Redlock::builder().nodes(urls).ttl(ttl).max_ttl(ttl);
    let redlock = builder
        .restart_guard(RestartGuard::For(Duration::ZERO))
        .build()?;
    for _ in 0..200 {
        let inspection = redlock.inspect("bench:warm-up").await;
        if inspection
            .nodes
            .iter()
            .all(|node| node.state == NodeState::Free)
        {
            return Ok(redlock);
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    bail!("the nodes do not answer")
}

/// Returns a manager for the cluster that has the shards at `urls`.
fn ours_on_cluster(urls: &[String]) -> anyhow::Result<Redlock> {
    let hosts = urls.join(",").replace("redis://", "");
    let build = |guard| {
        let builder = Redlock::builder().nodes([format!("redis+cluster://{hosts}")]);
        builder.ttl(TTL).max_ttl(TTL).restart_guard(guard).build()
    };
    // The bench is also built with releases that have no guard for a cluster.
    Ok(build(RestartGuard::For(Duration::ZERO)).or_else(|_| build(RestartGuard::Off))?)
}
