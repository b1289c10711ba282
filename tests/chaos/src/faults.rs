//! Faults of nodes, connections, the database and clients. Each is a small type that can be
//! injected and undone.

pub(crate) mod client;
pub(crate) mod clock;
pub(crate) mod cluster;
pub(crate) mod database;
pub(crate) mod link;
pub(crate) mod node;
pub(crate) mod node_list;
pub(crate) mod sentinel;
#[cfg(test)]
mod tests;

use std::fmt;
use std::time::Duration;

use anyhow::ensure;
use futures_util::future::BoxFuture;
use tokio::time::{Instant, sleep};

/// How long servers or clients may take to recover from a fault, on a busy machine.
const RECOVERY: Duration = Duration::from_mins(1);

/// A fault that lasts for a while.
pub(crate) trait Fault: fmt::Debug + Send + Sync {
    /// The fault and its target, as the timeline shows them.
    fn name(&self) -> String;

    /// Injects the fault.
    fn inject(&self) -> BoxFuture<'_, anyhow::Result<()>>;

    /// Ends the fault.
    fn undo(&self) -> BoxFuture<'_, anyhow::Result<()>>;

    /// Whether the fault has had an effect. Called right before it is undone.
    fn bites(&self) -> BoxFuture<'_, bool> {
        Box::pin(std::future::ready(true))
    }

    /// `Err` with the reason if the fault is impossible on this machine.
    fn available(&self) -> Result<(), String> {
        Ok(())
    }
}

/// Waits until `condition` holds. The error says that `what` has not happened.
pub(crate) async fn until<F: Future<Output = bool>>(
    what: &str,
    mut condition: impl FnMut() -> F,
) -> anyhow::Result<()> {
    let limit = Instant::now() + RECOVERY;
    while !condition().await {
        ensure!(Instant::now() < limit, "not within {RECOVERY:?}: {what}");
        sleep(Duration::from_millis(50)).await;
    }
    Ok(())
}
