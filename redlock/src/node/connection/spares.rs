//! Spare connections, which renewals ask for during a [stall](super::stall).
//!
//! A spare connection replaces a silent one only if it comes up while the silence lasts. A node that
//! is slow or hung answers on the old connection first, and so keeps it.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use super::transport::Connected;
use super::{Progress, Session, State, Transport};

/// The attempts to open a spare connection to one node.
pub(super) struct Spares<S> {
    transport: Arc<Transport<S>>,
    state: Arc<State>,
    /// An attempt yields nothing if it fails.
    attempts: JoinSet<Option<Spare<S>>>,
    ready: Option<Connected<S>>,
}

struct Spare<S> {
    connected: Connected<S>,
    asked_at: Instant,
}

impl<S: Session + 'static> Spares<S> {
    pub(super) fn new(transport: Arc<Transport<S>>, state: Arc<State>) -> Self {
        Self {
            transport,
            state,
            attempts: JoinSet::new(),
            ready: None,
        }
    }

    /// Makes the attempts that renewals ask for, until a connection is ready. Cancel-safe.
    pub(super) async fn ready(&mut self) {
        while self.ready.is_none() {
            tokio::select! {
                biased;
                Some(ended) = self.attempts.join_next() => self.finish(ended.ok().flatten()),
                limit = self.state.stall.spare_wanted() => self.start(limit),
            }
        }
    }

    /// Waits until a connection is ready, and returns it. Cancel-safe.
    pub(super) async fn take(&mut self) -> Connected<S> {
        loop {
            match self.ready.take() {
                Some(connected) => return connected,
                None => self.ready().await,
            }
        }
    }

    fn start(&mut self, limit: Duration) {
        let max_ttl = self.state.known.lock().eligibility.max_ttl();
        let opening = Arc::clone(&self.transport).open(Progress::new(), max_ttl);
        let asked_at = Instant::now();
        self.attempts.spawn(async move {
            let connected = timeout(limit, opening).await.ok()?.ok()?;
            Some(Spare {
                connected,
                asked_at,
            })
        });
    }

    fn finish(&mut self, spare: Option<Spare<S>>) {
        if let Some(spare) = spare.filter(|it| self.state.stall.began_before(it.asked_at)) {
            self.ready = Some(spare.connected);
            self.attempts.abort_all();
        }
    }
}
