//! Finds the nodes that may evict locks. This is for the `redlock` command, so it is hidden and may
//! change.

use std::time::Duration;

use super::Redlock;
use crate::node::{Reply, Request};
use crate::round::WaitUntil;

#[doc(hidden)]
impl Redlock {
    /// Returns a warning for each node whose memory policy evicts keys. Nodes that do not respond
    /// within `limit` are skipped.
    pub async fn eviction_warnings(&self, limit: Duration) -> Vec<String> {
        let nodes = &self.shared.nodes;
        let max_ttl = Some(nodes.limits.max_ttl);
        let round = nodes.start_round(|_| Some(Request::Info { max_ttl }));
        let snapshot = nodes
            .wait(&round, WaitUntil::Complete, limit, Duration::ZERO)
            .await;
        let warning = |(node, reply)| match reply {
            Ok(Reply::Info(Some(info))) => Some(format!("{node}: {}", info.eviction_problem()?)),
            _ => None,
        };
        snapshot.replies(nodes).filter_map(warning).collect()
    }
}
