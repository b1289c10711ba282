//! The lock nodes that all instances on a database share. Instances with different nodes do not
//! take turns, so only the database isolates their changes from each other.

use std::time::Duration;

use sha2::{Digest, Sha256};

use super::conflict::ConflictCause;
use super::db::row::Row;
use super::db::statement::{Sql, Statement};
use super::facts::digest;
use super::{Store, StoreError};

const PARSED_NODES_FACT: &str = "lock_nodes";

/// The lock nodes that the instances have agreed on.
const SELECT_LOCK_NODES: Sql =
    Sql::portable("SELECT nodes, max_ttl_ms FROM stock_lock_nodes WHERE id = 1");

/// Adds lock nodes if there are none.
const INSERT_LOCK_NODES_IF_MISSING: Sql = Sql {
    mysql: "INSERT IGNORE INTO stock_lock_nodes (id, nodes, max_ttl_ms) VALUES (1, ?, ?)",
    sqlite: "INSERT OR IGNORE INTO stock_lock_nodes (id, nodes, max_ttl_ms) VALUES (1, ?, ?)",
};

/// Replaces the lock nodes.
const REPLACE_LOCK_NODES: Sql =
    Sql::portable("REPLACE INTO stock_lock_nodes (id, nodes, max_ttl_ms) VALUES (1, ?, ?)");

/// A list of lock nodes and its longest lease, short enough to compare and store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LockNodes {
    /// The hash of the sorted list of nodes, in hexadecimal digits.
    pub nodes: String,
    /// The longest lease any instance takes, in milliseconds.
    pub max_ttl_ms: u64,
}

impl LockNodes {
    /// Summarises a list of nodes, whose order does not matter.
    #[must_use]
    pub fn new(nodes: impl IntoIterator<Item = impl Into<String>>, max_ttl: Duration) -> Self {
        let mut nodes: Vec<String> = nodes.into_iter().map(Into::into).collect();
        nodes.sort_unstable();
        let mut hash = Sha256::new();
        for node in nodes {
            // Hash each node's length before its text, so that different lists cannot become the
            // same bytes.
            hash.update((node.len() as u64).to_be_bytes());
            hash.update(node);
        }
        Self {
            nodes: hex::encode(hash.finalize()),
            max_ttl_ms: u64::try_from(max_ttl.as_millis()).unwrap_or(u64::MAX),
        }
    }
}

impl Store {
    /// Returns the lock nodes that the instances on this database have agreed on. If there are none
    /// yet, stores and returns `mine`.
    pub async fn agree_on_lock_nodes(&self, mine: &LockNodes) -> Result<LockNodes, StoreError> {
        if let Some(agreed) = self.agreed_lock_nodes().await? {
            return Ok(agreed);
        }
        self.execute_in_transaction(bind_lock_nodes(&INSERT_LOCK_NODES_IF_MISSING, mine))
            .await?;
        let agreed = self.agreed_lock_nodes().await?;
        agreed.ok_or_else(|| ConflictCause::RowMissing.into())
    }

    /// Replaces the lock nodes that the instances on this database have agreed on.
    pub async fn adopt_lock_nodes(&self, mine: &LockNodes) -> Result<(), StoreError> {
        self.execute_in_transaction(bind_lock_nodes(&REPLACE_LOCK_NODES, mine))
            .await
            .map(drop)
    }

    /// Records which `parsed` nodes the `agreed` list stands for, so that other spellings of it
    /// match.
    pub(crate) async fn note_parsed_lock_nodes(
        &self,
        agreed: &LockNodes,
        parsed: &LockNodes,
    ) -> Result<(), StoreError> {
        self.set_fact(PARSED_NODES_FACT, digest(&[&agreed.nodes, &parsed.nodes]))
            .await
    }

    /// Whether the `agreed` list is known to stand for these `parsed` nodes.
    pub(crate) async fn are_parsed_lock_nodes(
        &self,
        agreed: &LockNodes,
        parsed: &LockNodes,
    ) -> Result<bool, StoreError> {
        Ok(self.fact(PARSED_NODES_FACT).await? == Some(digest(&[&agreed.nodes, &parsed.nodes])))
    }

    /// The lock nodes that the instances on this database have agreed on, if any have.
    pub(crate) async fn agreed_lock_nodes(&self) -> Result<Option<LockNodes>, StoreError> {
        let found = self.query_rows(Statement::new(&SELECT_LOCK_NODES, []), parse_lock_nodes);
        Ok(found.await?.pop())
    }
}

fn bind_lock_nodes<'a>(sql: &'static Sql, nodes: &'a LockNodes) -> Statement<'a> {
    Statement::new(sql, [nodes.nodes.as_str().into(), nodes.max_ttl_ms.into()])
}

fn parse_lock_nodes(row: &Row) -> Result<LockNodes, StoreError> {
    Ok(LockNodes {
        nodes: row.string("nodes")?,
        max_ttl_ms: row.unsigned("max_ttl_ms")?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lock_node_lists_match_in_any_order_but_not_with_other_nodes_or_ttl() {
        let ttl = Duration::from_secs(10);
        let nodes = LockNodes::new(["a", "b"], ttl);
        assert_eq!(nodes, LockNodes::new(["b", "a"], ttl));
        let stored = "3c9d591045bc8876f9d0399bbfb05c6a412096e906f73278f98406cd5dca86df";
        assert_eq!(nodes.nodes, stored);
        for other in [
            LockNodes::new(["ab"], ttl),
            LockNodes::new(["a", "b", "b"], ttl),
        ] {
            assert_ne!(nodes, other);
        }
        assert_ne!(nodes, LockNodes::new(["a", "b"], ttl * 2));
    }
}
