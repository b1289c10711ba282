//! The task that connects to a node, and connects again when the connection breaks.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::{Instant, timeout};

use super::attempts::{Attempts, CONNECT};
use super::exchange::Exchange;
use super::inbox::Inbox;
use super::spares::Spares;
use super::transport::Connected;
use super::{Pending, Session, State, Transport};
use crate::error::{Cause, NodeError};
use crate::node::ConnectionState;

/// The pauses between attempts to connect.
const FIRST_PAUSE: Duration = Duration::from_millis(10);
const LONGEST_PAUSE: Duration = Duration::from_millis(500);

/// The task that owns a node's connection. It connects, and connects again when the connection
/// breaks.
pub(super) struct Worker<S> {
    transport: Arc<Transport<S>>,
    attempts: Attempts<S>,
    spares: Spares<S>,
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
            spares: Spares::new(Arc::clone(&transport), Arc::clone(&state)),
            transport,
            state,
            inbox: Inbox::new(requests),
        }
    }

    /// Runs until every handle is dropped and no release is left.
    pub(super) async fn run(mut self) {
        // `outage` is set once an attempt to connect has failed, and requests then fail at once. It
        // starts empty, so that the first requests wait for the connection instead.
        let mut outage = None;
        let mut pause = FIRST_PAUSE;
        self.state.stall.begin(Instant::now());
        while !self.inbox.is_done() {
            let error = match self.connect(outage.as_ref()).await {
                Err(error) => error,
                Ok(session) => {
                    outage = None;
                    let since = Instant::now();
                    let Err(error) = self.serve(session).await else {
                        return;
                    };
                    pause = if since.elapsed() > LONGEST_PAUSE {
                        FIRST_PAUSE
                    } else {
                        2 * pause
                    };
                    // Reconnect at once, unless connections keep breaking soon after they open.
                    if pause < LONGEST_PAUSE {
                        self.state
                            .log(move |node| tracing::debug!(%node, %error, "connection lost"));
                        continue;
                    }
                    error
                }
            };
            pause = pause.min(LONGEST_PAUSE);
            self.sit_out(outage.insert(error.into_unsent()), pause)
                .await;
            pause *= 2;
        }
    }

    /// Rejects requests with `outage` for about `pause`, or until a spare connection is ready.
    async fn sit_out(&mut self, outage: &NodeError, pause: Duration) {
        self.state.disconnected(outage);
        for pending in self.inbox.take_retries() {
            self.inbox.keep(pending.fail(outage));
        }
        let jitter = self.transport.rng.between(pause / 2, pause);
        let pausing = timeout(jitter, self.spares.ready());
        let _ = self.inbox.reject_during(outage, pausing).await;
        self.inbox.drop_expired();
    }

    async fn connect(&mut self, outage: Option<&NodeError>) -> Result<S, NodeError> {
        let limit = self.state.at_least_node_timeout(CONNECT);
        let max_ttl = self.state.known.lock().eligibility.max_ttl();
        let connecting = self.attempts.connect(&mut self.spares, limit, max_ttl);
        let Connected {
            session,
            info,
            response_time,
        } = match outage {
            Some(outage) => self.inbox.reject_during(outage, connecting).await?,
            None => {
                self.state.known.lock().connection = ConnectionState::Connecting;
                connecting.await?
            }
        };
        self.state.stall.end();
        self.state.known.lock().response_time = response_time;
        self.state.subscriptions.lock().reset();
        if let Some(primary) = session.primary() {
            let mut known = self.state.known.lock();
            known
                .eligibility
                .follow(&self.state.name, primary, info.as_ref());
        }
        self.state.introduced(&session, info.as_ref());
        Ok(session)
    }

    /// Uses a connection until it breaks, or a spare one replaces it. `Ok` when the work is done.
    async fn serve(&mut self, session: S) -> Result<(), NodeError> {
        let mut exchange = Exchange::new(session, &self.state, &mut self.inbox);
        let ended = tokio::select! {
            biased;
            ended = exchange.run() => ended,
            () = self.spares.ready() => Err(exchange.give_up()),
            never = self.state.stall.watch() => match never {},
        };
        let open = exchange.into_requests();
        self.state.stall.begin(Instant::now());
        let Err(error) = &ended else { return ended };
        if *error.cause() == Cause::Replica {
            self.state.known.lock().eligibility.demoted();
        }
        // Retry the callers' requests if the connection was closed. Servers and load balancers
        // close idle connections, perhaps just as a request is sent.
        let was_closed = *error.cause() == Cause::Refused;
        // Queue the sent requests before the unsent ones, so that each release stays behind its
        // acquire.
        let unsent = self.inbox.take_retries();
        for pending in open.into_iter().chain(unsent) {
            if was_closed && pending.can_retry() {
                self.inbox.retry(pending.again(&self.state.backlog));
            } else {
                self.inbox.keep(pending.fail(error));
            }
        }
        ended
    }
}
