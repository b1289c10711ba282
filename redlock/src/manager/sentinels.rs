//! Finds the nodes whose primary no majority of the Sentinels can confirm. This is for the
//! `redlock` command, so it is hidden and may change.

use super::Redlock;
use crate::node::{NO_MAJORITY, ONE_ADDRESS};

#[doc(hidden)]
impl Redlock {
    /// Returns a warning for each node whose primary no majority confirms, or whose URL has one
    /// address for several Sentinels. Sends no request.
    pub fn unconfirmed_primaries(&self) -> Vec<String> {
        let nodes = &self.shared.nodes;
        let mut found = Vec::new();
        for (node, status) in nodes.names().zip(nodes.statuses()) {
            let warnings = status.warnings().iter();
            let warnings =
                warnings.filter(|it| it.starts_with(NO_MAJORITY) || it.starts_with(ONE_ADDRESS));
            found.extend(warnings.map(|warning| format!("{node}: {warning}")));
        }
        found
    }
}
