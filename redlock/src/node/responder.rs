//! Callbacks for a node's responses, and for its release notices.

use std::fmt;
use std::sync::Arc;

use crate::error::{Cause, NodeError};
use crate::node::Reply;

/// One node's response to one request.
pub(crate) type Response = Result<Reply, NodeError>;

/// Delivers the response to one request. If you drop it without responding, it reports a failure,
/// so that no round is left waiting for a lost request.
pub struct Responder {
    recipient: Option<Arc<dyn Recipient>>,
    /// The index that identifies the node to the recipient.
    node: usize,
}

/// Receives the responses of all nodes to one request.
pub(crate) trait Recipient: Send + Sync {
    fn receive(&self, node: usize, response: Response);

    /// Whether the request still needs to be sent to node number `node`, if it has not left this
    /// process yet.
    fn needs_request(&self, _node: usize) -> bool {
        true
    }

    /// Whether the request must not share its call with other requests.
    fn needs_own_call(&self) -> bool {
        false
    }
}

impl Responder {
    pub(crate) fn for_recipient(recipient: Arc<dyn Recipient>, node: usize) -> Self {
        Self {
            recipient: Some(recipient),
            node,
        }
    }

    /// Returns a responder that calls `deliver`.
    #[cfg(any(test, feature = "internals"))]
    pub(crate) fn new(deliver: impl FnOnce(Response) + Send + 'static) -> Self {
        use crate::mutex::Mutex;

        struct Callback<F>(Mutex<Option<F>>);

        impl<F: FnOnce(Response) + Send> Recipient for Callback<F> {
            fn receive(&self, _node: usize, response: Response) {
                if let Some(deliver) = self.0.lock().take() {
                    deliver(response);
                }
            }
        }

        Self::for_recipient(Arc::new(Callback(Mutex::new(Some(deliver)))), 0)
    }

    pub(crate) fn is_request_still_needed(&self) -> bool {
        self.recipient
            .as_ref()
            .is_none_or(|recipient| recipient.needs_request(self.node))
    }

    pub(crate) fn needs_own_call(&self) -> bool {
        self.recipient
            .as_deref()
            .is_some_and(Recipient::needs_own_call)
    }

    /// Delivers the response.
    pub fn send(mut self, response: Result<Reply, NodeError>) {
        if let Some(recipient) = self.recipient.take() {
            recipient.receive(self.node, response);
        }
    }
}

impl Drop for Responder {
    fn drop(&mut self) {
        if let Some(recipient) = self.recipient.take() {
            let error = NodeError::new(Cause::Refused, "the node stopped before it responded");
            recipient.receive(self.node, Err(error));
        }
    }
}

impl fmt::Debug for Responder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Responder").finish_non_exhaustive()
    }
}

/// A callback for one node's release notices, which receives the text of each notice.
/// `None` means that the subscription has just started, so an earlier release may have been missed.
pub type Subscriber = Arc<dyn Fn(Option<&[u8]>) + Send + Sync>;
