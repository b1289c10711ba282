//! The requests that a worker has not sent yet.

use std::collections::VecDeque;
use std::pin::pin;

use tokio::sync::mpsc::UnboundedReceiver;

use super::Pending;
use crate::error::NodeError;

/// Most releases that are kept for an unreachable node. Beyond this limit, keys expire with their ttl.
const UNDELIVERED: usize = 16 * 1024;

/// The requests to one node, in order.
pub(super) struct Inbox {
    requests: UnboundedReceiver<Pending>,
    /// Requests that go before the others: undelivered releases, and requests that found no script.
    pub(super) first: VecDeque<Pending>,
}

impl Inbox {
    pub(super) fn new(requests: UnboundedReceiver<Pending>) -> Self {
        let first = VecDeque::new();
        Self { requests, first }
    }

    /// Whether no request is left, and none can come, because every handle is dropped.
    pub(super) fn is_done(&self) -> bool {
        self.first.is_empty() && self.requests.is_closed() && self.requests.is_empty()
    }

    /// Returns how many requests are ready.
    pub(super) fn len(&self) -> usize {
        self.first.len() + self.requests.len()
    }

    /// Waits for the next request. `None` when every handle is dropped. Cancel-safe.
    pub(super) async fn next(&mut self) -> Option<Pending> {
        match self.first.pop_front() {
            None => self.requests.recv().await,
            first => first,
        }
    }

    /// Returns the next request that is ready, without waiting.
    pub(super) fn ready(&mut self) -> Option<Pending> {
        self.first
            .pop_front()
            .or_else(|| self.requests.try_recv().ok())
    }

    /// Keeps an undelivered release for the next connection.
    pub(super) fn keep(&mut self, release: Option<Pending>) {
        if self.first.len() < UNDELIVERED {
            self.first.extend(release);
        }
    }

    /// Rejects requests with `outage` until `until` is over. Keeps releases.
    pub(super) async fn reject_during<O>(
        &mut self,
        outage: &NodeError,
        until: impl Future<Output = O>,
    ) -> O {
        let mut until = pin!(until);
        loop {
            tokio::select! {
                biased;
                output = &mut until => return output,
                Some(pending) = self.requests.recv() => self.keep(pending.fail(outage)),
            }
        }
    }
}
