//! Keeps a handle to the request body while the handler runs. Whatever the handler leaves unread
//! must be drained afterwards, because the next request on the connection starts after it.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody};
use axum::extract::Request;
use hyper::body::Frame;
use redlock::internals::Mutex;

use crate::service::memory::{BodyMemoryPool, MemoryReservation};

/// How long to wait for the rest of a body after the response is known.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// The body of a request that is being handled.
pub(super) struct RequestBody {
    body: SharedBody,
    /// Held until the response is ready, because the parsed request stays in memory until then.
    reservation: MemoryReservation,
}

#[derive(Clone)]
struct SharedBody(Arc<Mutex<Body>>);

impl RequestBody {
    /// Takes the request's body, leaving a shared handle to it in its place. Returns `None` if the
    /// request has no body.
    pub(super) fn take_from(request: &mut Request, memory: &BodyMemoryPool) -> Option<Self> {
        if request.body().is_end_stream() {
            return None;
        }
        let body = SharedBody(Arc::new(Mutex::new(std::mem::take(request.body_mut()))));
        *request.body_mut() = Body::new(body.clone());
        let reservation = memory.empty_reservation();
        request.extensions_mut().insert(reservation.clone());
        Some(Self { body, reservation })
    }

    /// Reads and discards the rest of the body. Returns false if it does not arrive in time.
    pub(super) async fn drain(self) -> bool {
        let Self {
            mut body,
            reservation,
        } = self;
        drop(reservation);
        if body.is_end_stream() {
            return true;
        }
        let rest = async {
            while let Some(Ok(_)) = poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await
            {
            }
        };
        tokio::time::timeout(DRAIN_TIMEOUT, rest).await.is_ok()
    }
}

impl HttpBody for SharedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let mut body = self.0.lock();
        // If all bytes have been read, report the end of the body without polling hyper. hyper
        // would first return `Pending`, which would suspend the request's task for nothing.
        if body.is_end_stream() {
            return Poll::Ready(None);
        }
        Pin::new(&mut *body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.0.lock().is_end_stream()
    }
}
