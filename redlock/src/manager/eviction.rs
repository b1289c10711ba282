//! Finds the nodes that may evict locks. This is for the `redlock` command, so it is hidden and may
//! change.

use std::time::Duration;

use super::Redlock;
use crate::node::{Reply, Request};
use crate::round::Until;

#[doc(hidden)]
impl Redlock {
    /// Returns a warning for each node that responds within `limit`, and whose policy evicts keys.
    pub async fn eviction_warnings(&self, limit: Duration) -> Vec<String> {
        let nodes = &self.shared.nodes;
        let max_ttl = Some(nodes.limits.max_ttl);
        let round = nodes.ask(|_| Some(Request::Info { max_ttl }));
        let verdict = nodes
            .wait(&round, Until::Complete, limit, Duration::ZERO)
            .await;
        let warning = |(node, reply)| match reply {
            Ok(Reply::Info(Some(info))) => Some(format!("{node}: {}", info.eviction_problem()?)),
            _ => None,
        };
        verdict.replies(nodes).filter_map(warning).collect()
    }
}
