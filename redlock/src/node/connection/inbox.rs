//! The requests that a worker has not sent yet.

use std::collections::VecDeque;
use std::pin::pin;

use tokio::sync::mpsc::UnboundedReceiver;

use super::PendingRequest;
use super::backlog::Backlog;
use super::unanswered::UnansweredClaims;
use crate::error::NodeError;

/// The maximum number of releases kept for an unreachable node. Any further keys are left to expire
/// with their ttl, except those of [`UnansweredClaims`].
const MAX_UNDELIVERED_RELEASES: usize = 16 * 1024;

/// The requests to one node, in order.
pub(super) struct Inbox {
    requests: UnboundedReceiver<PendingRequest>,
    /// Requests that have left the channel but still need to be sent or resent. They go ahead of
    /// those in the channel.
    first: VecDeque<PendingRequest>,
    pub(super) unanswered: UnansweredClaims,
}

impl Inbox {
    pub(super) fn new(requests: UnboundedReceiver<PendingRequest>) -> Self {
        Self {
            requests,
            first: VecDeque::new(),
            unanswered: UnansweredClaims::default(),
        }
    }

    /// Whether the inbox is empty and will stay empty, because every handle has been dropped.
    pub(super) fn is_closed_and_empty(&self) -> bool {
        self.first.is_empty() && self.requests.is_closed() && self.requests.is_empty()
    }

    /// Returns how many requests are ready.
    pub(super) fn len(&self) -> usize {
        self.first.len() + self.requests.len()
    }

    /// Waits for the next request. `None` when every handle is dropped. Cancel-safe.
    pub(super) async fn next(&mut self) -> Option<PendingRequest> {
        match self.first.pop_front() {
            None => self.requests.recv().await,
            first => first,
        }
    }

    /// Returns the next request that is ready, without waiting.
    pub(super) fn try_next(&mut self) -> Option<PendingRequest> {
        self.first
            .pop_front()
            .or_else(|| self.requests.try_recv().ok())
    }

    /// Puts `requests` before all others, in their order.
    pub(super) fn put_back(
        &mut self,
        requests: impl IntoIterator<Item = PendingRequest, IntoIter: DoubleEndedIterator>,
    ) {
        for pending in requests.into_iter().rev() {
            self.first.push_front(pending);
        }
    }

    /// Queues `requests` for another try, behind the other retries and before all new requests.
    pub(super) fn retry(&mut self, requests: impl IntoIterator<Item = PendingRequest>) {
        self.first.extend(requests);
    }

    /// Queues the releases of the unanswered claims, now that the node responds again.
    pub(super) fn retry_unanswered_releases(&mut self, backlog: &Backlog) {
        let releases = self.unanswered.take_releases();
        self.retry(releases.map(|release| PendingRequest::kept(release, backlog)));
    }

    /// Takes the requests that were put back or wait for another try, oldest first.
    pub(super) fn take_retries(&mut self) -> VecDeque<PendingRequest> {
        std::mem::take(&mut self.first)
    }

    /// Drops the undelivered releases whose keys have expired.
    pub(super) fn drop_expired_releases(&mut self) {
        self.first.retain(|release| !release.is_expired_release());
    }

    /// Keeps an undelivered release for the next connection.
    pub(super) fn keep_undelivered_release(&mut self, release: Option<PendingRequest>) {
        let Some(release) = release else { return };
        self.unanswered.note_release(&release);
        if self.first.len() < MAX_UNDELIVERED_RELEASES {
            self.first.push_back(release);
        }
    }

    /// Rejects incoming requests with `outage` until the future `until` completes. Releases are
    /// also kept for the next connection.
    pub(super) async fn reject_requests_until<O>(
        &mut self,
        outage: &NodeError,
        until: impl Future<Output = O>,
    ) -> O {
        let mut until = pin!(until);
        loop {
            tokio::select! {
                biased;
                output = &mut until => return output,
                Some(pending) = self.requests.recv() => self.keep_undelivered_release(pending.fail_and_keep_if_release(outage)),
            }
        }
    }
}
