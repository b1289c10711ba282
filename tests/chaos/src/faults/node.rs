//! Faults of a lock node, as a process or in a container.

use std::iter;
use std::sync::Arc;

use futures_util::TryFutureExt as _;
use futures_util::future::{BoxFuture, try_join_all};
use testkit::{RedisServer, Restart};

use super::Fault;

/// A lock node, or another Redis.
#[derive(Debug)]
pub(crate) struct Node {
    /// The name, such as `node 1`.
    pub(crate) name: String,
    pub(crate) server: RedisServer,
}

/// The kind of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum How {
    /// It is killed, and comes back with its data.
    KillAndReturn,
    /// It is killed, and comes back without its data.
    KillAndForget,
    /// Its keys are deleted while it runs.
    Flush,
    /// It evicts the keys that expire soonest, which include all locks.
    Evict,
    /// It hangs (SIGSTOP; a container is paused).
    Stop,
    /// Its container is disconnected from the network.
    Disconnect,
}

/// The name of a fault that loses the data.
pub(crate) const FORGOTTEN: &str = "dead, then empty";

/// A fault of one node.
#[derive(Debug)]
pub(crate) struct NodeFault {
    pub(crate) node: Arc<Node>,
    pub(crate) how: How,
}

impl Fault for NodeFault {
    fn name(&self) -> String {
        let what = match self.how {
            How::KillAndReturn => "dead",
            How::KillAndForget => FORGOTTEN,
            How::Flush => "flushed",
            How::Evict => "evicting",
            How::Stop => "hung",
            How::Disconnect => "off the network",
        };
        format!("{} {what}", self.node.name)
    }

    fn inject(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async {
            match self.how {
                How::KillAndReturn | How::KillAndForget => self.node.server.kill().await?,
                How::Flush => drop(self.node.server.command(&["FLUSHALL"]).await?),
                How::Evict => {
                    let policy = ["CONFIG", "SET", "maxmemory-policy", "volatile-ttl"];
                    self.node.server.command(&policy).await?;
                    self.node.server.evict().await?;
                }
                How::Stop => self.node.server.pause().await?,
                How::Disconnect => self.node.server.disconnect().await?,
            }
            Ok(())
        })
    }

    fn undo(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async {
            match self.how {
                How::KillAndReturn => self.node.server.restart(Restart::WithData).await?,
                How::KillAndForget => self.node.server.restart(Restart::Empty).await?,
                How::Flush | How::Evict => {}
                How::Stop => self.node.server.resume().await?,
                How::Disconnect => self.node.server.connect().await?,
            }
            Ok(())
        })
    }

    fn available(&self) -> Result<(), String> {
        match self.how {
            How::Disconnect if !self.node.server.is_in_container() => {
                Err("a process has no network of its own; a container has".to_owned())
            }
            _ => Ok(()),
        }
    }
}

/// A majority of the lock nodes fails at the same moment.
#[derive(Debug)]
pub(crate) struct QuorumLoss {
    name: &'static str,
    faults: Vec<NodeFault>,
}

impl QuorumLoss {
    /// The first node hangs, and the others are dead.
    pub(crate) fn new(nodes: &[Arc<Node>]) -> Self {
        let hows = iter::once(How::Stop).chain(iter::repeat(How::KillAndReturn));
        Self::of("lock nodes without a quorum", nodes, hows)
    }

    /// The nodes keep running, but lose their keys in this way.
    pub(crate) fn of_keys(nodes: &[Arc<Node>], how: How) -> Self {
        let name = if how == How::Evict {
            "a majority evicts keys"
        } else {
            "a majority is flushed"
        };
        Self::of(name, nodes, iter::repeat(how))
    }

    fn of(name: &'static str, nodes: &[Arc<Node>], hows: impl Iterator<Item = How>) -> Self {
        let majority = nodes[..=nodes.len() / 2].iter().cloned();
        let faults = majority
            .zip(hows)
            .map(|(node, how)| NodeFault { node, how });
        Self {
            name,
            faults: faults.collect(),
        }
    }
}

impl Fault for QuorumLoss {
    fn name(&self) -> String {
        self.name.to_owned()
    }

    fn inject(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(try_join_all(self.faults.iter().map(Fault::inject)).map_ok(drop))
    }

    fn undo(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(try_join_all(self.faults.iter().map(Fault::undo)).map_ok(drop))
    }
}
