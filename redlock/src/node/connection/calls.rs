//! The calls of one connection that have no response yet.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesOrdered, FuturesUnordered};
use futures_util::{FutureExt as _, StreamExt as _};
use tokio::time::{Instant, timeout};

use super::lanes::Lane;
use super::{Call, CallError, Pending};
use crate::error::{Cause, NodeError};

/// A call that was sent.
pub(super) struct InFlightCall {
    pub(super) requests: Vec<Pending>,
    pub(super) sent_at: Instant,
    /// The lane of a call to a cluster.
    pub(super) lane: Option<Lane>,
    number: u64,
}

/// The response to a call, with the number of the call.
type NumberedResponse<A> = (u64, Result<A, CallError>);

/// The open calls. A server responds in the order of the calls, and a cluster in any order.
pub(super) struct InFlightCalls<A> {
    /// By number, so the oldest call is first.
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

    /// Returns calls that do not wait for each other. Each one fails by itself after `limit`.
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

    pub(super) fn add(&mut self, requests: Vec<Pending>, lane: Option<Lane>, call: Call<A>) {
        self.last_number += 1;
        let number = self.last_number;
        let sent = InFlightCall {
            requests,
            sent_at: Instant::now(),
            lane,
            number,
        };
        self.open.insert(number, sent);
        match &mut self.responses {
            ResponseQueue::InOrder(responses) => responses.push_back(poll_once(call)),
            ResponseQueue::AnyOrder { responses, limit } => {
                let responding = with_timeout(*limit, call);
                responses.push(Box::pin(async move { (number, responding.await) }));
            }
        }
    }

    /// Waits for the next response, and returns it with its call. `None` if no call is open.
    /// Cancel-safe.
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

    /// Keeps a call whose response is not handled, for [`into_requests`](Self::into_requests).
    pub(super) fn put_back(&mut self, call: InFlightCall) {
        self.open.insert(call.number, call);
    }

    /// Takes the call that was [put back](Self::put_back), on a server that responds in order.
    pub(super) fn take_back(&mut self) -> Result<InFlightCall, NodeError> {
        let lost = || NodeError::new(Cause::Protocol, "the client lost track of a call in flight");
        self.take_oldest().ok_or_else(lost)
    }

    fn take_oldest(&mut self) -> Option<InFlightCall> {
        Some(self.open.first_entry()?.remove())
    }

    /// Returns the requests of all open calls, oldest first.
    pub(super) fn into_requests(self) -> impl Iterator<Item = Pending> {
        self.open.into_values().flat_map(|call| call.requests)
    }
}

/// Polls `call` once, which sends it without waiting for the next poll of all open calls.
fn poll_once<A: Send + 'static>(mut call: Call<A>) -> Call<A> {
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
