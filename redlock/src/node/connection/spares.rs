//! Spare connections, which are opened during a [stall](super::stall).
//!
//! A spare connection replaces a silent one only if it comes up while the silence lasts. A node
//! that is slow or hung responds on the old connection first, and so keeps it.
//!
//! At most two attempts run at a time, because each counts towards the server's `maxclients`. The
//! older attempt keeps running, in case connecting is slow. The newer one gets replaced, in case it
//! started during an outage that has since ended.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, timeout};

use super::progress::ConnectStep;
use super::stall::{SpareRequest, next_spare_at};
use super::transport::ReadyConnection;
use super::{
    CallError, CallOptions, ConnectProgress, PendingRequest, Session, SharedState, Transport,
};
use crate::error::FailureKind;
use crate::node::Request;

const MAX_CONCURRENT_ATTEMPTS: usize = 2;
/// How long an attempt may take, unless the node timeout is longer. The redis crate's cluster
/// client needs two seconds to give up on a hung shard.
pub(super) const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(4);

/// The attempts to open a spare connection to one node.
pub(super) struct SpareConnections<S> {
    transport: Arc<Transport<S>>,
    state: Arc<SharedState>,
    /// An attempt yields nothing if it fails.
    attempts: JoinSet<Option<Spare<S>>>,
    /// The attempts that may still run, oldest first.
    running: Vec<Attempt>,
    /// When the latest attempt was asked for.
    started_at: Option<Instant>,
    ready: Option<ReadyConnection<S>>,
}

struct Attempt {
    task: AbortHandle,
    progress: ConnectProgress,
}

struct Spare<S> {
    connected: ReadyConnection<S>,
    asked_at: Instant,
}

impl<S: Session + 'static> SpareConnections<S> {
    pub(super) fn new(transport: Arc<Transport<S>>, state: Arc<SharedState>) -> Self {
        Self {
            transport,
            state,
            attempts: JoinSet::new(),
            running: Vec::new(),
            started_at: None,
            ready: None,
        }
    }

    /// Waits until a spare connection is ready, starting an attempt whenever the stall requests
    /// one. Cancel-safe.
    pub(super) async fn wait_until_ready(&mut self) {
        while self.ready.is_none() {
            tokio::select! {
                biased;
                Some(ended) = self.attempts.join_next() => {
                    self.accept_if_still_stalled(ended.ok().flatten());
                }
                request = self.state.stall.next_spare_request() => self.start_if_due(request),
            }
        }
    }

    /// Waits until a connection is ready, and returns it. Cancel-safe.
    pub(super) async fn wait_and_take(&mut self) -> ReadyConnection<S> {
        loop {
            match self.ready.take() {
                Some(connected) => return connected,
                None => self.wait_until_ready().await,
            }
        }
    }

    /// Starts an attempt, unless it is too soon after the previous one.
    fn start_if_due(&mut self, request: SpareRequest) {
        self.running.retain(|attempt| !attempt.task.is_finished());
        let last = self.started_at.filter(|at| *at > request.since);
        let is_early = last.is_some_and(|last| request.at < next_spare_at(request.since, last));
        if is_early && !self.may_start_early_for_renewal() {
            return;
        }
        // Limit the concurrent attempts to connect, because each takes a client slot on the server.
        // Keep only the oldest attempt of the node's current stall, in case connecting is slow.
        // Abort all attempts of an earlier stall, because their connections would not be used.
        let kept = if last.is_some() {
            MAX_CONCURRENT_ATTEMPTS - 1
        } else {
            0
        };
        for replaced in self.running.drain(kept.min(self.running.len())..) {
            replaced.task.abort();
        }
        self.started_at = Some(request.at);
        self.start_attempt(request.key);
    }

    /// Whether a renewal may start an attempt before the usual delay has passed, which notices the
    /// end of a network outage sooner. That is pointless once an attempt has logged in, because
    /// then the network works and the server is just busy. It is also too costly on a cluster,
    /// where each attempt connects to every shard.
    fn may_start_early_for_renewal(&self) -> bool {
        let has_logged_in =
            |attempt: &Attempt| attempt.progress.current() == ConnectStep::FirstResponse;
        !self.state.is_cluster && !self.running.iter().any(has_logged_in)
    }

    /// Starts an attempt. It succeeds only if it can read `silent_key`, because a connection to a
    /// cluster also comes up while a shard hangs.
    fn start_attempt(&mut self, silent_key: Option<String>) {
        let options = self.state.handshake_options();
        let progress = ConnectProgress::new();
        let opening = Arc::clone(&self.transport).open_and_handshake(progress.clone(), options);
        let read = |key| {
            PendingRequest::without_caller(
                Request::Inspect { keys: [key].into() },
                &self.state.backlog,
            )
        };
        let probe = silent_key.map(read);
        let asked_at = Instant::now();
        let attempt = async move {
            let mut connected = opening.await.ok()?;
            if let Some(probe) = probe {
                let reading = connected.session.call(&[probe], CallOptions::default());
                match reading.await {
                    Ok(_) => {}
                    // A shard that forbids the key has responded too.
                    Err(CallError::Rejected(error))
                        if error.kind() == FailureKind::ForbiddenKey => {}
                    Err(_) => return None,
                }
            }
            Some(Spare {
                connected,
                asked_at,
            })
        };
        let limit = self.state.at_least_node_timeout(ATTEMPT_TIMEOUT);
        let task = self
            .attempts
            .spawn(async move { timeout(limit, attempt).await.ok()? });
        self.running.push(Attempt { task, progress });
    }

    fn accept_if_still_stalled(&mut self, spare: Option<Spare<S>>) {
        if let Some(spare) =
            spare.filter(|spare| self.state.stall.is_stalled_since_before(spare.asked_at))
        {
            self.set_ready(spare.connected);
        }
    }

    /// Makes `connected` the next connection.
    pub(super) fn set_ready(&mut self, connected: ReadyConnection<S>) {
        self.ready = Some(connected);
        self.attempts.abort_all();
    }
}
