//! Finds the warnings that the holder of a lock should see. This is for the `redlock` command,
//! which has no log, so it is hidden and may change.

use super::Redlock;
use crate::node::{CLUSTER_REPLACED, NO_MAJORITY, ONE_ADDRESS};

/// The starts of the warnings that another client may hold the same lock.
const URGENT: [&str; 3] = [NO_MAJORITY, ONE_ADDRESS, CLUSTER_REPLACED];

#[doc(hidden)]
impl Redlock {
    /// Returns a warning for each node whose primary no majority of the Sentinels can confirm, or
    /// that has moved to another cluster. Sends no request.
    pub fn exclusion_warnings(&self) -> Vec<String> {
        let nodes = &self.shared.nodes;
        let is_urgent = |warning: &&String| URGENT.iter().any(|start| warning.starts_with(start));
        let mut found = Vec::new();
        for (node, status) in nodes.names().zip(nodes.statuses()) {
            let warnings = status.warnings().iter().filter(is_urgent);
            found.extend(warnings.map(|warning| format!("{node}: {warning}")));
        }
        found
    }
}
