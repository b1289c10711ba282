//! The calls that are in flight on one connection.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesOrdered, FuturesUnordered};
use futures_util::{FutureExt as _, StreamExt as _};
use tokio::time::{Instant, timeout};

use super::lanes::Lane;
use super::{Call, CallError, PendingRequest};
use crate::error::{Cause, NodeError};
use crate::node::Request;

/// A call that has been sent and is waiting for its response.
pub(super) struct InFlightCall {
    pub(super) requests: Vec<PendingRequest>,
    pub(super) sent_at: Instant,
    /// The lane of a call to a cluster.
    pub(super) lane: Option<Lane>,
    number: u64,
}

/// The response to a call, with the number of the call.
type NumberedResponse<A> = (u64, Result<A, CallError>);

/// The calls in flight. A single server responds in the order of the calls, while a cluster
/// responds in any order.
pub(super) struct InFlightCalls<A> {
    /// The calls by their sequence number, so that the oldest comes first.
    open: BTreeMap<u64, InFlightCall>,
    last_number: u64,
    responses: ResponseQueue<A>,
}

enum ResponseQueue<A> {
    InOrder(FuturesOrdered<Call<A>>),
    AnyOrder {
        responses: FuturesUnordered<BoxFuture<'static, NumberedResponse<A>>>,
        limit: Duration,
    },
}

impl<A: Send + 'static> InFlightCalls<A> {
    pub(super) fn in_order() -> Self {
        Self::new(ResponseQueue::InOrder(FuturesOrdered::new()))
    }

    /// Creates an empty set whose calls do not wait for each other. Each call times out
    /// separately after `limit`. Only the check of the shards has timeouts of its own.
    pub(super) fn in_any_order(limit: Duration) -> Self {
        let responses = FuturesUnordered::new();
        Self::new(ResponseQueue::AnyOrder { responses, limit })
    }

    fn new(responses: ResponseQueue<A>) -> Self {
        Self {
            open: BTreeMap::new(),
            last_number: 0,
            responses,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.open.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    pub(super) fn oldest_first(&self) -> impl Iterator<Item = &InFlightCall> {
        self.open.values()
    }

    pub(super) fn requests_mut(&mut self) -> impl Iterator<Item = &mut PendingRequest> {
        self.open.values_mut().flat_map(|call| &mut call.requests)
    }

    pub(super) fn add(&mut self, requests: Vec<PendingRequest>, lane: Option<Lane>, call: Call<A>) {
        self.last_number += 1;
        let number = self.last_number;
        let is_check =
            |pending: &PendingRequest| matches!(pending.request, Request::CheckMarker { .. });
        let has_own_timeout = requests.first().is_some_and(is_check);
        let sent = InFlightCall {
            requests,
            sent_at: Instant::now(),
            lane,
            number,
        };
        self.open.insert(number, sent);
        match &mut self.responses {
            ResponseQueue::InOrder(responses) => responses.push_back(poll_once_to_send(call)),
            ResponseQueue::AnyOrder { responses, limit } => {
                let limit = if has_own_timeout {
                    Duration::MAX
                } else {
                    *limit
                };
                let responding = with_timeout(limit, call);
                responses.push(Box::pin(async move { (number, responding.await) }));
            }
        }
    }

    /// Waits for the next response, and returns it with its call. Returns `None` if no call is in
    /// flight. Cancel-safe.
    pub(super) async fn next(&mut self) -> Option<(InFlightCall, Result<A, CallError>)> {
        match &mut self.responses {
            ResponseQueue::InOrder(responses) => {
                let response = responses.next().await?;
                Some((self.take_oldest()?, response))
            }
            ResponseQueue::AnyOrder { responses, .. } => {
                let (number, response) = responses.next().await?;
                Some((self.open.remove(&number)?, response))
            }
        }
    }

    /// Puts back a call whose response has not been handled, so that
    /// [`into_requests`](Self::into_requests) includes its requests.
    pub(super) fn put_back(&mut self, call: InFlightCall) {
        self.open.insert(call.number, call);
    }

    /// Takes the call that was [put back](Self::put_back). This only works if the server responds
    /// in order.
    pub(super) fn take_put_back_call(&mut self) -> Result<InFlightCall, NodeError> {
        let lost = || NodeError::new(Cause::Protocol, "the client lost track of a call in flight");
        self.take_oldest().ok_or_else(lost)
    }

    fn take_oldest(&mut self) -> Option<InFlightCall> {
        Some(self.open.first_entry()?.remove())
    }

    /// Returns the requests of all calls in flight, oldest first.
    pub(super) fn into_requests(self) -> impl Iterator<Item = PendingRequest> {
        self.open.into_values().flat_map(|call| call.requests)
    }
}

/// Polls `call` once, so that it is sent now and not only when the calls in flight are next polled.
fn poll_once_to_send<A: Send + 'static>(mut call: Call<A>) -> Call<A> {
    match (&mut call).now_or_never() {
        Some(response) => Box::pin(std::future::ready(response)),
        None => call,
    }
}

async fn with_timeout<A>(limit: Duration, call: Call<A>) -> Result<A, CallError> {
    timeout(limit, call).await.unwrap_or_else(|_| {
        let detail = format!("no response from the shard for {limit:?}");
        Err(CallError::Silent(NodeError::new(Cause::Timeout, detail)))
    })
}
