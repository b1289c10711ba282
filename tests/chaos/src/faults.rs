//! Faults of nodes, connections, the database and clients. Each is a small type that can be injected and undone.

pub(crate) mod client;
pub(crate) mod clock;
pub(crate) mod database;
pub(crate) mod link;
pub(crate) mod node;
pub(crate) mod node_list;
#[cfg(test)]
mod tests;

use std::fmt;

use futures_util::future::BoxFuture;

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
