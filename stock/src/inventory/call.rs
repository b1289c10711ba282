//! A request that is being put together. It is sent when it is awaited.

use std::time::Duration;

use super::Inventory;
use super::error::Error;
use crate::domain::note::{Reason, Reference};
use crate::domain::request::{ExpiresIn, InvalidRequest, RequestId};

/// A request that is sent when it is awaited. It is applied completely or not at all.
///
/// # Cancel safety
///
/// The request may still be applied. Retry it with the same [id](Self::request_id) to learn the
/// outcome.
#[derive(Debug, Clone)]
#[must_use = "a request is sent only when it is awaited"]
pub struct Call<'a, Action> {
    pub(super) inventory: &'a Inventory,
    pub(super) action: Action,
    request_id: Option<String>,
    reason: Option<String>,
    reference: Option<String>,
}

/// The validated options of a [`Call`].
pub(super) struct CallOptions {
    pub(super) request_id: RequestId,
    pub(super) reason: Option<Reason>,
    pub(super) reference: Option<Reference>,
}

impl<'a, Action> Call<'a, Action> {
    pub(super) fn new(inventory: &'a Inventory, action: Action) -> Self {
        Self {
            inventory,
            action,
            request_id: None,
            reason: None,
            reference: None,
        }
    }

    /// Sets the id, which makes it safe to retry the request: it is applied only once, and a retry
    /// gets the first response, but with the current records of a cart's unchanged lines. The id
    /// must have 1 to 64 visible ASCII characters. By default each call has a new id.
    pub fn request_id(mut self, request_id: impl Into<String>) -> Self {
        self.request_id = Some(request_id.into());
        self
    }

    /// Sets why the change is made, in up to 32 characters. The log keeps it.
    pub fn reason(mut self, reason: impl Into<String>) -> Self {
        self.reason = Some(reason.into());
        self
    }

    /// Sets a reference, such as the number of an invoice, in up to 64 characters. The log keeps
    /// it.
    pub fn reference(mut self, reference: impl Into<String>) -> Self {
        self.reference = Some(reference.into());
        self
    }

    /// Replaces the action, and keeps the options.
    pub(super) fn map_action<New>(self, map: impl FnOnce(Action) -> New) -> Call<'a, New> {
        Call {
            inventory: self.inventory,
            action: map(self.action),
            request_id: self.request_id,
            reason: self.reason,
            reference: self.reference,
        }
    }

    pub(super) fn checked_options(&self) -> Result<CallOptions, Error> {
        let request_id = self.request_id.as_deref().map(RequestId::new).transpose()?;
        Ok(CallOptions {
            request_id: request_id.unwrap_or_else(RequestId::generate),
            reason: self.reason.as_deref().map(Reason::new).transpose()?,
            reference: self.reference.as_deref().map(Reference::new).transpose()?,
        })
    }
}

pub(super) fn round_up_to_seconds(time: Duration) -> Result<ExpiresIn, InvalidRequest> {
    ExpiresIn::seconds(
        time.as_secs()
            .saturating_add(u64::from(time.subsec_nanos() > 0)),
    )
}
