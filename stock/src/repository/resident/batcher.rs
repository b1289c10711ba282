//! Combines concurrent callers into one database query or one Redis call.

use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;

use crate::repository::error::RepositoryError;

/// A batch stops accepting queries once their sizes add up to this much.
const MAX_BATCH_SIZE: usize = 1_000;

/// A query, its size, and the channel for its response.
type QueuedQuery<Q, R> = (Q, usize, oneshot::Sender<Result<R, RepositoryError>>);

/// A handle to a task that runs one batch at a time. The task ends when the handle is dropped.
#[derive(Debug)]
pub(super) struct Batcher<Q, R>(UnboundedSender<QueuedQuery<Q, R>>);

impl<Q: Send + 'static, R: Send + 'static> Batcher<Q, R> {
    /// Spawns the task. `respond` must return its responses in the same order as the queries.
    pub(super) fn new<F>(respond: impl Fn(Vec<Q>) -> F + Send + 'static) -> Self
    where
        F: Future<Output = Vec<Result<R, RepositoryError>>> + Send,
    {
        let (sender, mut waiting) = unbounded_channel();
        tokio::spawn(async move {
            while let Some(batch) = next_batch(&mut waiting).await {
                let (queries, callers): (Vec<_>, Vec<_>) = batch
                    .into_iter()
                    .map(|(query, _, caller)| (query, caller))
                    .unzip();
                for (caller, response) in callers.into_iter().zip(respond(queries).await) {
                    let _ = caller.send(response);
                }
            }
        });
        Self(sender)
    }

    /// Submits a query and waits for its response, which always comes from a batch that starts
    /// after this call.
    pub(super) async fn submit(&self, query: Q, size: usize) -> Result<R, RepositoryError> {
        let (caller, response) = oneshot::channel();
        // Sending fails only if the task that runs the batches has ended. Ignore that here: the
        // failed send drops `caller`, so the next line returns an error.
        let _ = self.0.send((query, size, caller));
        response.await.map_err(|_| RepositoryError::Overloaded)?
    }
}

/// Waits for a query, and batches it with those queued behind it. Skips queries whose callers were
/// cancelled.
async fn next_batch<Q, R>(
    waiting: &mut UnboundedReceiver<QueuedQuery<Q, R>>,
) -> Option<Vec<QueuedQuery<Q, R>>> {
    let (mut batch, mut total) = (Vec::new(), 0);
    while batch.is_empty() || (total < MAX_BATCH_SIZE && !waiting.is_empty()) {
        let (query, size, caller) = waiting.recv().await?;
        if !caller.is_closed() {
            total += size;
            batch.push((query, size, caller));
        }
        if waiting.is_empty() {
            // Yield once, so that more callers can join this batch. Callers that got their
            // responses together tend to ask again together, and each batch costs a round trip.
            tokio::task::yield_now().await;
        }
    }
    Some(batch)
}
