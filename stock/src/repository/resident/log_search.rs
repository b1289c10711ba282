//! Searches the log for request ids. Each order asks, so all that wait share one query.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};

use crate::domain::request::RequestId;
use crate::repository::error::RepositoryError;
use crate::store::{Store, StoreError};

/// The most ids in one query.
const AT_ONCE: usize = 1_000;

/// How long a new order waits for the search. Redis takes orders without the database, too.
const PATIENCE: Duration = Duration::from_secs(2);

type Question = (RequestId, oneshot::Sender<Result<bool, StoreError>>);

/// The way to the task that searches. The task ends when this value is dropped.
#[derive(Debug)]
pub(super) struct LogSearch(mpsc::Sender<Question>);

impl LogSearch {
    pub(super) fn new(store: Arc<Store>) -> Self {
        let (sender, questions) = mpsc::channel(AT_ONCE);
        tokio::spawn(answer_all(store, questions));
        Self(sender)
    }

    /// Whether the log has the request, by a query that begins after this call.
    pub(super) async fn has(&self, id: &RequestId) -> Result<bool, RepositoryError> {
        let (sender, answer) = oneshot::channel();
        // If the task has ended, the answer's channel closes.
        let _ = self.0.send((id.clone(), sender)).await;
        Ok(answer.await.map_err(|_| RepositoryError::Overloaded)??)
    }

    /// Like [`has`](Self::has), but false if the database does not answer soon.
    pub(super) async fn finds(&self, id: &RequestId) -> bool {
        let found = tokio::time::timeout(PATIENCE, self.has(id)).await;
        matches!(found, Ok(Ok(true)))
    }
}

async fn answer_all(store: Arc<Store>, mut questions: mpsc::Receiver<Question>) {
    let mut batch = Vec::new();
    while questions.recv_many(&mut batch, AT_ONCE).await > 0 {
        let mut ids: Vec<_> = batch.iter().map(|(id, _)| id.clone()).collect();
        ids.sort_unstable();
        ids.dedup();
        let logged = store.find_requests(&ids).await.map(|entries| {
            let ids = entries.into_iter().map(|entry| entry.request_id);
            ids.collect::<HashSet<_>>()
        });
        for (id, caller) in batch.drain(..) {
            let found = logged.as_ref().map(|logged| logged.contains(&id));
            let _ = caller.send(found.map_err(StoreError::clone));
        }
    }
}
