//! The repository with group commit: many requests share a transaction, and single changes are made under leases.
//!
//! A change of one record needs the Redlock lease of the record, which keeps the changes of different processes in
//! order. A request over several records, a *basket*, takes no lease. Each transaction locks its rows in the database,
//! so the stock is correct even if leases fail.
//!
//! - `leases`: which record has a lease
//! - `lease_request`: how a lease is taken
//! - `commit_loop`: waiting requests, and the task that starts transactions
//! - `repository::batch`: one transaction

mod commit_loop;
mod lease_request;
mod leases;
mod queued_request;
mod stuck_rows;

use std::sync::Arc;
use std::time::Duration;

use redlock::Redlock;
use tokio::sync::{mpsc, oneshot};

use self::commit_loop::{Command, CommitLoop};
use self::queued_request::{AnswerOrError, QueuedRequest};
use super::{BoxFuture, StockRepository};
use crate::domain::request::{Request, RequestId};
use crate::domain::unit_of_work::Answer;
use crate::failpoint;
use crate::metrics::Meters;
use crate::repository::error::RepositoryError;
use crate::store::{Store, StoreError};

/// How long a request waits unless [`Redlocked::wait`] says otherwise.
const WAIT: Duration = Duration::from_secs(15);

/// Group commit under leases.
///
/// Clones share everything. A request that has begun continues if its caller is cancelled.
#[derive(Debug, Clone)]
pub struct Redlocked {
    store: Arc<Store>,
    wait: Duration,
    takes_leases: bool,
    /// The way to the commit loop. The loop ends with the last sender.
    commands: mpsc::UnboundedSender<Command>,
}

impl Redlocked {
    /// A repository on this store, with leases of this lock manager.
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    #[must_use]
    pub fn new(store: Arc<Store>, redlock: Redlock) -> Self {
        let (commands, receiver) = mpsc::unbounded_channel();
        tokio::spawn(
            CommitLoop::new(store.clone(), redlock, Meters::new("redlock"), receiver).run(),
        );
        Self {
            store,
            wait: WAIT,
            takes_leases: true,
            commands,
        }
    }

    /// How long a request may wait for leases and rows before it begins. After that it is refused and never carried out.
    /// The default is 15 seconds.
    #[must_use]
    pub fn wait(mut self, wait: Duration) -> Self {
        self.wait = wait;
        self
    }

    /// Treats single changes like baskets, which take no lease. Benchmarks measure what leases cost with it.
    #[doc(hidden)]
    #[must_use]
    pub fn without_leases(mut self) -> Self {
        self.takes_leases = false;
        self
    }

    /// Finishes and answers all requests, and releases all leases. Later requests are refused
    /// ([`RepositoryError::Overloaded`]). The lock manager and the store stay open.
    ///
    /// # Cancel safety
    ///
    /// Cancel-safe: closing goes on.
    pub async fn close(&self) {
        let _ = self.commands.send(Command::Close);
        self.commands.closed().await;
    }
}

impl StockRepository for Redlocked {
    fn store(&self) -> &Arc<Store> {
        &self.store
    }

    fn apply(&self, request: Request) -> BoxFuture<'_, Result<Answer, RepositoryError>> {
        Box::pin(async {
            request.check()?;
            let request_id = request.request_id.clone();
            let (mut request, answer) = QueuedRequest::new(request, self.wait);
            request.batch.takes_lease &= self.takes_leases;
            self.commands
                .send(Command::Apply(Box::new(request)))
                .map_err(|_| RepositoryError::Overloaded)?;
            if failpoint::planted("redlocked-answered-early") {
                return answer_early(request_id, answer).await;
            }
            answer.await.unwrap_or_else(|_| {
                // The transaction has panicked.
                let source = StoreError::from(sqlx::Error::WorkerCrashed);
                Err(RepositoryError::OutcomeUnknown { request_id, source })
            })
        })
    }
}

/// A planted bug: answers before the commit if that takes more than a moment. The request goes on.
async fn answer_early(
    request_id: RequestId,
    answer: oneshot::Receiver<AnswerOrError>,
) -> AnswerOrError {
    match tokio::time::timeout(Duration::from_millis(2), tokio::spawn(answer)).await {
        Ok(Ok(Ok(answer))) => answer,
        _ => Ok(Answer {
            request_id,
            records: Vec::new(),
            replayed: false,
        }),
    }
}
