//! Warnings about the nodes, for the holder of a lock.
//!
//! These methods exist for the `redlock` command, which has no log in which the holder would see
//! such warnings. They are hidden, and may change.

use std::time::Duration;

use super::Redlock;
use crate::node::{Reply, Request};

#[doc(hidden)]
impl Redlock {
    /// Returns the warnings about conditions that could let another client get the same lock. Does
    /// not send a request.
    pub fn exclusion_warnings(&self) -> Vec<String> {
        let nodes = &self.shared.nodes;
        let mut found = Vec::new();
        for (node, status) in nodes.names().zip(nodes.statuses()) {
            let warnings = status.warnings().iter();
            let urgent = warnings.filter(|warning| warning.may_allow_second_holder());
            found.extend(urgent.map(|warning| format!("{node}: {}", warning.text)));
        }
        found
    }

    /// Returns a warning for each node whose memory policy evicts keys. Nodes that do not respond
    /// within `limit` are skipped.
    pub async fn eviction_warnings(&self, limit: Duration) -> Vec<String> {
        let nodes = &self.shared.nodes;
        let max_ttl = Some(nodes.limits.max_ttl);
        let round = nodes.start_round(|_| Some(Request::Info { max_ttl }));
        let snapshot = nodes.wait_for_all(&round, limit).await;
        let warning = |(node, reply)| match reply {
            Ok(Reply::Info(info)) => Some(format!("{node}: {}", info.eviction_problem()?)),
            _ => None,
        };
        snapshot.replies(nodes).filter_map(warning).collect()
    }
}
