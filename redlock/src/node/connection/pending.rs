use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::State;
use crate::error::NodeError;
use crate::node::{Answered, Request, Responder};

/// A request to a node, without an answer yet.
pub(crate) struct Pending {
    pub(crate) request: Request,
    /// `None` if no caller waits: for requests of the worker, and for releases that are sent again after an error.
    responder: Option<Responder>,
    /// When the keys of a release have expired.
    expires: Option<Instant>,
    /// Whether the request was sent before, without a usable answer.
    pub(crate) is_repeated: bool,
    /// Counts the request until it is dropped.
    _open: Arc<()>,
}

impl Pending {
    pub(super) fn new(request: Request, responder: Option<Responder>, state: &State) -> Self {
        let expires = match &request {
            Request::Release { ttl, .. } => Some(Instant::now() + *ttl),
            _ => None,
        };
        let open = Arc::clone(state.open(&request).0);
        Self {
            request,
            responder,
            expires,
            is_repeated: false,
            _open: open,
        }
    }

    /// Answers the caller, if one still waits.
    pub(super) fn answer(&mut self, answer: Answered) {
        if let Some(responder) = self.responder.take() {
            responder.send(answer);
        }
    }

    /// Answers the caller with `error`. Returns a release, which is to be sent again until its keys have expired.
    pub(super) fn fail(mut self, error: &NodeError) -> Option<Self> {
        self.answer(Err(error.clone()));
        self.is_repeated = true;
        self.expires.is_some().then_some(self)
    }

    pub(super) fn has_caller(&self) -> bool {
        self.responder.is_some()
    }

    /// Whether the request may be sent again, because its connection was closed. Only once: it may be the cause.
    pub(super) fn can_repeat(&self) -> bool {
        self.has_caller() && !self.is_repeated
    }

    /// Returns what to send over the next connection. An acquire may have been carried out already, so its release goes
    /// before it.
    pub(super) fn again(mut self, state: &State) -> impl Iterator<Item = Self> + use<> {
        self.is_repeated = true;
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
        release
            .map(|release| Self::new(release, None, state))
            .into_iter()
            .chain([self])
    }

    /// Whether this is a release whose keys have expired.
    pub(super) fn is_expired(&self) -> bool {
        self.expires
            .is_some_and(|expires| expires <= Instant::now())
    }
}
