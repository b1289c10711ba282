//! A request on its way to a node.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::backlog::{Backlog, Slot};
use crate::error::{Cause, FailureKind, NodeError};
use crate::failpoint::planted;
use crate::node::{Request, Responder, Response};
use crate::protocol::truncation::truncate_for_message;

/// A request that is still waiting for its response.
pub(crate) struct PendingRequest {
    pub(crate) request: Request,
    /// `None` if no caller is waiting. That is the case for the worker's own requests, and for
    /// releases that are retried after an error.
    responder: Option<Responder>,
    /// For a failed release, the time by which its keys will have expired.
    expires: Option<Instant>,
    purpose: SendReason,
    /// Whether the request needs a call of its own, because its caller says so, or a call that it
    /// shared was rejected.
    pub(super) needs_own_call: bool,
    /// Counts the request in the backlog. The worker's own requests are sent even if no slot is
    /// free.
    _slot: Option<Slot>,
    /// Counts a release that the node has rejected.
    postponed: Option<Slot>,
}

/// Why a request is sent.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SendReason {
    First,
    /// The request was sent before, without a usable response.
    Retry,
    /// The request is a release that goes before a retried acquire, and must never come after it.
    Undo,
    /// The request is the release of an [unanswered](super::unanswered) claim.
    Kept,
}

impl PendingRequest {
    /// Creates a request whose caller is waiting for the response.
    pub(super) fn new(request: Request, responder: Responder, slot: Slot) -> Self {
        Self::from_parts(request, Some(responder), Some(slot))
    }

    /// Creates a request that the worker itself makes, so no caller is waiting for it.
    pub(super) fn without_caller(request: Request, backlog: &Backlog) -> Self {
        let slot = backlog.slots(&request).try_take();
        Self::from_parts(request, None, slot)
    }

    /// Creates the request for a `release` that was kept until the node is back.
    pub(super) fn kept(release: Request, backlog: &Backlog) -> Self {
        Self {
            purpose: SendReason::Kept,
            ..Self::without_caller(release, backlog)
        }
    }

    fn from_parts(request: Request, responder: Option<Responder>, slot: Option<Slot>) -> Self {
        Self {
            request,
            needs_own_call: responder.as_ref().is_some_and(Responder::needs_own_call),
            responder,
            expires: None,
            purpose: SendReason::First,
            _slot: slot,
            postponed: None,
        }
    }

    /// Whether the request was sent before, without a usable response.
    pub(crate) fn is_retry(&self) -> bool {
        self.purpose == SendReason::Retry
    }

    pub(super) fn is_undo(&self) -> bool {
        self.purpose == SendReason::Undo
    }

    pub(super) fn is_kept(&self) -> bool {
        self.purpose == SendReason::Kept
    }

    /// Responds to the caller, if one still waits.
    pub(super) fn respond(&mut self, response: Response) {
        if let Some(responder) = self.responder.take() {
            // The node may have applied the first try of a retry, so the caller must clean up after
            // any error.
            let is_retry = self.is_retry();
            responder
                .send(response.map_err(|error| if is_retry { error.into_sent() } else { error }));
        }
    }

    /// Returns the request, unless its caller has withdrawn it. In that case the response tells the
    /// caller whether the node may have got the request over an earlier connection.
    pub(super) fn unless_withdrawn(mut self) -> Option<Self> {
        if self
            .responder
            .as_ref()
            .is_none_or(Responder::is_request_still_needed)
        {
            return Some(self);
        }
        let error = NodeError::new(Cause::Timeout, "the request was withdrawn");
        self.respond(Err(error.into_unsent()));
        None
    }

    /// Responds to the caller with `error`. Returns the request if it is a release whose keys have
    /// not expired yet, because that must be sent again.
    pub(super) fn fail_and_keep_if_release(mut self, error: &NodeError) -> Option<Self> {
        self.respond(Err(self.with_forbidden_key_advice(error)));
        self.mark_as_retry();
        let Request::Release { ttl, .. } = self.request else {
            return None;
        };
        self.expires.get_or_insert_with(|| Instant::now() + ttl);
        (!self.is_expired_release()).then_some(self)
    }

    fn mark_as_retry(&mut self) {
        if self.purpose == SendReason::First {
            self.purpose = SendReason::Retry;
        }
    }

    /// Counts a release as rejected. Returns it if it may be sent again behind later requests.
    pub(super) fn try_postpone_release(mut self, backlog: &Backlog) -> Option<Self> {
        if self.is_undo() && !planted("undo-postponed") {
            return None;
        }
        if self.postponed.is_none() {
            self.postponed = Some(backlog.postponed.try_take()?);
        }
        Some(self)
    }

    /// Adds the request's keys to `error` if the user may not access one of them, because most
    /// servers do not say which key is forbidden.
    fn with_forbidden_key_advice(&self, error: &NodeError) -> NodeError {
        let key = self.request.lock_keys().first();
        let Some(key) = key.filter(|_| error.kind() == FailureKind::ForbiddenKey) else {
            return error.clone();
        };
        let claim = self.request.claim();
        let counter = claim.and_then(|claim| claim.counters().first());
        let keys = match counter {
            Some(counter) => format!(
                "keys `{}` and `{}`",
                truncate_for_message(key),
                truncate_for_message(counter)
            ),
            None => format!("key `{}`", truncate_for_message(key)),
        };
        let advice = format!("the user needs the {keys}: allow the lock names and `~redlock:*`");
        error.clone().with_advice(&advice)
    }

    /// Whether `value` is the value of the request's own claim.
    pub(super) fn has_claim_value(&self, value: &[u8]) -> bool {
        let claim = self.request.claim();
        claim.is_some_and(|claim| claim.value().as_bytes() == value)
    }

    pub(super) fn has_caller(&self) -> bool {
        self.responder.is_some()
    }

    /// Whether the request may be retried after its connection was closed. It gets only one retry,
    /// because the request itself may be what closed the connection.
    pub(super) fn can_retry(&self) -> bool {
        self.has_caller() && !self.is_retry()
    }

    /// Returns the requests that retry this one, which may have run but has no usable response. An
    /// acquire is preceded by its release, because it may already have been applied.
    pub(super) fn into_retry(mut self, backlog: &Backlog) -> impl Iterator<Item = Self> + use<> {
        self.mark_as_retry();
        let release = match &self.request {
            Request::Acquire { claim, ttl, .. } => {
                let claim = Arc::clone(claim);
                Some(Request::Release {
                    claim,
                    notify: false,
                    keep: Duration::ZERO,
                    ttl: *ttl,
                })
            }
            _ => None,
        };
        let undo = release.map(|release| Self {
            purpose: SendReason::Undo,
            ..Self::without_caller(release, backlog)
        });
        undo.into_iter().chain([self])
    }

    /// Whether this is a release whose keys have expired.
    pub(super) fn is_expired_release(&self) -> bool {
        self.expires
            .is_some_and(|expires| expires <= Instant::now())
    }
}
