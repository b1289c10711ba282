use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::{Instant, sleep};

use super::attempts::{Attempts, CONNECT, Connected};
use super::exchange::Exchange;
use super::inbox::Inbox;
use super::{Pending, Session, State, Transport};
use crate::error::{Cause, NodeError};
use crate::node::ConnectionState;

/// First and longest pause between attempts to connect.
const PAUSES: (Duration, Duration) = (Duration::from_millis(10), Duration::from_millis(500));

/// The task that owns a node's connection. It connects, and connects again when the connection breaks.
pub(super) struct Worker<S> {
    transport: Arc<Transport<S>>,
    attempts: Attempts<S>,
    state: Arc<State>,
    inbox: Inbox,
}

impl<S: Session + 'static> Worker<S> {
    pub(super) fn new(
        transport: Arc<Transport<S>>,
        state: Arc<State>,
        requests: UnboundedReceiver<Pending>,
    ) -> Self {
        Self {
            attempts: Attempts::new(Arc::clone(&transport)),
            transport,
            state,
            inbox: Inbox::new(requests),
        }
    }

    /// Runs until every handle is dropped and no release is left.
    pub(super) async fn run(mut self) {
        // Requests wait for the first connection, and for the one after a break. After a failed attempt they fail.
        let mut outage = None;
        let mut pause = PAUSES.0;
        while !self.inbox.is_done() {
            let error = match self.connect(outage.as_ref()).await {
                Err(error) => error,
                Ok(session) => {
                    outage = None;
                    let since = Instant::now();
                    let Err(error) = self.serve(session).await else {
                        return;
                    };
                    pause = if since.elapsed() > PAUSES.1 {
                        PAUSES.0
                    } else {
                        2 * pause
                    };
                    // Reconnects at once, unless connections keep breaking soon after they come up.
                    if pause < PAUSES.1 {
                        self.state
                            .log(move |node| tracing::debug!(%node, %error, "connection lost"));
                        continue;
                    }
                    error
                }
            };
            let error = outage.insert(error.into_unsent());
            self.state.disconnected(error);
            for pending in std::mem::take(&mut self.inbox.first) {
                self.inbox.keep(pending.fail(error));
            }
            pause = pause.min(PAUSES.1);
            let jitter = self.transport.rng.between(pause / 2, pause);
            self.inbox.refuse_during(error, sleep(jitter)).await;
            self.inbox.first.retain(|release| !release.is_expired());
            pause *= 2;
        }
    }

    async fn connect(&mut self, outage: Option<&NodeError>) -> Result<S, NodeError> {
        let (limit, max_ttl) = {
            let eligibility = &self.state.known.lock().eligibility;
            let limit = CONNECT.max(eligibility.node_timeout());
            (limit, eligibility.max_ttl())
        };
        let connecting = self.attempts.connect(limit, max_ttl);
        let Connected { session, info } = match outage {
            Some(outage) => self.inbox.refuse_during(outage, connecting).await?,
            None => {
                self.state.known.lock().connection = ConnectionState::Connecting;
                connecting.await?
            }
        };
        self.state.subscriptions.lock().reset();
        self.state.introduced(&session, info.as_ref());
        Ok(session)
    }

    /// Uses a connection until it breaks. `Ok` when the work is done.
    async fn serve(&mut self, session: S) -> Result<(), NodeError> {
        let mut exchange = Exchange::new(session, &self.state, &mut self.inbox);
        let ended = exchange.run().await;
        let open = exchange.into_requests();
        let Err(error) = &ended else { return ended };
        if *error.cause() == Cause::Replica {
            self.state.known.lock().eligibility.demoted();
        }
        // Servers and load balancers close idle connections, perhaps at the moment of a request.
        let was_closed = *error.cause() == Cause::Refused;
        // Sent requests come before unsent ones, so that releases stay behind their acquires.
        let unsent = std::mem::take(&mut self.inbox.first);
        for pending in open.into_iter().chain(unsent) {
            match was_closed && pending.can_repeat() {
                true => self.inbox.first.extend(pending.again(&self.state.backlog)),
                false => self.inbox.keep(pending.fail(error)),
            }
        }
        ended
    }
}
