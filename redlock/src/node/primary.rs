//! What a connection knows of a server that Sentinels have named. proofs.md has the rules, under
//! "Why a Sentinel failover is safe".

use std::fmt;
use std::time::Duration;

use tokio::sync::watch;

use crate::clock::{Clock, Moment};
use crate::error::{Cause, FailureKind, NodeError};

/// How long a confirmation is valid, counted from when its query was sent. The restart guard has
/// this much time to spare.
pub(crate) const CONFIRMATION_TTL: Duration = Duration::from_secs(1);

/// The lowest safe `down-after-milliseconds`. Once a primary is cut off, its responses stop
/// counting within this time, so the Sentinels must not replace it any sooner.
pub(crate) const MIN_SAFE_DOWN_AFTER: Duration = Duration::from_secs(4);

/// Returns the message that explains why the primary at `address` is not granting or renewing
/// locks.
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
    /// How long the Sentinels had been naming the server when the client connected. `None` if they
    /// do not report that.
    pub(crate) age: Option<Duration>,
    /// The Sentinels' `down-after-milliseconds`, if it is less than [`MIN_SAFE_DOWN_AFTER`].
    pub(crate) short_down_after: Option<Duration>,
    pub(crate) status: watch::Receiver<PrimaryStatus>,
}

/// What the Sentinels have said since the client connected.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PrimaryStatus {
    /// A response counts if it arrives no later than this.
    pub(crate) confirmed_until: Option<Moment>,
    /// When a majority first agreed on the server. This is only set if the client connected
    /// without a majority.
    pub(crate) agreed_at: Option<Moment>,
    /// Whether the server has no majority, and a Sentinel names another one.
    pub(crate) is_disputed: bool,
    /// Whether the server has neither a majority nor a replica, in which case it may not grant or
    /// renew locks.
    pub(crate) is_cut_off: bool,
    /// The address of a different server that a majority now names. Once this is set, the
    /// connection must end.
    pub(crate) successor: Option<String>,
}

impl PrimaryStatus {
    /// Lets responses count at least until `moment`.
    #[cfg(feature = "sentinel")]
    pub(crate) fn confirm_until(&mut self, moment: Moment) {
        self.confirmed_until = self.confirmed_until.max(Some(moment));
    }

    fn confirms_response_at(&self, arrival: Moment) -> bool {
        self.confirmed_until.is_some_and(|until| arrival <= until)
    }
}

impl Primary {
    /// Whether a response that arrives now would count.
    pub(crate) fn is_confirmed(&self, clock: Clock) -> bool {
        self.status.borrow().confirms_response_at(clock.now())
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
        self.wait_for_status(|status| status.confirms_response_at(arrival) || status.is_cut_off)
            .await?;
        Ok(self.status.borrow().confirms_response_at(arrival))
    }

    /// Waits until the Sentinels name another server, and returns the error that ends the
    /// connection. Cancel-safe.
    pub(crate) async fn wait_until_replaced(&mut self) -> NodeError {
        loop {
            if let Err(error) = self.wait_for_status(|_| false).await {
                return error;
            }
        }
    }

    async fn wait_for_status(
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
        // `Cause::Refused` makes the worker resend the requests in flight over its next connection.
        Err(NodeError::new(Cause::Refused, detail))
    }
}
