//! The layer of an instance's stack that lets the service forward jobs to another instance.

use std::sync::{Arc, Weak};

use crate::engine::{Job, JobResult};
use crate::repository::{BoxFuture, StockRepository};
use crate::rw_lock::RwLock;
use crate::store::Store;

/// Passes jobs to the sender of a running service, and otherwise to the local repository.
///
/// An instance opens before its service has an address, so the sender is attached later.
#[derive(Debug)]
pub(crate) struct Router {
    pub(crate) local: Arc<dyn StockRepository>,
    sender: RwLock<Option<Weak<dyn StockRepository>>>,
}

impl Router {
    pub(super) fn new(local: Arc<dyn StockRepository>) -> Self {
        let sender = RwLock::new(None);
        Self { local, sender }
    }

    /// Routes all further jobs through `sender`, for as long as it is alive.
    pub(crate) fn attach_sender(&self, sender: Weak<dyn StockRepository>) {
        *self.sender.write() = Some(sender);
    }
}

impl StockRepository for Router {
    fn store(&self) -> &Arc<Store> {
        self.local.store()
    }

    fn run(&self, job: Job) -> BoxFuture<'_, JobResult> {
        match self.sender.read().as_ref().and_then(Weak::upgrade) {
            Some(sender) => Box::pin(async move { sender.run(job).await }),
            None => self.local.run(job),
        }
    }

    /// Background jobs are never forwarded.
    fn run_together(&self, jobs: Vec<Job>) -> BoxFuture<'_, Vec<JobResult>> {
        self.local.run_together(jobs)
    }
}
