//! What a connection knows of a server that Sentinels have named. proofs.md has the rules, under
//! "Why a Sentinel failover is safe".

use std::fmt;
use std::time::Duration;

use tokio::sync::watch;

use crate::clock::{Clock, Moment};
use crate::error::{Cause, FailureKind, NodeError};

/// How long a confirmation lasts, counted from its question. The restart guard has this much time
/// to spare.
pub(crate) const CONFIRMATION: Duration = Duration::from_secs(1);

/// The responses of a primary that is cut off stop counting within this time. The Sentinels must
/// not replace it sooner.
pub(crate) const LEAST_DOWN_AFTER: Duration = Duration::from_secs(4);

/// Says why the primary at `address` grants and renews nothing.
pub(crate) fn cut_off_message(address: &impl fmt::Display) -> String {
    format!(
        "no majority of the Sentinels confirms the primary {address}, and no replica follows it, \
         so it may be cut off; locks resume when either is back. If the other machines are lost \
         permanently, list only the surviving Sentinel in the URL"
    )
}

/// The server of one connection, as the Sentinels see it.
#[derive(Clone)]
pub(crate) struct Primary {
    /// The addresses by which the Sentinels name the server.
    pub(crate) addresses: Vec<String>,
    /// For how long the Sentinels had named the server when the client connected. `None` if they
    /// do not tell.
    pub(crate) age: Option<Duration>,
    /// The Sentinels' `down-after-milliseconds`, if it is less than [`LEAST_DOWN_AFTER`].
    pub(crate) short_down_after: Option<Duration>,
    pub(crate) status: watch::Receiver<PrimaryStatus>,
}

/// What the Sentinels have said since the client connected.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PrimaryStatus {
    /// Responses that arrive until this moment count.
    pub(crate) confirmed_until: Option<Moment>,
    /// When a majority first agreed on the server, if the client has connected without one.
    pub(crate) agreed_at: Option<Moment>,
    /// Whether the server has no majority, and a Sentinel names another one.
    pub(crate) is_disputed: bool,
    /// Whether the server has neither a majority nor a replica. It grants and renews nothing then.
    pub(crate) is_cut_off: bool,
    /// The address of another server that a majority names. The connection must end then.
    pub(crate) successor: Option<String>,
}

impl PrimaryStatus {
    /// Lets responses count at least until `moment`.
    #[cfg(feature = "sentinel")]
    pub(crate) fn confirm_until(&mut self, moment: Moment) {
        self.confirmed_until = self.confirmed_until.max(Some(moment));
    }

    fn confirms(&self, arrival: Moment) -> bool {
        self.confirmed_until.is_some_and(|until| arrival <= until)
    }
}

impl Primary {
    /// Whether a response counts that arrives now.
    pub(crate) fn is_confirmed(&self, clock: Clock) -> bool {
        self.status.borrow().confirms(clock.now())
    }

    /// Whether the server has neither a majority nor a replica.
    pub(crate) fn is_cut_off(&self) -> bool {
        self.status.borrow().is_cut_off
    }

    /// Returns the error for grants and renewals while the server [is cut off](Self::is_cut_off).
    pub(crate) fn cut_off_error(&self) -> NodeError {
        let detail = cut_off_message(&self.addresses.join(" or "));
        NodeError::new(Cause::NotReady, detail).with_kind(FailureKind::CutOff)
    }

    /// Waits until a response that has arrived by `arrival` counts, or the server turns out to be
    /// cut off. Returns whether the response counts. Fails if the Sentinels name another server.
    pub(crate) async fn wait_for_confirmation(
        &mut self,
        arrival: Moment,
    ) -> Result<bool, NodeError> {
        self.wait_for(|status| status.confirms(arrival) || status.is_cut_off)
            .await?;
        Ok(self.status.borrow().confirms(arrival))
    }

    /// Waits until the Sentinels name another server, and returns the error of the connection.
    /// Cancel-safe.
    pub(crate) async fn wait_until_replaced(&mut self) -> NodeError {
        loop {
            if let Err(error) = self.wait_for(|_| false).await {
                return error;
            }
        }
    }

    async fn wait_for(
        &mut self,
        is_reached: impl Fn(&PrimaryStatus) -> bool,
    ) -> Result<(), NodeError> {
        let is_over = |status: &PrimaryStatus| status.successor.is_some() || is_reached(status);
        let detail = match self.status.wait_for(is_over).await.as_deref() {
            Ok(PrimaryStatus {
                successor: None, ..
            }) => return Ok(()),
            Ok(PrimaryStatus {
                successor: Some(successor),
                ..
            }) => format!("the Sentinels now name {successor} as the primary"),
            Err(_) => "the client has stopped polling the Sentinels".to_owned(),
        };
        // With this cause the worker sends the open requests again, over its next connection.
        Err(NodeError::new(Cause::Refused, detail))
    }
}
