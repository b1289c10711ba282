//! Lets all callers that wait share one query, or one call of Redis.

use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;

use crate::repository::error::RepositoryError;

/// A batch takes no further question once it has this size.
const FULL: usize = 1_000;

/// A question, its size, and its caller.
type Waiting<Q, A> = (Q, usize, oneshot::Sender<Result<A, RepositoryError>>);

/// The way to a task that answers one batch at a time. The task ends when this value is dropped.
#[derive(Debug)]
pub(super) struct Batcher<Q, A>(UnboundedSender<Waiting<Q, A>>);

impl<Q: Send + 'static, A: Send + 'static> Batcher<Q, A> {
    /// `answer` returns the answers in the order of the questions.
    pub(super) fn new<F>(answer: impl Fn(Vec<Q>) -> F + Send + 'static) -> Self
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
                for (caller, answer) in callers.into_iter().zip(answer(questions).await) {
                    let _ = caller.send(answer);
                }
            }
        });
        Self(sender)
    }

    /// Returns the answer of a batch that begins after this call.
    pub(super) async fn ask(&self, question: Q, size: usize) -> Result<A, RepositoryError> {
        let (caller, answer) = oneshot::channel();
        // If the task has ended, the answer's channel closes.
        let _ = self.0.send((question, size, caller));
        answer.await.map_err(|_| RepositoryError::Overloaded)?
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
            // Clients that were answered together ask together, and each batch has a price.
            tokio::task::yield_now().await;
        }
    }
    Some(batch)
}
