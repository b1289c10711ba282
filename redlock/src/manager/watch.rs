//! Follows the holder of a lock.
//!
//! A watch polls instead of subscribing, because a holder counts every subscriber as a waiting
//! process and could pause to give it a turn.

use std::fmt;
use std::mem::discriminant;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::stream::{self, BoxStream, Stream, StreamExt as _};

use super::Redlock;
use super::lock_state::LockState;
use crate::background;
use crate::error::{Cause, LockError, NodeError, NodeFailure};
use crate::protocol::limits::CONNECT_GRACE_PERIOD;
use crate::protocol::resource::Resource;
use crate::shared::Shared;

/// The pause between two polls. With a node timeout of half a second, a change is noticed within a
/// second.
const LOCK_STATE_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A stream of a lock's states, returned by [`Redlock::watch`]. It never ends, and only queries the
/// nodes while you poll it.
#[must_use = "a watch does nothing until it is polled"]
pub struct Watch {
    states: BoxStream<'static, LockState>,
}

impl Redlock {
    /// Watches who holds `resource`. The stream yields the current state first, and then reports
    /// each change within a second, provided the node timeout is at most half a second.
    ///
    /// Treat each state as a hint, because only a guard proves that a client holds a lock. The
    /// watch checks five times per second, so it can miss a lease that fits between two checks, and
    /// a new lease with the same owner does not count as a change. An invalid resource is reported
    /// as [unknown](LockState::Unknown), with the reason given for every node.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// let mut leader = redlock.watch("leader");
    /// assert_eq!(leader.changed().await, redlock::LockState::Free);
    ///
    /// let leading = redlock.lock("leader").owner("10.0.0.7:8080").await?;
    /// assert_eq!(leader.changed().await.owner(), Some("10.0.0.7:8080"));
    /// # leading.release().await?;
    /// # Ok(()) }
    /// ```
    pub fn watch(&self, resource: impl Into<Resource>) -> Watch {
        let shared = Arc::clone(&self.shared);
        let states = match resource.into().validated_lock_keys(&shared.prefix) {
            Ok(keys) => state_changes(shared, keys).boxed(),
            Err(invalid) => {
                let detail = LockError::from(invalid).to_string();
                let error = NodeError::unsent(Cause::InvalidResource, detail);
                let names = shared.nodes.names();
                let nodes = names.map(|node| NodeFailure::new(node, &error)).collect();
                let unknown = stream::iter([LockState::Unknown { nodes }]);
                unknown.chain(stream::pending()).boxed()
            }
        };
        Watch { states }
    }
}

impl Watch {
    /// Waits for the next state in the stream. The first call returns the current state.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Dropping the future does not lose a state.
    pub async fn changed(&mut self) -> LockState {
        match self.next().await {
            Some(state) => state,
            None => unreachable!("the stream never ends"),
        }
    }
}

fn state_changes(shared: Arc<Shared>, keys: Arc<[String]>) -> impl Stream<Item = LockState> + Send {
    stream::unfold((shared, keys, None), |(shared, keys, last)| async move {
        let state = match last {
            None => LockState::read(&shared.nodes, &keys, CONNECT_GRACE_PERIOD).await,
            Some(last) => next_change(&shared, &keys, &last).await,
        };
        Some((state.clone(), (shared, keys, Some(state))))
    })
}

async fn next_change(shared: &Shared, keys: &Arc<[String]>, last: &LockState) -> LockState {
    loop {
        tokio::time::sleep(LOCK_STATE_POLL_INTERVAL).await;
        let state = LockState::read(&shared.nodes, keys, Duration::ZERO).await;
        if discriminant(&state) != discriminant(last) || state.owner() != last.owner() {
            return state;
        }
    }
}

impl Stream for Watch {
    type Item = LockState;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<LockState>> {
        background::with_runtime_context(|| self.get_mut().states.poll_next_unpin(cx))
    }
}

impl fmt::Debug for Watch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Watch").finish_non_exhaustive()
    }
}
