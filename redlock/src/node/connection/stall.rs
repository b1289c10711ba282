//! Since when a node has kept its requests waiting. A renewal that meets such a stall asks for a
//! spare connection, because the usual time limits may outlast its lease.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::protocol::renewal::retry_pause;

/// How many retries of a renewal an attempt to connect may outlast. This bounds their number.
const RETRIES: u32 = 8;

/// Whether a node is without a connection, or owes an answer.
#[derive(Default)]
pub(super) struct Stall {
    state: Mutex<Option<State>>,
    wake: Notify,
}

struct State {
    since: Instant,
    /// When a spare connection was last asked for, or else `since`.
    asked_at: Instant,
    /// The time limit of the attempt that was asked for, until it begins.
    wanted: Option<Duration>,
}

impl Stall {
    /// Notes that the node is late from `since` on, unless it answers or connects.
    pub(super) fn begin(&self, since: Instant) {
        *self.state.lock() = Some(State {
            since,
            asked_at: since,
            wanted: None,
        });
    }

    pub(super) fn end(&self) {
        *self.state.lock() = None;
    }

    /// Whether the node has been late without a break since before `moment`.
    pub(super) fn began_before(&self, moment: Instant) -> bool {
        let state = self.state.lock();
        state.as_ref().is_some_and(|state| state.since < moment)
    }

    /// Notes a renewal of a lease of `ttl`. During a stall, each retry asks for a spare connection.
    pub(super) fn note_renewal(&self, ttl: Duration) {
        let pause = retry_pause(ttl);
        let mut guard = self.state.lock();
        let Some(state) = guard.as_mut() else { return };
        let now = Instant::now();
        // Half of the pause, so that a retry which comes a little early counts.
        if now >= state.asked_at + pause / 2 {
            state.asked_at = now;
            state.wanted = Some(pause * RETRIES);
            drop(guard);
            self.wake.notify_one();
        }
    }

    /// Waits until a spare connection is wanted, and returns the time limit for it. Cancel-safe.
    pub(super) async fn spare_wanted(&self) -> Duration {
        loop {
            self.wake.notified().await;
            let wanted = self.state.lock().as_mut().and_then(|it| it.wanted.take());
            if let Some(limit) = wanted {
                return limit;
            }
        }
    }
}
