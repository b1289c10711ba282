//! A simulated node whose answers, errors included, come exactly when a test says.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use redlock::internals::{Peers, Request, Responder, ask};
use redlock::{Builder, Node, Redlock, SimNode};
use tokio::sync::watch;

/// The delay of a node that hangs.
pub(super) const NEVER: Duration = Duration::from_hours(1);

#[derive(Clone, Debug)]
pub(super) struct Scripted {
    pub(super) server: Arc<SimNode>,
    delay: watch::Sender<Duration>,
    extensions: Arc<AtomicUsize>,
}

impl Scripted {
    /// Returns a manager with the default settings, and its nodes. They answer at once.
    pub(super) fn manager(count: usize) -> (Redlock, Vec<Self>) {
        let node = |number| Self {
            server: Arc::new(SimNode::new(format!("node-{number}"))),
            delay: watch::Sender::new(Duration::ZERO),
            extensions: Arc::default(),
        };
        let nodes: Vec<_> = (0..count).map(node).collect();
        let builder = nodes
            .iter()
            .cloned()
            .fold(Redlock::builder(), Builder::node);
        (builder.build().unwrap(), nodes)
    }

    pub(super) fn answer_after(&self, delay: Duration) {
        self.delay.send_replace(delay);
    }

    /// How many extensions the node was asked for.
    pub(super) fn extensions(&self) -> usize {
        self.extensions.load(Ordering::Relaxed)
    }
}

impl Node for Scripted {
    fn name(&self) -> &str {
        self.server.name()
    }

    fn join(&self, peers: &Peers) {
        self.server.join(peers);
    }

    fn send(&self, request: Request, responder: Responder) {
        if matches!(request, Request::Extend { .. }) {
            self.extensions.fetch_add(1, Ordering::Relaxed);
        }
        let delay = *self.delay.borrow();
        let answering = ask(&*self.server, request);
        tokio::spawn(async move {
            let answer = answering.await;
            tokio::time::sleep(delay).await;
            responder.send(answer);
        });
    }

    fn is_simulated(&self) -> bool {
        true
    }
}
