//! Runs the steps of connecting that may block on other threads, so that they cannot hold up lease
//! renewals.

use std::io;
use std::sync::Arc;

use tokio::runtime::Handle;
use tokio::sync::{Semaphore, oneshot};

/// The maximum number of threads for one step of one node. A blocked thread cannot be stopped, so
/// without a limit, every attempt would leave another one behind.
const MAX_THREADS_PER_STEP: usize = 4;

/// A bounded number of threads.
#[derive(Clone)]
pub(super) struct BlockingThreads(Arc<Semaphore>);

impl BlockingThreads {
    pub(super) fn new() -> Self {
        Self(Arc::new(Semaphore::new(MAX_THREADS_PER_STEP)))
    }

    /// Waits for a free thread, and runs `work` and its future there. If the caller stops waiting,
    /// the future is dropped at its next await point. Fails if `work` panics.
    pub(super) async fn run<F>(
        &self,
        work: impl FnOnce() -> F + Send + 'static,
    ) -> io::Result<F::Output>
    where
        F: Future<Output: Send + 'static>,
    {
        let permit = Arc::clone(&self.0).acquire_owned().await;
        let (mut deliver, output) = oneshot::channel();
        tokio::task::spawn_blocking(move || {
            let _permit = permit;
            let working = work();
            Handle::current().block_on(async {
                tokio::select! {
                    biased;
                    output = working => drop(deliver.send(output)),
                    () = deliver.closed() => {}
                }
            });
        });
        let panicked = |_| io::Error::other("the connect function panicked");
        output.await.map_err(panicked)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::RwLock;

    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn work_that_blocks_takes_a_bounded_number_of_threads() {
        let (threads, gate) = (BlockingThreads::new(), Arc::new(RwLock::new(())));
        let closed = gate.write().unwrap();
        for _ in 0..10 * MAX_THREADS_PER_STEP {
            let gate = Arc::clone(&gate);
            let abandoned = threads.run(async move || drop(gate.read())).now_or_never();
            assert!(abandoned.is_none());
        }
        assert_eq!(Arc::strong_count(&gate) - 1, MAX_THREADS_PER_STEP);
        drop(closed);
    }
}
