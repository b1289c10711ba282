//! A request in the queue of the commit loop, with its caller and its deadline.

use std::time::{Duration, Instant};

use tokio::sync::oneshot;

use crate::domain::request::Request;
use crate::domain::unit_of_work::Answer;
use crate::repository::batch::BatchRequest;
use crate::repository::error::RepositoryError;

/// How long a late request is kept before it is refused. A refused lease, which may come meanwhile, gives a better
/// reason. Requests that have met locked rows get no margin, because their next wait is longer.
const MARGIN: Duration = Duration::from_millis(300);

/// What a caller gets.
pub(super) type AnswerOrError = Result<Answer, RepositoryError>;

/// A request that waits, or is being carried out.
pub(super) struct QueuedRequest {
    pub(super) batch: BatchRequest,
    /// When the request is refused if it has not begun.
    pub(super) until: Instant,
    /// How many leases it has lost.
    pub(super) lost_leases: u32,
    /// Whether the request has left a transaction because other writers had its rows locked.
    pub(super) met_locked_rows: bool,
    /// Closed if the caller was cancelled.
    caller: Option<oneshot::Sender<AnswerOrError>>,
}

impl QueuedRequest {
    pub(super) fn new(
        request: Request,
        wait: Duration,
    ) -> (Self, oneshot::Receiver<AnswerOrError>) {
        let batch = BatchRequest::new(request);
        let (caller, answer) = oneshot::channel();
        let request = Self {
            until: batch.arrived + wait,
            batch,
            lost_leases: 0,
            met_locked_rows: false,
            caller: Some(caller),
        };
        (request, answer)
    }

    pub(super) fn answer(&mut self, answer: AnswerOrError) {
        if let Some(caller) = self.caller.take() {
            let _ = caller.send(answer);
        }
    }

    /// How many changes the request adds to a transaction. Those of a whole order are not known yet.
    pub(super) fn size(&self) -> usize {
        let changes = self.batch.request.changes.len();
        changes.max(self.batch.keys.len())
    }

    /// Whether the caller still waits for the answer.
    pub(super) fn is_awaited(&self) -> bool {
        self.caller
            .as_ref()
            .is_some_and(|caller| !caller.is_closed())
    }

    /// Whether the request is to be refused.
    pub(super) fn is_late(&self, now: Instant) -> bool {
        let margin = if self.met_locked_rows {
            Duration::ZERO
        } else {
            MARGIN
        };
        now >= self.until + margin
    }
}
