use std::collections::VecDeque;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::{Instant, sleep};

use super::attempts::{Attempts, Connected};
use super::exchange::Exchange;
use super::{Pending, Session, State, Transport};
use crate::error::{Cause, NodeError};
use crate::node::ConnectionState;

/// After this time, or the node timeout if that is longer, an attempt to connect counts as failed.
pub(super) const CONNECT: Duration = Duration::from_secs(2);
/// First and longest pause between attempts to connect.
const PAUSES: (Duration, Duration) = (Duration::from_millis(10), Duration::from_millis(500));
/// Most releases that are kept for an unreachable node. Beyond this limit, keys expire with their ttl.
const UNDELIVERED: usize = 16 * 1024;

/// The task that owns a node's connection. It connects, and connects again when the connection breaks.
pub(super) struct Worker<S> {
    transport: Arc<Transport<S>>,
    attempts: Attempts<S>,
    state: Arc<State>,
    inbox: Inbox,
}

/// The requests to one node, in order.
pub(super) struct Inbox {
    requests: UnboundedReceiver<Pending>,
    /// Requests that go before the others: undelivered releases, and requests that found no script.
    pub(super) first: VecDeque<Pending>,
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
            inbox: Inbox {
                requests,
                first: VecDeque::new(),
            },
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
            refuse_during(&mut self.inbox, error, sleep(jitter)).await;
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
            Some(outage) => refuse_during(&mut self.inbox, outage, connecting).await?,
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

impl Inbox {
    /// Whether no request is left, and none can come, because every handle is dropped.
    pub(super) fn is_done(&self) -> bool {
        self.first.is_empty() && self.requests.is_closed() && self.requests.is_empty()
    }

    /// Waits for the next request. `None` when every handle is dropped. Cancel-safe.
    pub(super) async fn next(&mut self) -> Option<Pending> {
        match self.first.pop_front() {
            None => self.requests.recv().await,
            first => first,
        }
    }

    /// Returns the next request that is ready, without waiting.
    pub(super) fn ready(&mut self) -> Option<Pending> {
        self.first
            .pop_front()
            .or_else(|| self.requests.try_recv().ok())
    }

    /// Keeps an undelivered release for the next connection.
    pub(super) fn keep(&mut self, release: Option<Pending>) {
        if self.first.len() < UNDELIVERED {
            self.first.extend(release);
        }
    }
}

/// Refuses requests with `outage` until `until` is over. Keeps releases.
async fn refuse_during<O>(
    inbox: &mut Inbox,
    outage: &NodeError,
    until: impl Future<Output = O>,
) -> O {
    let mut until = pin!(until);
    loop {
        tokio::select! {
            biased;
            output = &mut until => return output,
            Some(pending) = inbox.requests.recv() => inbox.keep(pending.fail(outage)),
        }
    }
}
