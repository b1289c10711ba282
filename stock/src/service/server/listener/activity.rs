//! Tracks a connection's requests in flight, and how long it has been idle.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody};
use hyper::body::{Frame, SizeHint};
use redlock::internals::Mutex;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, sleep_until};

/// The request activity on one connection.
#[derive(Debug)]
pub(super) struct Activity(Mutex<ActivityState>);

#[derive(Debug, Clone, Copy)]
struct ActivityState {
    has_had_request: bool,
    requests: usize,
    /// How many of the requests are probes.
    probes: usize,
    /// How many of the requests have a streamed response that waits for the client to read.
    unread: usize,
    /// When the last response or part of one was ready or, if there has been none, when the
    /// connection was opened.
    idle_since: Instant,
}

/// Marks a request as in flight, from the arrival of its headers to the end of its response.
#[derive(Debug)]
pub(super) struct InFlightRequest {
    activity: Arc<Activity>,
    is_probe: bool,
    is_unread: bool,
    _slot: Option<OwnedSemaphorePermit>,
}

/// A response body that keeps its request in flight until it is dropped, so that an event stream
/// does not count as idle while it waits for events. It does while it waits for the client.
#[derive(Debug)]
pub(super) struct InFlightResponseBody {
    body: Body,
    request: InFlightRequest,
}

impl Activity {
    pub(super) fn new() -> Arc<Self> {
        Arc::new(Self(Mutex::new(ActivityState {
            has_had_request: false,
            requests: 0,
            probes: 0,
            unread: 0,
            idle_since: Instant::now(),
        })))
    }

    /// Marks a request as in flight. If the request has a slot of its own, the returned value holds
    /// it.
    pub(super) fn start_request(
        self: &Arc<Self>,
        is_probe: bool,
        slot: Option<OwnedSemaphorePermit>,
    ) -> InFlightRequest {
        let mut state = self.0.lock();
        state.has_had_request = true;
        state.requests += 1;
        state.probes += usize::from(is_probe);
        InFlightRequest {
            activity: self.clone(),
            is_probe,
            is_unread: false,
            _slot: slot,
        }
    }

    pub(super) fn has_had_request(&self) -> bool {
        self.0.lock().has_had_request
    }

    pub(super) fn is_busy(&self) -> bool {
        self.0.lock().requests > 0
    }

    pub(super) fn has_probe_in_flight(&self) -> bool {
        self.0.lock().probes > 0
    }

    /// Waits until the connection has been idle for `time`. Idle time before this call does not
    /// count.
    pub(super) async fn wait_until_idle_for(&self, time: Duration) {
        let mut until = Instant::now() + time;
        loop {
            sleep_until(until).await;
            let ActivityState {
                requests,
                unread,
                idle_since,
                ..
            } = *self.0.lock();
            let now = Instant::now();
            let since = if requests > unread { now } else { idle_since };
            until = since + time;
            if until <= now {
                return;
            }
        }
    }
}

impl InFlightRequest {
    pub(super) fn attach_to(self, body: Body) -> InFlightResponseBody {
        InFlightResponseBody {
            body,
            request: self,
        }
    }

    fn set_unread(&mut self, is_unread: bool) {
        if !is_unread && !self.is_unread {
            return;
        }
        let mut state = self.activity.0.lock();
        state.unread = state.unread + usize::from(is_unread) - usize::from(self.is_unread);
        state.idle_since = Instant::now();
        self.is_unread = is_unread;
    }
}

impl Drop for InFlightRequest {
    fn drop(&mut self) {
        let mut state = self.activity.0.lock();
        state.requests -= 1;
        state.probes -= usize::from(self.is_probe);
        state.unread -= usize::from(self.is_unread);
        state.idle_since = Instant::now();
    }
}

impl HttpBody for InFlightResponseBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let frame = Pin::new(&mut self.body).poll_frame(context);
        // The server asks for a further frame only once it has room for it.
        let is_unread = frame.is_ready() && !self.body.is_end_stream();
        self.request.set_unread(is_unread);
        frame
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
