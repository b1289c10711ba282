//! Statements of the change feed.

use crate::store::statement::Sql;

/// The first log entries in a range of numbers, which does not include its end.
pub(in crate::store) const CHANGES: Sql = Sql {
    mysql: "SELECT stock_id, variant_id, warehouse_id, request_id, position, order_id, expires_in, action, quantity,
            before_stock, before_available, before_locked, before_reserved,
            after_stock, after_available, after_locked, after_reserved, fence, version, id, reason, reference, asked,
            TIMESTAMPDIFF(MICROSECOND, '1970-01-01', created_at) AS created_at
        FROM product_stock_logs WHERE id >= ? AND id < ? ORDER BY id LIMIT ?",
    sqlite: "SELECT stock_id, variant_id, warehouse_id, request_id, position, order_id, expires_in, action, quantity,
            before_stock, before_available, before_locked, before_reserved,
            after_stock, after_available, after_locked, after_reserved, fence, version, id, reason, reference, asked,
            CAST(ROUND((julianday(created_at) - 2440587.5) * 86400000) AS INTEGER) * 1000 AS created_at
        FROM product_stock_logs WHERE id >= ? AND id < ? ORDER BY id LIMIT ?",
};
