//! Finds out whether units were shipped since a record was counted.

use std::collections::HashMap;

use super::db::row::Row;
use super::db::statement::{Sql, Statement};
use super::{Store, StoreError};
use crate::domain::operation::Operation;

/// Finds the newest `deduct` or `reset` of each record. A `remove` is also logged as a reset, but
/// is excluded because it has a note.
const SELECT_LAST_COUNT_OR_SHIPMENT: Sql = Sql {
    mysql: "SELECT wanted AS stock_id, (
            SELECT action FROM product_stock_logs FORCE INDEX (product_stock_logs_version)
            WHERE stock_id = wanted AND (action = 'deduct' OR action = 'reset' AND asked IS NULL)
            ORDER BY stock_id DESC, version DESC LIMIT 1) AS action
        FROM JSON_TABLE(?, '$[*]' COLUMNS (wanted BIGINT PATH '$[0]')) AS listed",
    sqlite: "SELECT value ->> 0 AS stock_id, (
            SELECT action FROM product_stock_logs
            WHERE stock_id = value ->> 0 AND (action = 'deduct' OR action = 'reset' AND asked IS NULL)
            ORDER BY version DESC LIMIT 1) AS action
        FROM json_each(?)",
};

impl Store {
    /// Returns, by record id, which happened last to each record: a reset or a shipment. A creation
    /// counts as a reset. Omits records whose log has neither.
    pub(crate) async fn last_counts_or_shipments(
        &self,
        ids: &[u64],
    ) -> Result<HashMap<u64, Operation>, StoreError> {
        if ids.is_empty() {
            return Ok(HashMap::new());
        }
        let ids = ids.iter().map(|id| [id]);
        let statement = Statement::new(&SELECT_LAST_COUNT_OR_SHIPMENT, []).bind_rows(ids);
        let read = |row: &Row| {
            let stock_id = row.unsigned("stock_id")?;
            let action = row
                .optional_string("action")?
                .and_then(|action| action.parse().ok());
            Ok(action.map(|action| (stock_id, action)))
        };
        let found = self.find(statement, read).await?;
        Ok(found.into_iter().flatten().collect())
    }
}
