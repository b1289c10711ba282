//! The name of a node.

use super::masking::shown_url;
use crate::mutex::Mutex;

/// A node's name, as messages show it and as the manager compares it.
#[derive(Clone)]
pub(in crate::node::redis) struct NodeName {
    pub(in crate::node::redis) shown: String,
    pub(in crate::node::redis) unmasked: String,
}

impl NodeName {
    pub(in crate::node::redis) fn plain(name: String) -> Self {
        Self {
            shown: name.clone(),
            unmasked: name,
        }
    }

    /// The `name` of the node at `url`. A masked name gets a number, which tells nodes apart in
    /// messages and metrics. A hash would reveal something about the password.
    pub(in crate::node::redis) fn of(url: &str, name: String) -> Self {
        static MASKED_NAMES: Mutex<Vec<String>> = Mutex::new(Vec::new());
        let shown = shown_url(url);
        if !shown.ends_with("***") {
            return Self::plain(name);
        }
        let mut names = MASKED_NAMES.lock();
        let index = names.iter().position(|known| *known == name);
        let index = index.unwrap_or_else(|| {
            names.push(name.clone());
            names.len() - 1
        });
        Self {
            shown: format!("{shown}({})", index + 1),
            unmasked: name,
        }
    }

    #[cfg(feature = "sentinel")]
    pub(in crate::node::redis) fn is_masked(&self) -> bool {
        self.shown != self.unmasked
    }
}
