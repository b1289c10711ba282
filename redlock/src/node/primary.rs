//! What a connection knows of a server that Sentinels have named. safety.md has the rules, under "A
//! failover behind Sentinels".

use std::time::Duration;

use tokio::sync::watch;

use crate::clock::{Clock, Moment};
use crate::error::{Cause, NodeError};

/// How long a confirmation lasts, counted from its question. The restart guard has this much time
/// to spare.
pub(crate) const CONFIRMATION: Duration = Duration::from_secs(1);

/// The start of the warning that the client goes on without a majority.
pub(crate) const NO_MAJORITY: &str = "no majority of the Sentinels confirms the primary";

/// The server of one connection, as the Sentinels see it.
#[derive(Clone)]
pub(crate) struct Primary {
    /// The addresses by which the Sentinels name the server.
    pub(crate) addresses: Vec<String>,
    /// For how long the Sentinels had named the server when the client connected. `None` if they
    /// do not tell.
    pub(crate) age: Option<Duration>,
    pub(crate) standing: watch::Receiver<Standing>,
}

/// What the Sentinels have said since the client connected.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Standing {
    /// Responses that arrive until this moment count.
    pub(crate) confirmed_until: Option<Moment>,
    /// When a majority first agreed on the server, if the client has connected without one.
    pub(crate) agreed_at: Option<Moment>,
    /// Whether the server has no majority, and a Sentinel names another one.
    pub(crate) is_disputed: bool,
    /// The address of another server that a majority names. The connection must end then.
    pub(crate) successor: Option<String>,
}

impl Standing {
    fn confirms(&self, arrival: Moment) -> bool {
        self.confirmed_until.is_some_and(|until| arrival <= until)
    }
}

impl Primary {
    /// Whether a response counts that arrives now.
    pub(crate) fn is_confirmed(&self, clock: Clock) -> bool {
        self.standing.borrow().confirms(clock.now())
    }

    /// Waits until a response counts that has arrived by `arrival`. Fails if the Sentinels name
    /// another server.
    pub(crate) async fn confirmation(&mut self, arrival: Moment) -> Result<(), NodeError> {
        self.wait_for(|standing| standing.confirms(arrival)).await
    }

    /// Waits until the Sentinels name another server, and returns the error of the connection.
    /// Cancel-safe.
    pub(crate) async fn replaced(&mut self) -> NodeError {
        loop {
            if let Err(error) = self.wait_for(|_| false).await {
                return error;
            }
        }
    }

    async fn wait_for(&mut self, is_reached: impl Fn(&Standing) -> bool) -> Result<(), NodeError> {
        let is_over = |standing: &Standing| standing.successor.is_some() || is_reached(standing);
        let detail = match self.standing.wait_for(is_over).await.as_deref() {
            Ok(Standing {
                successor: None, ..
            }) => return Ok(()),
            Ok(Standing {
                successor: Some(successor),
                ..
            }) => format!("the Sentinels name {successor} now"),
            Err(_) => "the Sentinels are no longer asked".to_owned(),
        };
        // With this cause the worker sends the open requests again, over its next connection.
        Err(NodeError::new(Cause::Refused, detail))
    }
}
