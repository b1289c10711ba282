//! How an exchange works behind Sentinels, where a response only counts if they confirm its server.

use super::Exchange;
use crate::error::NodeError;
use crate::node::connection::calls::InFlightCall;
use crate::node::connection::{CallError, PendingRequest, Session};
use crate::node::primary::Primary;
use crate::node::{ConnectionState, Request};

type CallResult<S> = Result<<S as Session>::RawResponse, CallError>;

impl<S: Session + 'static> Exchange<'_, S> {
    /// Waits until `response`, which has just arrived, counts, and returns it with its `call`. If
    /// the server is cut off, the response to a grant or a renewal is replaced by a rejection.
    /// Fails if the Sentinels name another server.
    pub(super) async fn await_primary_confirmation(
        &mut self,
        mut call: InFlightCall,
        response: CallResult<S>,
    ) -> Result<(InFlightCall, CallResult<S>), NodeError> {
        let clock = self.state.clock;
        let Some(primary) = self
            .primary
            .as_mut()
            .filter(|primary| !primary.is_confirmed(clock))
        else {
            return Ok((call, response));
        };
        let rejection = primary.cut_off_error();
        let mut counts = false;
        if !primary.is_cut_off() {
            // Keep the call in flight meanwhile, so that its requests are not lost if the
            // connection ends.
            self.in_flight.put_back(call);
            // We are waiting for the Sentinels and not for the server, so no spare connection is
            // needed. Make rounds wait as they would for a new connection.
            self.state.stall.end();
            self.state.known.lock().silent_since = None;
            self.state.known.lock().connection = ConnectionState::Connecting;
            counts = primary.wait_for_confirmation(clock.now()).await?;
            // The server may have been replaced and promoted again while this client was paused.
            // That has closed the connection, so check that the server still responds on it.
            Box::pin(self.handshake()).await?;
            call = self.in_flight.take_put_back_call()?;
        }
        if !counts && response.is_ok() && call.requests.iter().any(needs_primary_confirmation) {
            return Ok((call, Err(CallError::Rejected(rejection))));
        }
        Ok((call, response))
    }
}

fn needs_primary_confirmation(pending: &PendingRequest) -> bool {
    !matches!(
        pending.request,
        Request::Release { .. }
            | Request::Inspect { .. }
            | Request::Info { .. }
            | Request::CheckMarker { .. }
    )
}

/// Waits until the Sentinels name another server. Cancel-safe.
pub(super) async fn wait_until_replaced(primary: &mut Option<Primary>) -> NodeError {
    match primary {
        Some(primary) => primary.wait_until_replaced().await,
        None => std::future::pending().await,
    }
}
