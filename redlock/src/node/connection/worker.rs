//! The task that connects to a node, and connects again when the connection breaks.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::{Instant, timeout};

use super::attempts::{CONNECT_TIMEOUT, ConnectAttempts};
use super::exchange::Exchange;
use super::host_name::wait_for_other_server;
use super::inbox::Inbox;
use super::spares::SpareConnections;
use super::transport::ReadyConnection;
use super::{PendingRequest, Session, SharedState, Transport};
use crate::error::{Cause, NodeError};
use crate::node::ConnectionState;

/// The bounds of the delay between attempts to connect.
const MIN_RECONNECT_DELAY: Duration = Duration::from_millis(10);
const MAX_RECONNECT_DELAY: Duration = Duration::from_millis(500);

/// The task that owns a node's connection. It connects, and connects again when the connection
/// breaks.
pub(super) struct Worker<S> {
    transport: Arc<Transport<S>>,
    attempts: ConnectAttempts<S>,
    spares: SpareConnections<S>,
    state: Arc<SharedState>,
    inbox: Inbox,
}

impl<S: Session + 'static> Worker<S> {
    pub(super) fn new(
        transport: Arc<Transport<S>>,
        state: Arc<SharedState>,
        requests: UnboundedReceiver<PendingRequest>,
    ) -> Self {
        Self {
            attempts: ConnectAttempts::new(Arc::clone(&transport)),
            spares: SpareConnections::new(Arc::clone(&transport), Arc::clone(&state)),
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
        let mut pause = MIN_RECONNECT_DELAY;
        self.state.stall.start(Instant::now());
        while !self.inbox.is_closed_and_empty() {
            let error = match self.connect(outage.as_ref()).await {
                Err(error) => error,
                Ok(connected) => {
                    outage = None;
                    let since = Instant::now();
                    let Err(error) = self.serve_requests(connected).await else {
                        return;
                    };
                    pause = if since.elapsed() > MAX_RECONNECT_DELAY {
                        MIN_RECONNECT_DELAY
                    } else {
                        2 * pause
                    };
                    // Reconnect at once, unless connections keep breaking soon after they open.
                    if pause < MAX_RECONNECT_DELAY {
                        self.state
                            .log(move |node| tracing::debug!(%node, %error, "connection lost"));
                        continue;
                    }
                    error
                }
            };
            pause = pause.min(MAX_RECONNECT_DELAY);
            self.reject_requests_during_backoff(outage.insert(error.into_unsent()), pause)
                .await;
            pause *= 2;
        }
    }

    /// Rejects requests with `outage` for about `pause`, or until a spare connection is ready.
    async fn reject_requests_during_backoff(&mut self, outage: &NodeError, pause: Duration) {
        self.state.record_outage(outage);
        for pending in self.inbox.take_retries() {
            self.inbox
                .keep_undelivered_release(pending.fail_and_keep_if_release(outage));
        }
        let jitter = self.transport.rng.duration_between(pause / 2, pause);
        let pausing = timeout(jitter, self.spares.wait_until_ready());
        let _ = self.inbox.reject_requests_until(outage, pausing).await;
        self.inbox.drop_expired_releases();
    }

    async fn connect(
        &mut self,
        outage: Option<&NodeError>,
    ) -> Result<ReadyConnection<S>, NodeError> {
        let limit = self.state.at_least_node_timeout(CONNECT_TIMEOUT);
        let options = self.state.handshake_options();
        let connecting = self.attempts.connect(&mut self.spares, limit, options);
        let connected = match outage {
            Some(outage) => self.inbox.reject_requests_until(outage, connecting).await?,
            None => {
                self.state.known.lock().connection = ConnectionState::Connecting;
                connecting.await?
            }
        };
        let ReadyConnection { session, info, .. } = &connected;
        self.state.stall.end();
        self.state.known.lock().response_time = connected.response_time;
        self.state
            .subscriptions
            .lock()
            .forget_active_subscriptions();
        if let Some(primary) = session.primary() {
            let mut known = self.state.known.lock();
            known
                .eligibility
                .record_sentinel_primary(&self.state.name, primary, info);
        }
        self.inbox.retry_unanswered_releases(&self.state.backlog);
        self.state.record_handshake(session, info);
        Ok(connected)
    }

    /// Uses a connection until it breaks or a spare replaces it. Returns `Ok` once there is no work
    /// left.
    async fn serve_requests(&mut self, connected: ReadyConnection<S>) -> Result<(), NodeError> {
        let ReadyConnection {
            mut session, info, ..
        } = connected;
        let host = session.take_host_name();
        let moving = wait_for_other_server(host, info.run_id, &self.transport, &self.state);
        let mut exchange = Exchange::new(session, &self.state, &mut self.inbox);
        let ended = tokio::select! {
            biased;
            ended = exchange.run() => ended,
            () = self.spares.wait_until_ready() => {
                Err(exchange.abandon_connection("the connection has stopped responding"))
            }
            connected = Box::pin(moving) => {
                self.spares.set_ready(connected);
                self.state.known.lock().eligibility.check_leases();
                Err(exchange.abandon_connection("the host name leads to another server"))
            }
            never = self.state.stall.request_spares_while_stalled() => match never {},
        };
        let open = exchange.into_requests();
        self.state.stall.start(Instant::now());
        let Err(error) = &ended else { return ended };
        if *error.cause() == Cause::Replica {
            self.state.known.lock().eligibility.note_demotion();
        }
        if *error.cause() != Cause::Timeout {
            // The node did not hang, so rounds should wait for its next connection.
            self.state.known.lock().silent_since = None;
        }
        self.inbox.unanswered.add(&open);
        // Retry the callers' requests if the connection was closed. Servers and load balancers
        // close idle connections, perhaps just as a request is sent.
        let was_closed = *error.cause() == Cause::Refused;
        // Queue the sent requests before the unsent ones, so that each release stays behind its
        // acquire.
        let unsent = self.inbox.take_retries();
        for pending in open.into_iter().chain(unsent) {
            if was_closed && pending.can_retry() {
                self.inbox.retry(pending.into_retry(&self.state.backlog));
            } else {
                self.inbox
                    .keep_undelivered_release(pending.fail_and_keep_if_release(error));
            }
        }
        ended
    }
}
