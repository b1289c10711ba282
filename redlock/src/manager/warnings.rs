//! Collects the warnings that a lock's holder should see. This exists for the `redlock` command,
//! which has no log, so it is hidden and may change.

use super::Redlock;

#[doc(hidden)]
impl Redlock {
    /// Returns the warnings about conditions that could let another client get the same lock. Does
    /// not send a request.
    pub fn exclusion_warnings(&self) -> Vec<String> {
        let nodes = &self.shared.nodes;
        let mut found = Vec::new();
        for (node, status) in nodes.names().zip(nodes.statuses()) {
            let warnings = status.warnings().iter();
            let urgent = warnings.filter(|warning| warning.concerns_exclusion());
            found.extend(urgent.map(|warning| format!("{node}: {}", warning.text)));
        }
        found
    }
}
