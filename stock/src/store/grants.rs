//! Finds the privileges that the database user lacks. A user with per-table privileges has none on
//! a newly added table.
//!
//! The server checks privileges when it prepares a statement. So nothing has to be executed, and
//! privileges count wherever they come from, such as a role.

use self::Privilege::{Delete, Insert, Select, Update};
use super::db::migrations::MigrationsTable;
use super::error::mysql_error_number;
use super::{DatabaseUrl, Store, StoreError};

/// The privileges without which orders or probes fail, except for reading the migrations table.
const GRANTS_FOR_ORDERS: &[Grant] = &[
    grant_on("stock_skus", "sku", &[Select]),
    grant_on("stock_former_skus", "sku", &[Select]),
    grant_on("stock_customer_orders", "order_id", &[Select, Insert]),
    grant_on("product_stocks", "stock", &[Select, Update]),
    grant_on("product_stock_logs", "stock_id", &[Select, Insert]),
    grant_on("stock_holds", "locked", &[Select, Insert, Update]),
    grant_on("stock_lock_nodes", "id", &[Select, Update]),
];

/// The privileges that forwarding and the change feed need.
///
/// The privileges to create records, rename SKUs and prune are in neither list, because an operator
/// may withhold them on purpose.
pub(crate) const GRANTS_FOR_BACKGROUND_TASKS: &[Grant] = &[
    grant_on("stock_feed", "name", &[Select, Insert, Update]),
    grant_on("stock_facts", "name", &[Select, Insert, Update, Delete]),
    grant_on(
        "stock_instances",
        "address",
        &[Select, Insert, Update, Delete],
    ),
];

/// `ER_TABLEACCESS_DENIED_ERROR`.
const TABLE_ACCESS_DENIED_ERROR: u16 = 1142;

/// The privileges needed on one table.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Grant {
    table: &'static str,
    /// Any of its columns, for the statements that need one.
    column: &'static str,
    privileges: &'static [Privilege],
}

#[derive(Debug, Clone, Copy)]
enum Privilege {
    Select,
    Insert,
    Update,
    Delete,
}

const fn grant_on(
    table: &'static str,
    column: &'static str,
    privileges: &'static [Privilege],
) -> Grant {
    Grant {
        table,
        column,
        privileges,
    }
}

impl Grant {
    /// Builds SQL that requires these privileges on the table, but only prepares statements without
    /// running them.
    fn privilege_probe_sql(&self, privileges: &[Privilege]) -> String {
        let Self { table, column, .. } = self;
        let statements = privileges.iter().map(|privilege| match privilege {
            Select => format!("SELECT {column} FROM {table}"),
            Insert => format!("INSERT INTO {table} ({column}) VALUES (?)"),
            Update => format!("UPDATE {table} SET {column} = ? WHERE FALSE"),
            Delete => format!("DELETE FROM {table} WHERE FALSE"),
        });
        statements
            .map(|text| format!("PREPARE trial FROM '{text}';"))
            .collect()
    }
}

impl Store {
    /// Returns the missing privileges without which orders or probes fail.
    pub(crate) async fn missing_grants_for_orders(&self) -> Result<Vec<String>, StoreError> {
        let table = match self.migrations_table().await {
            // Choosing the table reads no other.
            Err(error) if error.is_missing_privilege() => MigrationsTable::Sqlx,
            table => table?,
        };
        let migrations = grant_on(table.name(), "version", &[Select]);
        self.missing_grants(&[&[migrations], GRANTS_FOR_ORDERS].concat())
            .await
    }

    /// Returns the privileges in `grants` that the database user lacks, such as `SELECT, INSERT ON
    /// stock_holds`. This takes one round trip if none are missing.
    pub(crate) async fn missing_grants(&self, grants: &[Grant]) -> Result<Vec<String>, StoreError> {
        let mut missing = Vec::new();
        if matches!(self.url, DatabaseUrl::Sqlite(_)) {
            return Ok(missing);
        }
        let all: String = grants
            .iter()
            .map(|grant| grant.privilege_probe_sql(grant.privileges))
            .collect();
        if !self.is_denied(&all).await? {
            return Ok(missing);
        }
        for grant in grants {
            let mut privileges = Vec::new();
            for &privilege in grant.privileges {
                if self
                    .is_denied(&grant.privilege_probe_sql(&[privilege]))
                    .await?
                {
                    privileges.push(format!("{privilege:?}").to_uppercase());
                }
            }
            if !privileges.is_empty() {
                missing.push(format!("{} ON {}", privileges.join(", "), grant.table));
            }
        }
        Ok(missing)
    }

    async fn is_denied(&self, probe: &str) -> Result<bool, StoreError> {
        let mut session = self.reads.acquire_session().await?;
        let is_denied = match session
            .fetch_raw(format!("{probe}DEALLOCATE PREPARE trial"))
            .await
        {
            Ok(_) => false,
            Err(StoreError::Other(error)) => {
                mysql_error_number(&error) == Some(TABLE_ACCESS_DENIED_ERROR)
            }
            Err(error) => return Err(error),
        };
        session.return_to_pool();
        Ok(is_denied)
    }
}
