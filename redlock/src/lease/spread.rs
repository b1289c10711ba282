//! Copies the key to every reachable node before a lock with a long `hold_at_least` is released.
//!
//! When clients race, the winner often gets only two of three nodes, because a loser briefly holds
//! the third. If one of those two later restarts, a quorum no longer has the key. The restart guard
//! does not help, because it only lasts as long as a lease. A renewal would heal the third node,
//! but a short job ends before its first renewal.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use super::Lease;
use crate::node::{KeyState, Reply, Request};
use crate::protocol::limits::CONNECT_GRACE_PERIOD;
use crate::round::WaitUntil;

/// How often to check whether another client has left a node.
const OTHER_CLIENT_KEY_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// A heal is retried because it can lose a race with another client's attempt. The retries are
/// limited because a full node rejects every heal.
const MAX_HEAL_ATTEMPTS: usize = 3;

/// What to do about the key on one node. The variants are ordered from least to most urgent.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum KeyAction {
    /// The key lasts long enough, or holds something that outlasts every lease.
    Nothing,
    /// Another client's attempt has the key, and releases it or lets it expire.
    Wait,
    /// The key is missing, or would expire together with the lease.
    Heal,
}

impl Lease {
    /// Whether the keys must stay for longer than the restart guard protects them.
    pub(crate) fn must_outlast_restart_guard(&self) -> bool {
        self.remaining_min_hold() > self.inner.nodes.limits.max_ttl
    }

    /// Waits up to `max_ttl` until every reachable node will keep the keys for the whole
    /// `hold_at_least`. This is public for the `redlock` command, which can afford to wait longer
    /// than a release does.
    #[doc(hidden)]
    pub async fn spread(&self) {
        tokio::select! {
            biased;
            () = self.heal_all_nodes() => {}
            // Give up when half of the present validity is gone. The caller's work is done, so the
            // release that follows must not find the lease expired.
            () = self.expiring(self.validity() / 2) => {}
            () = sleep(self.inner.nodes.limits.max_ttl) => {}
        }
    }

    async fn heal_all_nodes(&self) {
        let ttl = self.inner.state.lock().ttl;
        let limit = self.inner.nodes.limits.round_timeout(ttl);
        let mut heals = 0;
        while heals < MAX_HEAL_ATTEMPTS && self.must_outlast_restart_guard() {
            match self.most_urgent_action(limit).await {
                KeyAction::Nothing => return,
                KeyAction::Wait => sleep(OTHER_CLIENT_KEY_POLL_INTERVAL).await,
                KeyAction::Heal => {
                    // Renew first, because restoring the key on a node is safe only after a quorum
                    // has confirmed the lease.
                    if let Some(renewed) = self.renew(limit).await {
                        self.restore_on_missing_nodes(&renewed).await;
                    }
                    heals += 1;
                }
            }
        }
    }

    /// Inspects the keys on all nodes that respond within `limit`, and returns the most urgent
    /// action that any of them needs.
    async fn most_urgent_action(&self, limit: Duration) -> KeyAction {
        let nodes = &self.inner.nodes;
        let keys = Arc::clone(self.claim().keys());
        let inspect = Request::Inspect { keys };
        let round = nodes.start_round(|_| Some(inspect.clone()));
        let snapshot = nodes
            .wait_and_snapshot(&round, WaitUntil::Complete, limit, CONNECT_GRACE_PERIOD)
            .await;
        let replies = snapshot.responses.iter().flatten().flatten();
        let keys = replies.flat_map(|reply| match reply {
            Reply::Keys(keys) => keys.as_slice(),
            _ => &[],
        });
        keys.map(|key| self.action_for(key))
            .max()
            .unwrap_or(KeyAction::Nothing)
    }

    fn action_for(&self, key: &KeyState) -> KeyAction {
        let KeyState::Held { value, remaining } = key else {
            return KeyAction::Heal;
        };
        if remaining.is_none_or(|left| left > self.inner.nodes.limits.max_ttl) {
            KeyAction::Nothing
        } else if value == self.claim().value().as_bytes() {
            KeyAction::Heal
        } else {
            KeyAction::Wait
        }
    }
}
