//! Finds the warnings that the holder of a lock should see. This is for the `redlock` command,
//! which has no log, so it is hidden and may change.

use super::Redlock;

#[doc(hidden)]
impl Redlock {
    /// Returns each warning that another client may get the same lock. Sends no request.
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
