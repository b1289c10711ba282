//! The calls in plain SQL.

use super::{Call, LARGE, Step, USUAL};
use crate::database::Engine;
use crate::sql::{RECORD, RECORDS_WITH_SKUS, SKUS_WITH_RECORDS};

/// A script that prints a line for each item that the call reads.
pub(super) fn script(step: Step, engine: Engine) -> String {
    let (cursor, prefix) = (step.cursor(), step.prefix());
    let in_warehouse = match step.call {
        Call::PrefixInWarehouse | Call::LowStockInWarehouse => "AND warehouse_id + 0 = 0",
        _ => "",
    };
    let named = || {
        let skus = step.skus().join("','");
        format!("FROM {SKUS_WITH_RECORDS} WHERE sku IN ('{skus}') AND warehouse_id + 0 = 0")
    };
    let change = |action, added: String| {
        engine.change_stock(
            action,
            &format!("SELECT s.id AS stock_id, {added} AS added {}", named()),
        )
    };
    let script = match step.call {
        Call::List => format!(
            "SELECT {RECORD} FROM {RECORDS_WITH_SKUS} WHERE s.id > {cursor} ORDER BY s.id LIMIT {LARGE};"
        ),
        Call::Prefix | Call::PrefixInWarehouse => format!(
            "SELECT {RECORD} FROM {SKUS_WITH_RECORDS} WHERE sku >= '{prefix}' AND sku < '{prefix}~' {in_warehouse}
            ORDER BY sku LIMIT {USUAL};"
        ),
        Call::LowStock | Call::LowStockInWarehouse => format!(
            "SELECT {RECORD} FROM {RECORDS_WITH_SKUS} WHERE available_stock < 5 {in_warehouse}
            ORDER BY s.id LIMIT {USUAL};"
        ),
        Call::Levels => format!("SELECT {RECORD} {};", named()),
        Call::Changes => format!(
            "SELECT l.*, sku FROM product_stock_logs AS l LEFT JOIN stock_skus AS k ON k.variant_id = l.variant_id
            WHERE id > {cursor} ORDER BY id LIMIT {LARGE};"
        ),
        Call::OpenOrders => format!(
            "SELECT order_id, SUM(locked), SUM(reserved), MIN(h.created_at), MIN(expires_at)
            FROM product_stocks AS s CROSS JOIN stock_holds AS h ON stock_id = s.id AND state = 'open'
            WHERE held_locked + held_reserved > 0
            GROUP BY order_id HAVING SUM(reserved) > 0 ORDER BY order_id LIMIT {USUAL};"
        ),
        Call::Count => change("reset", format!("{} - stock", step.counted())),
        Call::Basket => change("add", "1".to_owned()),
        Call::Create => format!(
            "CREATE TEMPORARY TABLE incoming (sku VARCHAR(128), quantity BIGINT);
            INSERT INTO incoming VALUES ('{}', 9); {} DROP TABLE incoming;",
            step.skus().join("', 9), ('"),
            engine.create_records("incoming")
        ),
    };
    script + "\n"
}
