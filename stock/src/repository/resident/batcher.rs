//! Lets all callers that wait share one query, or one call of Redis.

use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;

use crate::repository::error::RepositoryError;

/// A batch takes no further question once it has this size.
const FULL: usize = 1_000;

/// A question, its size, and its caller.
type Waiting<Q, A> = (Q, usize, oneshot::Sender<Result<A, RepositoryError>>);

/// The way to a task that handles one batch at a time. The task ends when this value is dropped.
#[derive(Debug)]
pub(super) struct Batcher<Q, A>(UnboundedSender<Waiting<Q, A>>);

impl<Q: Send + 'static, A: Send + 'static> Batcher<Q, A> {
    /// `respond` returns the responses in the order of the questions.
    pub(super) fn new<F>(respond: impl Fn(Vec<Q>) -> F + Send + 'static) -> Self
    where
        F: Future<Output = Vec<Result<A, RepositoryError>>> + Send,
    {
        let (sender, mut waiting) = unbounded_channel();
        tokio::spawn(async move {
            while let Some(batch) = next_batch(&mut waiting).await {
                let (questions, callers): (Vec<_>, Vec<_>) = batch
                    .into_iter()
                    .map(|(question, _, caller)| (question, caller))
                    .unzip();
                for (caller, response) in callers.into_iter().zip(respond(questions).await) {
                    let _ = caller.send(response);
                }
            }
        });
        Self(sender)
    }

    /// Returns the response of a batch that begins after this call.
    pub(super) async fn ask(&self, question: Q, size: usize) -> Result<A, RepositoryError> {
        let (caller, response) = oneshot::channel();
        // Sending fails only if the task that runs the batches has ended. Ignore that here: the
        // failed send drops `caller`, so the next line returns an error.
        let _ = self.0.send((question, size, caller));
        response.await.map_err(|_| RepositoryError::Overloaded)?
    }
}

/// Waits for a question, and adds those behind it. Leaves out those whose callers are gone.
async fn next_batch<Q, A>(
    waiting: &mut UnboundedReceiver<Waiting<Q, A>>,
) -> Option<Vec<Waiting<Q, A>>> {
    let (mut batch, mut total) = (Vec::new(), 0);
    while batch.is_empty() || (total < FULL && !waiting.is_empty()) {
        let (question, size, caller) = waiting.recv().await?;
        if !caller.is_closed() {
            total += size;
            batch.push((question, size, caller));
        }
        if waiting.is_empty() {
            // Yield once, so that more callers can join this batch. Callers that got their
            // responses together tend to ask again together, and each batch costs a round trip.
            tokio::task::yield_now().await;
        }
    }
    Some(batch)
}
