//! Finds the nodes that go on without a majority of their Sentinels. This is for the `redlock`
//! command, so it is hidden and may change.

use super::Redlock;
use crate::node::NO_MAJORITY;

#[doc(hidden)]
impl Redlock {
    /// Returns a warning for each node whose primary no majority confirms. Sends no request.
    pub fn unconfirmed_primaries(&self) -> Vec<String> {
        let nodes = &self.shared.nodes;
        let mut found = Vec::new();
        for (node, status) in nodes.names().zip(nodes.statuses()) {
            let warnings = status.warnings().iter();
            let warnings = warnings.filter(|warning| warning.starts_with(NO_MAJORITY));
            found.extend(warnings.map(|warning| format!("{node}: {warning}")));
        }
        found
    }
}
