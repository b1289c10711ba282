//! Masks the name of a node if a pasted password may have become a part of its valid URL.

use parking_lot::Mutex;

use super::masking::masked;
use super::text::{authority_and_path, is_command_line, starts_with_address_and_word};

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
        if !may_have_secret_in_address(url) {
            return Self::plain(name);
        }
        let mut names = MASKED_NAMES.lock();
        let index = names.iter().position(|known| *known == name);
        let index = index.unwrap_or_else(|| {
            names.push(name.clone());
            names.len() - 1
        });
        Self {
            shown: format!("{}({})", masked(url), index + 1),
            unmasked: name,
        }
    }

    #[cfg(any(feature = "cluster", feature = "sentinel"))]
    pub(in crate::node::redis) fn is_masked(&self) -> bool {
        self.shown != self.unmasked
    }
}

/// Whether the host or the path of a valid `url` may be part of a password that was pasted after
/// it.
pub(super) fn may_have_secret_in_address(url: &str) -> bool {
    let (authority, path) = authority_and_path(url);
    // In `redis://host:6379 -a pass@word`, the host is `word`.
    let (login, hosts) = authority.rsplit_once('@').unwrap_or_default();
    if path.is_empty() && !hosts.contains(':') {
        return login.split('@').any(starts_with_address_and_word);
    }
    // A socket's folders may contain spaces, so only its file name and any flags are suspect.
    let file = path.rsplit('/').next().unwrap_or(path);
    let is_socket = file.ends_with(".sock") || file.ends_with(".socket");
    let tail = if is_socket { file } else { path.trim_end() };
    is_command_line(path) || tail.contains(|c: char| c.is_whitespace() || "=;".contains(c))
}
