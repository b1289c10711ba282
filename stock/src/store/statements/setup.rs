//! Statements about lock nodes and migrations.

use crate::store::statement::Sql;

/// The lock nodes that the instances have agreed on.
pub(in crate::store) const LOCK_NODES: Sql =
    Sql::same("SELECT nodes, max_ttl_ms FROM stock_lock_nodes WHERE id = 1");

/// Adds lock nodes if there are none.
pub(in crate::store) const AGREE: Sql = Sql {
    mysql: "INSERT IGNORE INTO stock_lock_nodes (id, nodes, max_ttl_ms) VALUES (1, ?, ?)",
    sqlite: "INSERT OR IGNORE INTO stock_lock_nodes (id, nodes, max_ttl_ms) VALUES (1, ?, ?)",
};

/// Replaces the lock nodes.
pub(in crate::store) const ADOPT: Sql =
    Sql::same("REPLACE INTO stock_lock_nodes (id, nodes, max_ttl_ms) VALUES (1, ?, ?)");

/// Changes nothing. A server that refuses writes refuses this one too.
pub(in crate::store) const TRY_TO_WRITE: Sql =
    Sql::same("UPDATE stock_lock_nodes SET id = id WHERE id = 0");

/// The migrations that were begun.
pub(in crate::store) const MIGRATIONS: Sql =
    Sql::same("SELECT version, description, success + 0 AS done FROM _sqlx_migrations");
