//! The lock nodes that all instances on a database share. Instances with different nodes do not take turns,
//! and only the database keeps their changes apart.

use std::time::Duration;

use sha2::{Digest, Sha256};

/// A list of lock nodes and its longest lease, short enough to compare and store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LockNodes {
    /// The hash of the sorted list of nodes, in hexadecimal digits.
    pub nodes: String,
    /// The longest lease any instance takes, in milliseconds.
    pub max_ttl_ms: u64,
}

impl LockNodes {
    /// The order of the nodes does not matter.
    #[must_use]
    pub fn new(nodes: impl IntoIterator<Item = impl Into<String>>, max_ttl: Duration) -> Self {
        let mut nodes: Vec<String> = nodes.into_iter().map(Into::into).collect();
        nodes.sort_unstable();
        let mut hash = Sha256::new();
        for node in nodes {
            // Each node is preceded by its length, so different lists cannot become the same text.
            hash.update(node.len().to_be_bytes());
            hash.update(node);
        }
        let nodes = hash
            .finalize()
            .iter()
            .map(|byte| format!("{byte:02x}"))
            .collect();
        Self {
            nodes,
            max_ttl_ms: u64::try_from(max_ttl.as_millis()).unwrap_or(u64::MAX),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_order_of_nodes_does_not_matter_and_everything_else_does() {
        let ttl = Duration::from_secs(10);
        let nodes = LockNodes::new(["a", "b"], ttl);
        assert_eq!(nodes, LockNodes::new(["b", "a"], ttl));
        assert_eq!(nodes.nodes.len(), 64);
        for other in [
            LockNodes::new(["ab"], ttl),
            LockNodes::new(["a", "b", "b"], ttl),
        ] {
            assert_ne!(nodes, other);
        }
        assert_ne!(nodes, LockNodes::new(["a", "b"], ttl * 2));
    }
}
