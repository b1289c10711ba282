//! Tracks how long a node has kept its requests waiting, and decides when to request a spare
//! connection.
//!
//! A firewall can drop a connection silently, and then only a new connection shows that the node is
//! alive. So a silent connection requests spares at growing intervals. Each retry of a renewal
//! requests one too, because its lease may expire before the next interval is over.

use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

use crate::mutex::Mutex;
use crate::protocol::renewal::renewal_retry_delay;

/// The bounds of the pauses between spare connections.
const MIN_SPARE_DELAY: Duration = Duration::from_millis(250);
const MAX_SPARE_DELAY: Duration = Duration::from_secs(2);

/// Tracks whether a node has stalled, which means that it has no connection or owes a response.
#[derive(Default)]
pub(super) struct StallTracker {
    state: Mutex<Option<ActiveStall>>,
    started: Notify,
    asked: Notify,
}

struct ActiveStall {
    since: Instant,
    /// When a spare connection was last requested. This equals `since` until the first request.
    asked_at: Instant,
    /// On a cluster: a key of the silent shard.
    key: Option<String>,
}

/// The request for a spare connection.
pub(super) struct SpareRequest {
    pub(super) at: Instant,
    /// When the stall started.
    pub(super) since: Instant,
    /// On a cluster: a key that the spare connection must be able to read.
    pub(super) key: Option<String>,
}

/// Returns when the next spare is due, in a stall that started at `since` and had its last spare at
/// `last`. The pauses double: spares are due after 0.25, 0.5, 1, 2, 4 and 6 seconds.
pub(super) fn next_spare_at(since: Instant, last: Instant) -> Instant {
    last + (last - since).clamp(MIN_SPARE_DELAY, MAX_SPARE_DELAY)
}

impl StallTracker {
    /// Notes that the node is late from `since` on, unless it responds or connects.
    pub(super) fn start(&self, since: Instant) {
        *self.state.lock() = Some(ActiveStall {
            since,
            asked_at: since,
            key: None,
        });
        self.started.notify_one();
    }

    /// Records a key whose shard is not responding.
    pub(super) fn set_silent_key(&self, key: Option<String>) {
        if let Some(state) = self.state.lock().as_mut() {
            state.key = key;
        }
    }

    pub(super) fn end(&self) {
        *self.state.lock() = None;
    }

    /// Whether the node has been stalled continuously since before `moment`.
    pub(super) fn is_stalled_since_before(&self, moment: Instant) -> bool {
        let state = self.state.lock();
        state.as_ref().is_some_and(|state| state.since < moment)
    }

    /// Notes a renewal of a lease of `ttl`. During a stall, each retry asks for a spare connection.
    pub(super) fn request_spare_for_renewal(&self, ttl: Duration) {
        // A failed renewal is retried every `renewal_retry_delay`, and each retry should get a new
        // spare connection. Require only half of that pause since the last spare, so that a
        // retry which comes a little early still gets one.
        self.request_spare_if_due(|state| state.asked_at + renewal_retry_delay(ttl) / 2);
    }

    /// Requests spare connections for as long as a stall lasts. This runs alongside an open
    /// connection.
    pub(super) async fn request_spares_while_stalled(&self) -> ! {
        let due = |state: &ActiveStall| next_spare_at(state.since, state.asked_at);
        loop {
            let due_at = self.state.lock().as_ref().map(due);
            match due_at {
                // Sleep for at most `MIN_SPARE_DELAY`, because a new stall may start meanwhile,
                // whose first spare connection is due sooner.
                Some(at) => sleep_until(at.min(Instant::now() + MIN_SPARE_DELAY)).await,
                None => self.started.notified().await,
            }
            self.request_spare_if_due(due);
        }
    }

    /// Waits until a spare connection is asked for. Cancel-safe.
    pub(super) async fn next_spare_request(&self) -> SpareRequest {
        loop {
            self.asked.notified().await;
            let state = self.state.lock();
            if let Some(state) = state.as_ref().filter(|state| state.asked_at > state.since) {
                return SpareRequest {
                    at: state.asked_at,
                    since: state.since,
                    key: state.key.clone(),
                };
            }
        }
    }

    fn request_spare_if_due(&self, due: impl Fn(&ActiveStall) -> Instant) {
        let mut guard = self.state.lock();
        let Some(state) = guard.as_mut() else { return };
        let now = Instant::now();
        if now >= due(state) {
            state.asked_at = now;
            drop(guard);
            self.asked.notify_one();
        }
    }
}
