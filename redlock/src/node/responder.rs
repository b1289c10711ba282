//! Callbacks for a node's answers, and for its release notices.

use std::fmt;
use std::sync::Arc;

use crate::error::{Cause, NodeError};
use crate::node::Reply;

/// One node's answer to one request.
pub(crate) type Answered = Result<Reply, NodeError>;

/// Delivers the answer to one request. If dropped unused, it reports a failure, so no round waits for a lost request.
pub struct Responder {
    deliver: Option<Box<dyn FnOnce(Answered) + Send>>,
    /// With the number of the node. `None` if the request is always needed.
    condition: Option<(Condition, usize)>,
}

/// Tells whether a queued request must still be sent to the node with the given number.
pub(crate) type Condition = Arc<dyn Fn(usize) -> bool + Send + Sync>;

impl Responder {
    pub(crate) fn new(deliver: impl FnOnce(Answered) + Send + 'static) -> Self {
        Self {
            deliver: Some(Box::new(deliver)),
            condition: None,
        }
    }

    /// Lets node number `node` drop the request if `condition` is false when its turn comes.
    pub(crate) fn only_if(mut self, condition: Option<Condition>, node: usize) -> Self {
        self.condition = condition.map(|condition| (condition, node));
        self
    }

    pub(crate) fn is_needed(&self) -> bool {
        self.condition
            .as_ref()
            .is_none_or(|(holds, node)| holds(*node))
    }

    /// Delivers the answer.
    pub fn send(mut self, answer: Result<Reply, NodeError>) {
        if let Some(deliver) = self.deliver.take() {
            deliver(answer);
        }
    }
}

impl Drop for Responder {
    fn drop(&mut self) {
        if let Some(deliver) = self.deliver.take() {
            deliver(Err(NodeError::new(
                Cause::Refused,
                "the node stopped before it answered",
            )));
        }
    }
}

impl fmt::Debug for Responder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Responder").finish_non_exhaustive()
    }
}

/// Receives the release notices of one node: the value of each lock that was released. `None` says that the subscription
/// has started, so an earlier release may have been missed.
pub type Subscriber = Arc<dyn Fn(Option<&[u8]>) + Send + Sync>;
