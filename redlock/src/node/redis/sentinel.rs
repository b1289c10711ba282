//! Follows the primary that the Sentinels of a `redis+sentinel://` URL name. proofs.md has the
//! rules and their proof.
//!
//! A task for each Sentinel keeps [polling](poll), and puts the latest response on a [board].
//! Each new connection [chooses its server](discovery) from the board. A [follower] then tells the
//! connection whether the Sentinels still confirm that server. Both count the responses with a
//! [tally]. Without a majority, the follower checks the server's [replicas] instead.
//!
//! The redis crate has a client for Sentinels. However, it trusts a single Sentinel, and only asks
//! when it connects.

mod board;
mod discovery;
#[cfg(test)]
mod fakes;
mod follower;
mod poll;
mod replicas;
mod tally;
mod warnings;

use std::sync::{Arc, OnceLock};

use tokio::task::AbortHandle;

use self::board::SentinelBoard;
use self::follower::VoteTracker;
use super::dial::Dialer;
use super::session::RedisSession;
use super::url::sentinel::SentinelUrl;
use crate::background;
use crate::clock::Clock;
use crate::error::NodeError;
use crate::node::Warning;
use crate::node::connection::{ConnectProgress, ConnectStep};

/// The Sentinels of one node. They are polled from the first connection until this value is
/// dropped.
pub(super) struct Sentinels {
    board: Arc<SentinelBoard>,
    tasks: OnceLock<Vec<AbortHandle>>,
}

impl Sentinels {
    pub(super) fn new(url: SentinelUrl, dialer: Arc<Dialer>) -> Self {
        Self {
            board: Arc::new(SentinelBoard::new(url, dialer)),
            tasks: OnceLock::new(),
        }
    }

    /// Connects to the primary.
    pub(super) async fn connect(
        &self,
        progress: &ConnectProgress,
    ) -> Result<RedisSession, NodeError> {
        progress.start_step(ConnectStep::Discovery);
        self.tasks.get_or_init(|| {
            let ask = |number| poll::poll_forever(Arc::clone(&self.board), number);
            let asking = (0..self.board.url.sentinels.len()).map(ask);
            let tasks = asking.filter_map(|task| background::spawn(Clock::System, task));
            tasks.collect()
        });
        let (mut session, choice) = discovery::connect_to_primary(&self.board, progress).await?;
        let (primary, following) =
            VoteTracker::start(Arc::clone(&self.board), choice, session.sender());
        session.follow_sentinel_primary(primary, following);
        Ok(session)
    }

    /// Returns a warning for each unmet condition of a safe failover.
    pub(super) fn warnings(&self) -> Option<Arc<[Warning]>> {
        self.board.warnings.lock().clone()
    }
}

impl Drop for Sentinels {
    fn drop(&mut self) {
        let tasks = self.tasks.get().into_iter().flatten();
        tasks.for_each(AbortHandle::abort);
    }
}
