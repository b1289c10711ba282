//! The part of an exchange that is different behind Sentinels: a response counts only if they
//! confirm its server.

use super::Exchange;
use crate::error::{Cause, NodeError};
use crate::node::ConnectionState;
use crate::node::connection::Session;
use crate::node::connection::calls::OpenCall;
use crate::node::primary::Primary;

impl<S: Session + 'static> Exchange<'_, S> {
    /// Returns `call` as soon as its response counts, which has just arrived. Fails if the
    /// Sentinels name another server.
    pub(super) async fn confirmed(&mut self, call: OpenCall) -> Result<OpenCall, NodeError> {
        let clock = self.state.clock;
        let Some(primary) = self.primary.as_mut().filter(|it| !it.is_confirmed(clock)) else {
            return Ok(call);
        };
        // Keep the call open meanwhile, so that its requests are not lost if the connection ends.
        self.open.put_back(call);
        // The server is not late, so it needs no spare connection, and rounds wait as they do for a
        // new connection.
        self.state.stall.end();
        self.state.known.lock().connection = ConnectionState::Connecting;
        primary.confirmation(clock.now()).await?;
        // The server may have been replaced and promoted again while this client was paused. That
        // has closed the connection, so check that the server still responds on it.
        Box::pin(self.introduce()).await?;
        let lost = || NodeError::new(Cause::Protocol, "an open call is lost");
        self.open.take_oldest().ok_or_else(lost)
    }
}

/// Waits until the Sentinels name another server. Cancel-safe.
pub(super) async fn replaced(primary: &mut Option<Primary>) -> NodeError {
    match primary {
        Some(primary) => primary.replaced().await,
        None => std::future::pending().await,
    }
}
